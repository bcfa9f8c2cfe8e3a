/** The limit on the values of a JSON body. */
import { unknown } from "valibot";
import { expect, test } from "vitest";
import { jsonOf } from "../../../../../../runtime/front/http/body/json-body.ts";

test("commas and brackets inside a string are not counted as values", () => {
  const body = { text: '",[{\\'.repeat(300_000) };
  expect(jsonOf(JSON.stringify(body), unknown())).toEqual(body);
});

test.each([0, "\\", { '"': "" }])("a list of too many of %j is refused", (value) => {
  const text = JSON.stringify(Array(250_001).fill(value));
  expect(() => jsonOf(text, unknown())).toThrow("more than 250000 values");
});
