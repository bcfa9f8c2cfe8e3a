/** Random SQL literals for columns: mostly ordinary values, sometimes edge cases. */
import type { Affinity } from "../../core/crdt/schema.ts";
import type { Draw } from "./draw.ts";

/** Only a few values, so that rows collide in keys and UNIQUE columns, and references match. */
const ordinary: Readonly<Record<Affinity, readonly string[]>> = {
  integer: ["0", "1", "2", "3", "4", "-1", "7"],
  text: ["'a'", "'b'", "'c'", "'d'", "'B'", "'a b'", "''"],
  real: ["0.5", "1.5", "-2.25", "3.0", "4"],
  numeric: ["1", "2", "2.5", "'3'", "4"],
  blob: ["x'01'", "'a'", "x'0100'", "x''", "1"],
};

/** Edge cases for expressions, types and ordering: extreme integers and reals, numeric-looking text, invalid text. */
const odd: readonly string[] = [
  "NULL",
  "9007199254740993",
  "9223372036854775807",
  "-9223372036854775807",
  "-9223372036854775808",
  "9007199254740992.0",
  "1e16",
  "-0.0",
  "1e300",
  "9e999",
  "'12'",
  "' 3 '",
  "'1e2'",
  "'0x10'",
  "'12abc'",
  "'a '",
  "'é'",
  "'𝄞'",
  "'{\"x\":[1,2]}'",
  "char(0)",
  "'a' || char(0) || 'b'",
  "CAST(x'ff61' AS TEXT)",
  "x'c3'",
  "x'00'",
  "zeroblob(3)",
  "TRUE",
];

/** The properties of a column that determine which values it accepts. */
export interface ColumnTraits {
  readonly affinity: Affinity;
  readonly isStrict: boolean;
  readonly isNotNull: boolean;
}

/** A key value from a small set, so that nodes write the same rows. */
export function keyValue(draw: Draw, { affinity, isStrict }: ColumnTraits): string {
  return draw.chance(isStrict ? 1 : 3) ? draw.one(odd) : fitting(draw, affinity, isStrict, 3);
}

export function anyValue(draw: Draw, { affinity, isStrict, isNotNull }: ColumnTraits): string {
  if (draw.chance(isNotNull ? 1 : 20)) return "NULL";
  return draw.chance(isStrict ? 3 : 15) ? draw.one(odd) : fitting(draw, affinity, isStrict, 9);
}

function fitting(draw: Draw, affinity: Affinity, isStrict: boolean, most: number): string {
  const values = ordinary[affinity].filter((value) => {
    return !isStrict || affinity !== "blob" || value.startsWith("x");
  });
  return draw.one(values.slice(0, most));
}

/** A constant DEFAULT that a column of this affinity accepts in any table, even a STRICT one. */
export function defaultValue(draw: Draw, affinity: Affinity): string {
  const literals: Readonly<Record<Affinity, readonly string[]>> = {
    integer: ["0", "1", "-1", "9007199254740993", "(1 + 1)"],
    text: ["''", "'a'", "'none'", "'12'", "none", "(json_array())"],
    real: ["0", "0.5", "1e16", "(1 / 3.0)"],
    numeric: ["0", "2.5", "'x'", "(CAST('7' AS INTEGER))"],
    blob: ["x''", "x'00ff'", "(zeroblob(2))"],
  };
  return draw.one(literals[affinity]);
}

/** Any DEFAULT: a constant, or an expression whose value differs from row to row. */
export function anyDefault(draw: Draw, affinity: Affinity): string {
  if (draw.chance(50)) return defaultValue(draw, affinity);
  const expressions: Readonly<Record<Affinity, readonly string[]>> = {
    integer: ["(unixepoch())", "(random())", "(abs(random() % 3))", "(total_changes())"],
    text: [
      "CURRENT_TIMESTAMP",
      "(datetime('now'))",
      "(lower(hex(randomblob(16))))",
      "current_time",
    ],
    real: ["(unixepoch('subsec'))", "(julianday('now'))"],
    numeric: ["CURRENT_DATE", "(strftime('%s', 'now'))", "(random() / 2.0)"],
    blob: ["(randomblob(2))"],
  };
  return draw.one(expressions[affinity]);
}
