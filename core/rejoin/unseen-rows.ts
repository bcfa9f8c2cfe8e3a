/**
 * Decides which rows of a store that has missed a purge may be merged into the snapshot that replaces it. It judges each slot (a
 * row's state for one inserting actor). A generation (a row, from insert to delete) may be merged, unless the snapshot's side has
 * had its insert and no longer has the generation.
 */
import { getOrAdd } from "../base/get-or-add.ts";
import { encodeKeyText } from "../crdt/key.ts";
import { birthOf } from "../crdt/generation.ts";
import { VersionSet } from "../sync/version-set.ts";
import type { RowChange, VersionName } from "../wire/changes.ts";
import { type SlotState, timestampsOf } from "../wire/row-state.ts";
import type { LeftOutReason, RowSides } from "../node/left-out.ts";
import { KnownVersions } from "../sync/receipts.ts";
import type { Store } from "../node/store.ts";
import type { UnnamedGenerations } from "./unnamed-generations.ts";
import { readSlot, tableOf, type UnseenVersion } from "./unseen-versions.ts";

/** `new`: the snapshot never had the row. `merge`: the snapshot has it. `done`: both sides have deleted it, or this side has purged it. */
export type Decision = "new" | "merge" | "done" | LeftOutReason;

export interface UnseenRow extends RowSides {
  /** The slot's last causal length on the side that was left behind; 0 if nothing of it remains. */
  readonly causalLength: number;
  /** The highest causal length among the unseen changes. */
  readonly longest: number;
  readonly decision: Decision;
}

export interface Write {
  readonly version: UnseenVersion;
  readonly change: RowChange;
}

export function rowNameOf({ table, key }: Pick<RowChange, "table" | "key">): string {
  return `${table}\0${encodeKeyText(key)}`;
}

function slotNameOf(change: RowChange): string {
  return `${change.inserter ?? ""}\0${rowNameOf(change)}`;
}

export interface Sides {
  /** The versions that the left-behind store holds. */
  readonly held: VersionSet;
  /** Whether that store has had a purge round without the snapshot's side. */
  readonly hasPurgedApart: boolean;
  /** What the snapshot has had of that store's generations without a name, and the reverse. */
  readonly unnamed: Readonly<Record<"ours" | "theirs", UnnamedGenerations>>;
  /** The actors of void (revoked) versions that the left-behind store has applied. */
  readonly revoked: ReadonlySet<string>;
}

export class UnseenRows {
  readonly #from: Store;
  readonly #into: Store;
  readonly #sides: Sides;
  readonly #theirs: KnownVersions;
  readonly #waiting: VersionSet;
  /** The unseen writes of each slot, in timestamp order. */
  readonly #writes = new Map<string, Write[]>();
  readonly #judged = new Map<string, UnseenRow>();

  constructor(from: Store, into: Store, unseen: readonly UnseenVersion[], sides: Sides) {
    this.#from = from;
    this.#into = into;
    this.#sides = sides;
    this.#theirs = new KnownVersions(VersionSet.heldIn(into.holdings()));
    this.#waiting = VersionSet.of(from.waitingVersions());
    for (const version of unseen) {
      for (const change of version.rows)
        getOrAdd(this.#writes, slotNameOf(change), () => []).push({ version, change });
    }
  }

  /** Call before any change of this slot is merged into the snapshot. */
  get(change: RowChange): UnseenRow {
    const name = slotNameOf(change);
    const judged = this.#judged.get(name);
    if (judged !== undefined) return judged;
    const [now, before] = [tableOf(this.#into, change.table), tableOf(this.#from, change.table)];
    const [stored, theirs] = [readSlot(this.#from, change), readSlot(this.#into, change)];
    const { revoked } = this.#sides;
    const isTainted =
      stored !== null && timestampsOf(stored).some(({ actor }) => revoked.has(actor));
    const ours = isTainted ? null : stored;
    const all = this.#writes.get(name) ?? [];
    // A purged delete is left to `findPurgedGenerations`, since its causal length might end a row inserted since.
    let causalLength = ours?.causalLength ?? 0;
    let longest = 0;
    for (const { version, change: one } of all) {
      longest = Math.max(longest, one.causalLength);
      // The store has no state for this row if the version is still quarantined.
      const isApart = before === undefined || this.#waiting.has(version.actor, version.version);
      if (isApart || isTainted) causalLength = Math.max(causalLength, one.causalLength);
    }
    const writes = all.filter((one) => one.change.causalLength === causalLength);
    const decision = this.#judge(writes, ours, theirs);
    const tables = [now, before].filter((one) => one !== undefined);
    const row = { tables, ours, theirs, causalLength, longest, decision };
    // A later version may still create the table.
    if (now !== undefined) this.#judged.set(name, row);
    return row;
  }

  /** @param writes the unseen changes of the slot's last causal length */
  #judge(writes: readonly Write[], ours: SlotState | null, theirs: SlotState | null): Decision {
    const last = writes.at(-1);
    if (last === undefined) return "done";
    const { change, version } = last;
    const { unnamed } = this.#sides;
    const birth = birthOf(change);
    const theirLength = theirs?.causalLength ?? 0;
    const overrules = birth === null && theirs !== null && theirLength < change.causalLength;
    if (overrules && unnamed.theirs.mayBeNewer(change.table, theirs, version.hlc))
      return "newer row";
    if (change.causalLength % 2 === 0) return theirLength < change.causalLength ? "merge" : "done";
    if (theirLength === change.causalLength) return "merge";
    if (birth === null) {
      const answer = overrules ? "no" : unnamed.ours.hasHad(change.table, ours);
      if (answer === "in doubt") return "maybe deleted";
      return answer === "yes" || theirLength > change.causalLength ? "deleted" : "new";
    }
    const isOver = theirLength > change.causalLength || this.#theirs.has(birth);
    return isOver || this.#isVoid(birth) ? "deleted" : "new";
  }

  #isVoid({ actor, version }: VersionName): boolean {
    return this.#sides.revoked.has(actor) && !this.#sides.held.has(actor, version);
  }
}
