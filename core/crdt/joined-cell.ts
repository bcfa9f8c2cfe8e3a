/**
 * Merges writes into a cell with a custom policy (CR31). The join of concurrent writes is a value that no version holds and nobody
 * has signed, so the cell keeps those writes as siblings, and with them their versions. A write is dropped only when one other
 * write includes it. "The others together include it" would depend on the order of arrival.
 *
 * Siblings keep their actors' bytes and are joined in a fixed order. So all nodes show the same bytes, even under a policy that
 * encodes one state in several ways.
 */
import { joinValues, PolicyError, sameState } from "./custom-policy.ts";
import { compareOrigins, type Origin } from "./origin.ts";
import { extremeOrder, type Tally } from "./policies.ts";
import { type Row, setSiblings, siblingsOf } from "./row.ts";
import type { ColumnSchema } from "./schema.ts";
import type { StateSum } from "./state-hash.ts";
import type { TableRules } from "./table-rules.ts";
import { type Value, valuesEqual } from "./value.ts";
import { compareValues } from "./value-order.ts";

/** Merges a write into data column `i`. @returns whether the cell changed. @throws PolicyError, before it changes */
export function mergeSibling(
  rules: TableRules,
  row: Row,
  i: number,
  value: Value,
  origin: Origin,
  sum: StateSum,
): boolean {
  const column = rules.dataColumns[i] as ColumnSchema;
  const write: Tally = { origin, total: value };
  const kept = [write];
  for (const held of siblingsOf(row, i)) {
    const both = valuesEqual(held.total, value) ? value : joinValues(column, held.total, value);
    const includesHeld = sameState(column, both, value);
    const isIncluded = sameState(column, both, held.total);
    if (isIncluded && (!includesHeld || compareSiblings(write, held) <= 0)) return false;
    if (!includesHeld) kept.push(held);
  }
  kept.sort(compareSiblings);
  const shown = kept.reduce<Value>((all, { total }) => joinValues(column, all, total), null);
  setSiblings(rules, row, i, shown, kept, sum);
  return true;
}

export function compareSiblings(a: Tally, b: Tally): number {
  return compareOrigins(a.origin, b.origin) || compareValues(a.total, b.total);
}

/**
 * What a cell holds after a local write, under any policy (CR32).
 * @param held null in a new row
 * @throws PolicyError
 */
export function afterWrite(column: ColumnSchema, held: Value, value: Value): Value {
  const { policy, customPolicy } = column;
  if (customPolicy !== undefined) {
    // Joining a first value with itself validates it, and gives it the policy's canonical form.
    const joined = joinValues(column, held ?? value, value);
    return sameState(column, joined, held) ? held : joined;
  }
  return (policy === "max" || policy === "min") && extremeOrder(policy, value, held) <= 0
    ? held
    : value;
}

/** Refuses a local write that receivers would merge differently than its actor does. @throws PolicyError */
export function checkIncludes(
  column: ColumnSchema,
  value: Value,
  siblings: readonly Pick<Tally, "total">[],
): void {
  const isValue = (a: Value, b: Value) => sameState(column, joinValues(column, a, b), value);
  const hint = "if one state can have different bytes, the policy needs equal(a, b)";
  if (!isValue(value, value))
    throw new PolicyError(column, `is not idempotent for this value; ${hint}`);
  if (!siblings.every(({ total }) => isValue(total, value) && isValue(value, total)))
    throw new PolicyError(column, `is not commutative or not associative for this value; ${hint}`);
}
