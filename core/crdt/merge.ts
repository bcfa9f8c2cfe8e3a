/**
 * Merges one row change into a row's slot (its state for one inserting actor): causal length first (after the causal length sets
 * of Yu and Rostad, PaPoC 2020), then cell by cell within a generation. A generation lasts from an insert to the next delete. The
 * merge is commutative, associative and idempotent in values and in metadata: the state of a row is the join of the changes
 * merged.
 */
import { assert, unreachable } from "../base/assert.ts";
import { compareOrigins, type Origin } from "./origin.ts";
import { wins } from "./policies.ts";
import { beginGeneration, type Row, setCell, setSentinel, setTally, tallyOf } from "./row.ts";
import { changeSlot } from "./slots.ts";
import type { Generation } from "../wire/changes.ts";
import type { StateSum } from "./state-hash.ts";
import type { TableRules } from "./table-rules.ts";
import type { Value } from "./value.ts";
import { mergeSibling } from "./joined-cell.ts";

/** How an incoming causal length relates to the row's. */
export type GenerationDecision =
  /** Lower than the row's: the change is discarded. */
  | "stale"
  /** Equal to the row's: the change is merged cell by cell. */
  | "same"
  /** A later insert: the columns take their defaults, then the incoming cells are set. */
  | "begins"
  /** A later delete. */
  | "ends";

export function decideGeneration(held: number, incoming: number): GenerationDecision {
  if (incoming < held) return "stale";
  if (incoming === held) return "same";
  return incoming % 2 === 1 ? "begins" : "ends";
}

/** A row change resolved against a table: columns by position, values normalised. */
export interface PreparedChange extends Generation {
  readonly rules: TableRules;
  readonly keyText: string;
  readonly key: readonly Value[];
  /** The positions of the written data columns, in any order; empty for deletes and for tables with only key columns. */
  readonly columns: readonly number[];
  readonly values: readonly Value[];
  /** For each cell, whether its value is an actor's running total of a counter. Null if no cell has such a total. */
  readonly totals: readonly boolean[] | null;
}

/** How many pieces a change has that can win or lose: its cells, or the row itself when it has none. */
export function piecesOf(change: PreparedChange): number {
  return change.columns.length === 0 ? 1 : change.columns.length;
}

/**
 * Merges `change`, written by `origin`, into `row`. Updates `sum` and the origins' reference counts.
 * @returns how many of its pieces changed the row.
 */
export function mergeChange(
  row: Row,
  change: PreparedChange,
  origin: Origin,
  sum: StateSum,
): number {
  const { rules, inserter } = change;
  assert(change.causalLength >= 1, "a change inserts, updates or deletes a row");
  assert(row.keyText === change.keyText, "a change is merged into the row of its key");
  if (row.slots === null && row.inserter === inserter)
    return mergeIntoSlot(row, change, origin, sum);
  return changeSlot(rules, row, inserter, sum, (slot) => mergeIntoSlot(slot, change, origin, sum));
}

function mergeIntoSlot(row: Row, change: PreparedChange, origin: Origin, sum: StateSum): number {
  const { rules, causalLength } = change;
  const decision = decideGeneration(row.causalLength, causalLength);
  switch (decision) {
    case "stale":
      return 0;
    case "begins":
    case "ends":
      beginGeneration(rules, row, causalLength, sum);
      return mergeIntoGeneration(row, change, origin, sum);
    case "same":
      return mergeIntoGeneration(row, change, origin, sum);
    default:
      return unreachable(decision);
  }
}

function mergeIntoGeneration(
  row: Row,
  change: PreparedChange,
  origin: Origin,
  sum: StateSum,
): number {
  const { rules, columns, values, totals } = change;
  const hasGone = rules.gone.size > 0 && row.alive;
  if (columns.length === 0) {
    return hasGone && isWritten(row) ? 0 : Number(mergeSentinel(row, origin, sum));
  }
  let won = 0;
  for (let k = 0; k < columns.length; k++) {
    const i = columns[k] as number;
    const value = values[k] as Value;
    const isTotal = totals !== null && (totals[k] as boolean);
    const changed = isTotal
      ? mergeTotal(rules, row, i, value, origin, sum)
      : mergeCell(rules, row, i, value, origin, sum);
    if (changed) won++;
  }
  if (hasGone && won > 0) discardSentinel(row);
  return won;
}

/** Whether any cell was written since the row was last inserted. */
export function isWritten({ origins, counters }: Row): boolean {
  return (
    origins.some((origin) => origin !== null) ||
    (counters?.some((counter) => (counter?.tallies.length ?? 0) > 0) ?? false)
  );
}

/**
 * In a table with dropped columns, a live row keeps its sentinel (the origin of its latest change without cells) only while none
 * of its cells is written. A node that merged the sentinel's change before the drop has no record of it any more.
 */
export function discardSentinel(row: Row): void {
  row.sentinel?.release();
  row.sentinel = null;
}

/** Merges a change without cells. At equal causal length, the larger (timestamp, actor) wins. */
export function mergeSentinel(row: Row, origin: Origin, sum: StateSum): boolean {
  if (row.sentinel !== null && compareOrigins(origin, row.sentinel) <= 0) return false;
  setSentinel(row, origin, sum);
  return true;
}

export function mergeCell(
  rules: TableRules,
  row: Row,
  i: number,
  value: Value,
  origin: Origin,
  sum: StateSum,
): boolean {
  if (rules.dataColumns[i]?.customPolicy !== undefined)
    return mergeSibling(rules, row, i, value, origin, sum);
  const held = row.origins[i] as Origin | null;
  if (held !== null) {
    const policy = rules.policies[i] as TableRules["policies"][number];
    if (!wins(policy, value, origin, row.values[i] as Value, held)) return false;
  }
  setCell(rules, row, i, value, origin, sum);
  return true;
}

/** Merges an actor's running total of a counter, which replaces an older total of the same actor. */
export function mergeTotal(
  rules: TableRules,
  row: Row,
  i: number,
  total: Value,
  origin: Origin,
  sum: StateSum,
): boolean {
  const held = tallyOf(row, i, origin.actor);
  if (held !== null && compareOrigins(origin, held.origin) <= 0) return false;
  setTally(rules, row, i, total, origin, sum);
  return true;
}
