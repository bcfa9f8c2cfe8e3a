/** Batches of rows on their way from a reader. */
import fc from "fast-check";
import { expect, test } from "vitest";
import { rowLine } from "../../../../../runtime/client/wire/value-text.ts";
import {
  packed,
  packedAsLines,
  unpacked,
} from "../../../../../runtime/engine/readers/sent-rows.ts";
import { anyValue } from "../../../../property/arbitraries.ts";

const batches = fc
  .integer({ min: 1, max: 3 })
  .chain((width) =>
    fc.array(fc.array(anyValue, { minLength: width, maxLength: width }), { maxLength: 3 }),
  );

test("a batch keeps the storage class and the value of every cell", () => {
  fc.assert(
    fc.property(batches, (rows) => {
      expect(unpacked(packed(rows))).toEqual(rows);
    }),
  );
});

test("a REAL without a fraction does not keep its batch from travelling as JSON", () => {
  expect(packed([["a", 2, { real: 2 }, 2.5, null]])).toBeTypeOf("string");
});

test("the lines of a batch are numbered after the rows before it", () => {
  fc.assert(
    fc.property(batches, fc.nat(), fc.boolean(), (rows, before, infinity) => {
      const text = rows.map((row, i) => rowLine(before + 1 + i, row, infinity)).join("");
      expect(unpacked(packedAsLines(rows, before, { infinity, maxRowBytes: Infinity }))).toEqual({
        length: rows.length,
        lines: Buffer.from(text),
      });
    }),
  );
});

test("a batch with a long row comes as rows, so that the caller can refuse that row", () => {
  const rows = [["short"], ["x".repeat(100)]];
  expect(unpacked(packedAsLines(rows, 0, { infinity: false, maxRowBytes: 50 }))).toEqual(rows);
});

test("a batch that escapes would make several times as large comes as rows", () => {
  const rows = Array.from({ length: 100 }, () => ["\u0001".repeat(1000)]);
  expect(packedAsLines(rows, 0, { infinity: false, maxRowBytes: Infinity })).toBe(rows);
});
