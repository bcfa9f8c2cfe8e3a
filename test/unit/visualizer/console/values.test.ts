import { expect, test } from "vitest";
import { storageClassOf, type Value } from "../../../../core/crdt/value.ts";
import { parseValue, textOf, typedValue } from "../../../../visualizer/console/values.ts";

test("every value is read back from its text", () => {
  const numbers = [0, -(2n ** 63n), 0.1, 1e-7, { real: 1 }, { real: 1e300 }, { real: -Infinity }];
  for (const value of [null, "", " 1 ", Uint8Array.of(0, 255), new Uint8Array(), ...numbers])
    expect(parseValue(textOf(value), storageClassOf(value))).toEqual(value);
});

test.each<[string, string, Value, Value]>([
  ["007", "TEXT", null, "007"],
  ["", "TEXT", "a", ""],
  ["", "INTEGER", 1, null],
  ["2", "REAL", 0.5, { real: 2 }],
  ["007", "ANY", null, "007"],
  ["7", "ANY", null, 7],
  ["7", "ANY", "6", "7"],
  ["true", "BOOLEAN", 0, 1],
  [" No", "bool", "true", 0],
  ["", "DATE", "2026-01-02", null],
  ["12.50", "DECIMAL(5,2)", 12, 12.5],
  ["9007199254740993", "DECIMAL", 1, 9007199254740993n],
  ["1.1", "JSON", null, "1.1"],
  ["12.5", "DECIMAL(5,2)", 12, 12.5],
  ["1700000001", "TIMESTAMP", 1700000000, 1700000001],
  ["2024-02-29T10:00:00.000Z", "DATETIME", null, "2024-02-29T10:00:00.000Z"],
  ['{"n": 9007199254740993}', "JSON", null, '{"n": 9007199254740993}'],
  ["2026-01-02", "DATE", null, "2026-01-02"],
])("%j typed into a cell of the type %s", (text, type, old, value) => {
  expect(typedValue(text, type, old)).toEqual(value);
});

test.each([
  ["maybe", "BOOLEAN"],
  ["12,5", "NUMERIC"],
  ["31.01.2024", "DATE"],
  ["31.01", "DATE"],
  ["2023-02-29", "DATE"],
  ["2024-01-31 25:00", "DATETIME"],
  ["9.30", "TIME"],
  ["{a: 1}", "JSON"],
  ["1.10", "JSON"],
  ["007", "UUID"],
  ["12345678901234567.89", "DECIMAL(20,2)"],
  ["9007199254740993", "REAL"],
  ["1e400", "REAL"],
])("%s is refused for a %s", (text, type) => {
  for (const old of [null, "text"]) expect(() => typedValue(text, type, old)).toThrow(RangeError);
});

test.each(["1,5", "1.5", "0x10", "9223372036854775808"])("%s is refused for an integer", (text) => {
  expect(() => typedValue(text, "INTEGER", 1)).toThrow(RangeError);
});
