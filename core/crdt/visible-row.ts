/**
 * Computes the visible row of a key with several generations, as after concurrent inserts (CR37): their cells are merged column by
 * column, each by its policy. The generations keep their own cells, since a delete may end some of them and not the others.
 */
import { joinValues } from "./custom-policy.ts";
import { compareSiblings } from "./joined-cell.ts";
import { compareOrigins, type Origin } from "./origin.ts";
import { type Counter, countOf, counterValue, wins } from "./policies.ts";
import { counterBase, type Row, siblingsOf } from "./row.ts";
import type { ColumnSchema } from "./schema.ts";
import type { TableRules } from "./table-rules.ts";
import type { Value } from "./value.ts";

/** Sets the values, origins and counters of `row` to the merge of `generations`. */
export function showGenerations(rules: TableRules, generations: readonly Row[], row: Row): void {
  row.values = rules.defaults.slice();
  row.origins = rules.noOrigins.slice();
  row.counters =
    rules.hasCounters || rules.joined.length > 0 ? rules.noOrigins.map(() => null) : null;
  rules.dataColumns.forEach((column, i) => {
    if (column.customPolicy !== undefined) showJoined(column, generations, row, i);
    else if (column.policy === "counter") showCounter(generations, row, i);
    else showWinner(column, generations, row, i);
  });
}

function showWinner(
  { policy }: ColumnSchema,
  generations: readonly Row[],
  row: Row,
  i: number,
): void {
  for (const generation of generations) {
    const [origin, held] = [generation.origins[i] ?? null, row.origins[i] ?? null];
    const value = generation.values[i] as Value;
    if (origin === null) continue;
    if (held !== null && !wins(policy, value, origin, row.values[i] as Value, held)) continue;
    row.origins[i] = origin;
    row.values[i] = value;
  }
}

/** The latest base counts, and all increments. A reset writes a base into each generation (CR38), and those add up. */
function showCounter(generations: readonly Row[], row: Row, i: number): void {
  let latest: Origin | null = null;
  let bases = [row.values[i] as Value];
  for (const generation of generations) {
    const origin = generation.origins[i] ?? null;
    if (origin === null) continue;
    const order: number = latest === null ? 1 : compareOrigins(origin, latest);
    if (order > 0) [latest, bases] = [origin, []];
    if (order >= 0) bases.push(counterBase(generation, i));
  }
  const base = counterValue({ base: 0, tallies: bases.map((one) => ({ total: countOf(one) })) });
  const tallies = generations.flatMap((generation) => generation.counters?.[i]?.tallies ?? []);
  if (latest === null && tallies.length === 0) return;
  row.origins[i] = latest;
  row.values[i] = counterValue({ base, tallies });
  (row.counters as (Counter | null)[])[i] = { base, tallies };
}

function showJoined(column: ColumnSchema, generations: readonly Row[], row: Row, i: number): void {
  const tallies = generations
    .flatMap((generation) => siblingsOf(generation, i))
    .sort(compareSiblings);
  const last = tallies.at(-1);
  if (last === undefined) return;
  const shown = tallies.reduce<Value>((all, { total }) => joinValues(column, all, total), null);
  row.origins[i] = last.origin;
  row.values[i] = shown;
  (row.counters as (Counter | null)[])[i] = { base: shown, tallies, isJoined: true };
}
