/** Converts the rows of a rebuilt table to its new definition, with their merge metadata. */
import { normalise } from "./affinity.ts";
import { discardSentinel, isWritten, mergeSentinel } from "./merge.ts";
import { compareOrigins, type Origin } from "./origin.ts";
import {
  beginGeneration,
  counterBase,
  originsOf,
  type Row,
  setCell,
  setSentinel,
  setTally,
  setSiblings,
  siblingsOf,
} from "./row.ts";
import { type Affinity, type ColumnSchema, idOf, mergeAlike } from "./schema.ts";
import { changeSlot, slotsOf } from "./slots.ts";
import type { StateSum } from "./state-hash.ts";
import type { TableRules } from "./table-rules.ts";
import type { Value } from "./value.ts";

/** The value that a version's actor originally wrote to a cell; undefined if it is no longer known. */
export type SentValue = (origin: Origin, keyText: string, column: string) => Value | undefined;

/** Copies `from` into `to`, for the columns that the new table has. `from` is not modified. */
export function transferRow(
  before: TableRules,
  from: Row,
  rules: TableRules,
  to: Row,
  sum: StateSum,
  sent: SentValue,
): void {
  for (const slot of slotsOf(from))
    changeSlot(rules, to, slot.inserter, sum, (into) =>
      transferSlot(before, slot, rules, into, sum, sent),
    );
}

function transferSlot(
  before: TableRules,
  from: Row,
  rules: TableRules,
  to: Row,
  sum: StateSum,
  sent: SentValue,
): void {
  beginGeneration(rules, to, from.causalLength, sum);
  if (from.sentinel !== null) setSentinel(to, from.sentinel, sum);
  if (!from.alive) return;
  let latest: Origin | null = null;
  before.dataColumns.forEach((column, i) => {
    const at = rules.position(idOf(column));
    const origin = from.origins[i] ?? null;
    const tallies = from.counters?.[i]?.tallies ?? [];
    if (at === undefined) {
      for (const one of [origin, ...tallies.map((tally) => tally.origin)]) {
        if (one !== null && (latest === null || compareOrigins(one, latest) > 0)) latest = one;
      }
      return;
    }
    const next = rules.dataColumns[at] as ColumnSchema;
    // Cells are not copied if the merge policy changed: the old one may sum what the new one overwrites.
    if (!mergeAlike(column, next)) return;
    if (origin !== null && next.customPolicy !== undefined) {
      setSiblings(rules, to, at, from.values[i] as Value, siblingsOf(from, i), sum);
      return;
    }
    if (origin !== null) {
      const written = () => sent(origin, from.keyText, idOf(column));
      const value = convertedValue(counterBase(from, i), column.affinity, next.affinity, written);
      setCell(rules, to, at, value, origin, sum);
    }
    for (const tally of tallies) setTally(rules, to, at, tally.total, tally.origin, sum);
  });
  if (rules.gone.size === 0) return;
  if (isWritten(to)) discardSentinel(to);
  else if (latest !== null) mergeSentinel(to, latest, sum);
}

/** A cell's value under another affinity. The old one may have converted it, so the value as `written` is preferred. */
export function convertedValue(
  held: Value,
  from: Affinity,
  to: Affinity,
  written: () => Value | undefined,
): Value {
  return normalise(mayDiffer(held, from, to) ? (written() ?? held) : held, to);
}

/** Whether the original write, stored as `held` under affinity `from`, might convert differently under `to`. */
function mayDiffer(held: Value, from: Affinity, to: Affinity): boolean {
  if (from === to || from === "blob" || held === null) return false;
  // Text that does not look like a number was written as text.
  if (typeof held === "string") return from === "text" && /^[-+.\d]/.test(held);
  return !(held instanceof Uint8Array);
}

export function releaseRow(row: Row): void {
  for (const origin of slotsOf(row).flatMap(originsOf)) origin.release();
}
