/**
 * A cell with a custom policy (CR31). The join of concurrent writes is a value that no version holds and nobody has
 * signed, so the cell keeps those writes as siblings, and with them their versions. A write is dropped only when one other
 * write includes it. "The others together include it" would depend on the order of arrival.
 */
import { joinValues, PolicyError } from "./custom-policy.ts";
import { compareOrigins, type Origin } from "./origin.ts";
import { extremeOrder, type Tally } from "./policies.ts";
import { type Row, setSiblings, siblingsOf } from "./row.ts";
import type { ColumnSchema } from "./schema.ts";
import type { StateSum } from "./state-hash.ts";
import type { TableRules } from "./table-rules.ts";
import { type Value, valuesEqual } from "./value.ts";
import { compareValues } from "./value-order.ts";

/** @returns whether the cell changed. @throws PolicyError, before it changes */
export function mergeSibling(
  rules: TableRules,
  row: Row,
  i: number,
  value: Value,
  origin: Origin,
  sum: StateSum,
): boolean {
  const column = rules.dataColumns[i] as ColumnSchema;
  const kept: Tally[] = [{ origin, total: value }];
  for (const held of siblingsOf(row, i)) {
    if (valuesEqual(held.total, value)) {
      if (compareOrigins(origin, held.origin) <= 0) return false;
      continue;
    }
    const both = joinValues(column, held.total, value);
    if (valuesEqual(both, held.total)) return false;
    if (!valuesEqual(both, value)) kept.push(held);
  }
  kept.sort((a, b) => compareOrigins(a.origin, b.origin) || compareValues(a.total, b.total));
  const shown = kept.reduce<Value>((all, { total }) => joinValues(column, all, total), null);
  setSiblings(rules, row, i, shown, kept, sum);
  return true;
}

/**
 * What a cell holds after a local write, under any policy (CR32).
 * @param held null in a new row
 * @throws PolicyError
 */
export function afterWrite(column: ColumnSchema, held: Value, value: Value): Value {
  const { policy, customPolicy } = column;
  // Joining a first value with itself validates it, and gives it the policy's canonical form.
  if (customPolicy !== undefined) return joinValues(column, held ?? value, value);
  return (policy === "max" || policy === "min") && extremeOrder(policy, value, held) <= 0
    ? held
    : value;
}

/** Refuses a local write that receivers would merge differently than its author does. @throws PolicyError */
export function checkIncludes(
  column: ColumnSchema,
  value: Value,
  siblings: readonly Pick<Tally, "total">[],
): void {
  const isValue = (a: Value, b: Value) => valuesEqual(joinValues(column, a, b), value);
  if (!isValue(value, value)) throw new PolicyError(column, "is not idempotent for this value");
  if (!siblings.every(({ total }) => isValue(total, value) && isValue(value, total)))
    throw new PolicyError(column, "is not commutative or not associative for this value");
}
