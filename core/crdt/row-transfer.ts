/** Rows of a table that is made anew: what they are in the new one, with all that decides their merges. */
import { normalise } from "./affinity.ts";
import { forgetSentinel, isWritten, mergeSentinel } from "./merge.ts";
import { compareOrigins, type Origin } from "./origin.ts";
import { beginLife, counterBase, type Row, setCell, setSentinel, setTally } from "./row.ts";
import { type Affinity, type ColumnSchema, idOf } from "./schema.ts";
import type { StateSum } from "./state-hash.ts";
import type { TableRules } from "./table-rules.ts";
import type { Value } from "./value.ts";

/** What the author of a version wrote into a column of the row; undefined: nobody knows any more. */
export type SentValue = (origin: Origin, keyText: string, column: string) => Value | undefined;

/** `from`, of which nothing changes, comes into `to` as far as that has its columns. */
export function transferRow(
  before: TableRules,
  from: Row,
  rules: TableRules,
  to: Row,
  sum: StateSum,
  sent: SentValue,
): void {
  beginLife(rules, to, from.causalLength, sum);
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
    const { affinity, policy } = rules.dataColumns[at] as ColumnSchema;
    // What the one sums up and the other overwrites does not go over.
    if (policy !== column.policy) return;
    if (origin !== null) {
      const held = counterBase(from, i);
      // Another type may have made something else of it.
      const value = mayDiffer(held, column.affinity, affinity)
        ? (sent(origin, from.keyText, idOf(column)) ?? held)
        : held;
      setCell(rules, to, at, normalise(value, affinity), origin, sum);
    }
    for (const tally of tallies) setTally(rules, to, at, tally.total, tally.origin, sum);
  });
  if (rules.gone.size === 0) return;
  if (isWritten(to)) forgetSentinel(to);
  else if (latest !== null) mergeSentinel(to, latest, sum);
}

/** Whether what was written, and is `held` by a column of one type, may be something else in one of another type. */
function mayDiffer(held: Value, from: Affinity, to: Affinity): boolean {
  if (from === to || from === "blob" || held === null) return false;
  // Text that is no number was text.
  if (typeof held === "string") return from === "text" && /^[-+.\d]/.test(held);
  return !(held instanceof Uint8Array);
}

/** Nothing stems from what it was any more. */
export function releaseRow(row: Row): void {
  row.sentinel?.release();
  for (const origin of row.origins) origin?.release();
  for (const counter of row.counters ?? [])
    for (const { origin } of counter?.tallies ?? []) origin.release();
}
