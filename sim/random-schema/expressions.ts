/** Random, realistic SQL expressions for generated columns, indexes, checks, triggers and updates. */
import type { Draw } from "./draw.ts";

/** An expression over the given columns. Some fail for certain values, as `abs` does for the smallest integer. */
export function anyExpression(draw: Draw, names: readonly string[]): string {
  const a = draw.one(names);
  const b = draw.one(names);
  return draw.one([
    `coalesce(${a}, ${b})`,
    `${a} || ${b}`,
    `lower(${a})`,
    `length(${a})`,
    `abs(${a})`,
    `abs(${a} + ${b})`,
    `${a} + ${b}`,
    `${a} * 2`,
    `-${a}`,
    `substr(${a}, 1, 2)`,
    `typeof(${a})`,
    `${a} IS NULL`,
    `iif(${a} = 'a' AND ${b} = 'b', 'x', 1)`,
    `CAST(${a} AS TEXT)`,
    `CAST(${a} AS INTEGER)`,
    `hex(${a})`,
    `nullif(${a}, ${b})`,
    `round(${a}, 1)`,
    `printf('%s-%d', ${a}, ${b})`,
    `CASE WHEN json_valid(${a}) THEN json_extract(${a}, '$.x') END`,
    ...(draw.chance(5) ? [`json_extract(${a}, '$.x')`] : []),
  ]);
}

/** A condition that most rows satisfy. */
export function anyCondition(draw: Draw, names: readonly string[]): string {
  const a = draw.one(names);
  const b = draw.one(names);
  return draw.one([
    `${a} IS NULL OR length(${a}) < 9`,
    `${a} <> 'b'`,
    `${a} IS NOT 7`,
    `${a} <= ${b} OR ${a} <> 3`,
    `abs(${a}) < 1000`,
    `typeof(${a}) <> 'blob'`,
    `coalesce(${a}, ${b}) IS NOT NULL`,
    `NOT (${a} = 1 AND ${b} = 2)`,
    `${a} + ${b} IS NOT 5`,
    `${a} NOT LIKE '%z%'`,
  ]);
}
