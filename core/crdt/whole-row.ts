/**
 * Fast paths of the merge for the most common rows: inserted by one actor, with every column written by one version, and merged by
 * last-writer-wins. They update digests and the origins' reference counts exactly as `mergeChange` would, without building a
 * `Row`.
 */
import type { Generation } from "../wire/changes.ts";
import type { Origin } from "./origin.ts";
import { hashCellOf, hashRowOf, rowSeed } from "./row.ts";
import type { StateSum } from "./state-hash.ts";
import type { TableRules } from "./table-rules.ts";
import type { Value } from "./value.ts";

/** Inserts a row that never existed before. @param values one value for each data column. */
export function addWholeRow(
  rules: TableRules,
  key: readonly Value[],
  generation: Generation,
  values: readonly Value[],
  origin: Origin,
  sum: StateSum,
): void {
  const { a, b } = rowSeed(rules, key);
  const columns = values.length;
  sum.add(hashRowOf(a, b, generation, columns === 0 && rules.hashesSentinels ? origin : null));
  sum.rows++;
  for (let i = 0; i < columns; i++) {
    sum.add(hashCellOf(a, b, rules.columnSeeds[i] as number, values[i] as Value, origin));
  }
  origin.retain(columns === 0 ? 1 : columns);
}

/** Deletes a row that is unchanged since `addWholeRow`. `by` is the origin of the tombstone. */
export function removeWholeRow(
  rules: TableRules,
  key: readonly Value[],
  generation: Generation,
  values: readonly Value[],
  origin: Origin,
  by: Origin,
  sum: StateSum,
): void {
  const { a, b } = rowSeed(rules, key);
  const columns = values.length;
  sum.remove(hashRowOf(a, b, generation, columns === 0 && rules.hashesSentinels ? origin : null));
  sum.rows--;
  for (let i = 0; i < columns; i++) {
    sum.remove(hashCellOf(a, b, rules.columnSeeds[i] as number, values[i] as Value, origin));
  }
  origin.release(columns === 0 ? 1 : columns);
  by.retain();
}

/**
 * Deletes a live row of any causal length.
 * @param origins the origin of each cell; null for a cell that was never written.
 */
export function removeRow(
  rules: TableRules,
  key: readonly Value[],
  generation: Generation,
  values: readonly Value[],
  origins: readonly (Origin | null)[],
  by: Origin,
  sum: StateSum,
): void {
  const { a, b } = rowSeed(rules, key);
  sum.remove(hashRowOf(a, b, generation, null));
  sum.rows--;
  for (let i = 0; i < values.length; i++) {
    const origin = origins[i] ?? null;
    if (origin === null) continue;
    sum.remove(hashCellOf(a, b, rules.columnSeeds[i] as number, values[i] as Value, origin));
    origin.release();
  }
  by.retain();
}

/** Overwrites cell `i` of a live row of any causal length with the value of a later version. */
export function replaceCell(
  rules: TableRules,
  key: readonly Value[],
  i: number,
  before: Value,
  held: Origin,
  after: Value,
  origin: Origin,
  sum: StateSum,
): void {
  const { a, b } = rowSeed(rules, key);
  const columnSeed = rules.columnSeeds[i] as number;
  sum.remove(hashCellOf(a, b, columnSeed, before, held));
  sum.add(hashCellOf(a, b, columnSeed, after, origin));
  held.release();
  origin.retain();
}
