/**
 * What a store knows about deleted generations (rows, from insert to delete) whose tombstones are gone. Every member has applied
 * the *stable* versions. So if a stable version inserted a generation that the store lacks, that generation was deleted and purged
 * (CT23).
 */
import { VersionSet } from "../sync/version-set.ts";
import type { Generation } from "../wire/changes.ts";
import { type Census, deleteOf } from "./census.ts";
import type { PreparedChange } from "./merge.ts";
import { birthOf } from "./generation.ts";
import type { Row } from "./row.ts";
import { dropSlots, slotOf } from "./slots.ts";
import type { StateSum } from "./state-hash.ts";
import type { TableRules } from "./table-rules.ts";

export class Purged {
  stable = new VersionSet();
  /** The censuses (lists of surviving generations, see `census.ts`) that the store has applied, and not purged yet. */
  censuses: readonly Census[] = [];

  /** Whether the slot (a row's state for one inserting actor) is a tombstone that every member has. */
  isPurgeable({ alive, sentinel }: Row): boolean {
    return !alive && sentinel !== null && this.stable.has(sentinel.actor, sentinel.version);
  }

  /** Whether every member has applied the insert of this generation. */
  isSettled(generation: Generation): boolean {
    const birth = birthOf(generation);
    return birth !== null && this.stable.has(birth.actor, birth.version);
  }

  /** Whether a census has ended this generation. @param table the table's id */
  isEnded(table: string, keyText: string, generation: Generation): boolean {
    return this.censuses.some((census) => census.ends(table, keyText, generation));
  }

  /**
   * What to merge of a change; null if nothing. A change of a generation that is over still ends the earlier generation in its slot,
   * as it would have done before the census.
   */
  toMerge(row: Row, change: PreparedChange): PreparedChange | null {
    if (!this.#isOver(change.rules, row, change)) return change;
    const slot = slotOf(row, change.inserter);
    const supersedes = slot?.alive === true && slot.causalLength < change.causalLength;
    return supersedes ? deleteOf(change.rules, row, change) : null;
  }

  #isOver({ id }: TableRules, row: Row, change: Generation): boolean {
    const { inserter, causalLength, isInsert } = change;
    if (inserter === undefined || causalLength % 2 === 0) return false;
    if (this.isEnded(id, row.keyText, change)) return true;
    const isMissing = (slotOf(row, inserter)?.causalLength ?? 0) < causalLength;
    return isMissing && isInsert !== true && this.isSettled(change);
  }

  /**
   * Whether to merge a slot that a peer sent to repair a divergence. It may restore a lost generation, but no purged tombstone.
   * @param hasPurged whether a purge has covered the table
   */
  repairs({ id }: TableRules, row: Row, slot: Generation, hasPurged: boolean): boolean {
    if (slot.causalLength % 2 === 1) return !this.isEnded(id, row.keyText, slot);
    return !hasPurged || slotOf(row, slot.inserter) !== undefined;
  }

  /**
   * In the common slot (for inserts that name no actor), causal lengths start again after a purge. So a purgeable tombstone is
   * dropped here, or it would discard a new insert from a member that has purged it already (CT02).
   * @returns the causal length of the tombstone that was dropped; 0 if none was
   */
  makeWay(rules: TableRules, row: Row, change: Generation, sum: StateSum): number {
    const slot = change.inserter === undefined ? slotOf(row, undefined) : undefined;
    if (slot === undefined || change.causalLength > slot.causalLength) return 0;
    if (!this.isPurgeable(slot)) return 0;
    const { causalLength } = slot;
    dropSlots(rules, row, sum, (one) => one === slot);
    return causalLength;
  }
}
