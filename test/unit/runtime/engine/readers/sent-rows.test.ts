/** Batches of rows on their way from a reader. */
import fc from "fast-check";
import { expect, test } from "vitest";
import { packed, unpacked } from "../../../../../runtime/engine/readers/sent-rows.ts";
import { anyValue } from "../../../../property/arbitraries.ts";

test("a batch keeps the storage class and the value of every cell", () => {
  const batches = fc.array(fc.array(anyValue, { maxLength: 3 }), { maxLength: 2 });
  fc.assert(
    fc.property(batches, (rows) => {
      expect(unpacked(packed(rows))).toEqual(rows);
    }),
  );
});

test("a REAL without a fraction does not keep its batch from travelling as JSON", () => {
  expect(packed([["a", 2, { real: 2 }, 2.5, null]])).toBeTypeOf("string");
});
