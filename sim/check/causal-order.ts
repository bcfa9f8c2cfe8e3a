/**
 * Checks that the causally later write wins: a transaction's timestamp exceeds that of every version its node held that wrote the
 * same cells in a living slot, and a slot's causal length never decreases (rule 5 of the merge). A slot holds the generations of a
 * row that one actor has inserted. Also checks that no actor uses a timestamp twice.
 */
import { getOrAdd } from "../../core/base/get-or-add.ts";
import type { ActorId } from "../../core/base/ids.ts";
import { compareHlc, formatHlc, type Hlc } from "../../core/clock/hlc.ts";
import type { Chunk } from "../../core/node/store.ts";
import type { RowChange } from "../../core/wire/changes.ts";
import type { SimNode } from "../host/node.ts";
import type { Check, CheckContext } from "../host/check.ts";
import {
  laterThan,
  type Slot,
  type VersionRecord,
  type Write,
  type WrittenRow,
} from "../host/history.ts";
import { declaredPolicy } from "../../core/crdt/schema.ts";

/** Only a row's most recent writes are compared; older ones were compared with these when these were committed. */
const writesCompared = 32;

export class CausalOrder implements Check {
  readonly #context: CheckContext;
  readonly #timestamps = new Map<ActorId, Hlc[]>();

  constructor(context: CheckContext) {
    this.#context = context;
  }

  /** Called after the version is in the history. */
  committed(node: SimNode, chunks: readonly Chunk[], again = false): void {
    const first = chunks[0] as Chunk;
    const version = this.#context.history.get(first.actor, first.version);
    if (version === undefined || version.chunks !== chunks) return;
    this.#checkTimestampUnused(node, version);
    // A rewritten version keeps its old timestamp, so it overwrites only what it overwrote before.
    if (again) return;
    for (let i = 0; i < version.rows.length; i++) {
      const row = version.rows[i] as RowChange;
      const { slots } = version.written[i] as WrittenRow;
      for (const [inserter, slot] of slots) {
        if (inserter === row.inserter) this.#checkOwnSlot(node, version, row, slot);
        else if (row.cells.length > 0) this.#checkOtherSlot(node, version, row, slot);
      }
    }
  }

  #checkOwnSlot(node: SimNode, version: VersionRecord, row: RowChange, { writes }: Slot): void {
    // The usual case: this write wins over every earlier write of the slot.
    if (writes.at(-1)?.onTop === true) return;
    for (const before of writes.slice(-writesCompared)) {
      if (before.version === version || winsOver(version, row, before)) continue;
      const isWholeRow = row.cells.length === 0 || row.causalLength !== before.row.causalLength;
      if (!isWholeRow && !shareTimestampedColumn(node, row, before.row)) continue;
      // Few writes get this far, so whether the node held them is checked last.
      if (hasMerged(node, before)) this.#report(node, version, row, before);
    }
  }

  /** A row shows each column's latest cell among all slots that are not deleted (CR37), so a write must be later than those too. */
  #checkOtherSlot(node: SimNode, version: VersionRecord, row: RowChange, slot: Slot): void {
    if (slot.latest === null || !laterThan(slot.latest, version)) return;
    const seen = slot.writes.filter((one) => one.version === version || hasMerged(node, one));
    const length = seen.reduce((most, one) => Math.max(most, one.row.causalLength), 0);
    for (const before of seen)
      if (
        before.row.causalLength === length &&
        laterThan(before.version, version) &&
        shareTimestampedColumn(node, row, before.row)
      )
        this.#report(node, version, row, before);
  }

  #checkTimestampUnused(node: SimNode, version: VersionRecord): void {
    const used = getOrAdd(this.#timestamps, version.actor, () => []);
    if (addTimestamp(used, version.hlc)) return;
    const timestamp = formatHlc(version.hlc);
    this.#context.report(
      "causal-order",
      node.n,
      `${name(version)} has the timestamp ${timestamp}, which its actor used before`,
    );
  }

  #report(node: SimNode, version: VersionRecord, row: RowChange, before: Write): void {
    const earlier = before.version;
    this.#context.report(
      "causal-order",
      node.n,
      row.inserter === before.row.inserter && row.causalLength < before.row.causalLength
        ? `${name(version)} writes causal length ${row.causalLength} over ${before.row.causalLength} of ${name(earlier)}, which its node held`
        : `${name(version)} timestamped ${formatHlc(version.hlc)} overwrites ${name(earlier)} timestamped ${formatHlc(earlier.hlc)}, which its node held`,
    );
  }
}

/**
 * Whether the write has taken effect on the node. A census (a returning node's list of the generations that still live) ends a
 * generation only on a node that has its insert. Elsewhere the inserter's earlier generation goes on.
 */
function hasMerged(node: SimNode, { version, insert }: Write): boolean {
  return hasSeen(node, version) && (insert === undefined || hasSeen(node, insert));
}

/** A quarantined version counts as held, but is not visible to the transaction. */
function hasSeen({ replica, store }: SimNode, { actor, version }: VersionRecord): boolean {
  return replica?.booksOf(actor)?.held.has(version) === true && !((store?.quarantined ?? 0) > 0);
}

/** Whether `version`'s write of the slot wins over `before`: by causal length, then by timestamp. */
function winsOver(version: VersionRecord, row: RowChange, before: Write): boolean {
  if (row.causalLength !== before.row.causalLength) {
    return row.causalLength > before.row.causalLength;
  }
  return laterThan(version, before.version);
}

/** Whether the writes compete for a column that merges by timestamp. `max`, `min` and `counter` merge by value. */
function shareTimestampedColumn(node: SimNode, row: RowChange, before: RowChange): boolean {
  const columns = node.store?.tables.find(({ name }) => name === row.table)?.columns ?? [];
  const byTimestamp = (column: string): boolean =>
    columns.every((one) => one.name !== column || declaredPolicy(one) === "lww");
  return row.cells.some(
    ({ column }) => before.cells.some((cell) => cell.column === column) && byTimestamp(column),
  );
}

/** Inserts a timestamp into its actor's ascending list. Returns false if it is already there. */
function addTimestamp(used: Hlc[], timestamp: Hlc): boolean {
  let at = used.length;
  while (at > 0 && compareHlc(used[at - 1] as Hlc, timestamp) > 0) at--;
  if (at > 0 && compareHlc(used[at - 1] as Hlc, timestamp) === 0) return false;
  if (at === used.length) used.push(timestamp);
  else used.splice(at, 0, timestamp);
  return true;
}

function name(version: VersionRecord): string {
  return `version ${version.version} of ${version.actor.slice(0, 8)}`;
}
