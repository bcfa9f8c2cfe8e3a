import { expect, test } from "vitest";
import { fromValueJson, toValueJson } from "../../../../runtime/base/value-json.ts";

test("every value of SQLite survives, and so does text that looks like a marked one", () => {
  const row = [null, 1.5, -(2n ** 63n), { real: -Infinity }, { real: 1 }, "\0i7", "\0", "é"];
  const data = { row, blob: Uint8Array.of(0, 255), empty: new Uint8Array() };
  expect(fromValueJson(toValueJson(data))).toEqual(data);
  expect(fromValueJson(toValueJson(Buffer.from("abc").subarray(1)))).toEqual(Uint8Array.of(98, 99));
});
