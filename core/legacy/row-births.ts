/**
 * Determines, for a rebuilt node, whether the snapshot's side ever had a row. If it did and lacks the row now, it has
 * deleted it. Versions do not show this: an update of all columns looks like an insert. So stores record which rows
 * their own versions inserted, and which received version brought each other row.
 */
import { hashText } from "../base/hash.ts";
import type { ActorId } from "../base/ids.ts";
import { fingerprintOf, lifeOf } from "./fingerprint.ts";
import { VersionSet } from "../sync/version-set.ts";
import type { RowChange } from "../wire/changes.ts";
import { originalOf } from "../rejoin/receipts.ts";
import type { Arrival, OwnInserts, Store } from "../node/store.ts";

/**
 * Where a row came from. `inserted`: this node inserted it, in a version that the snapshot's side lacks. `received`: it
 * arrived with a version that side lacks. `doubtful`: the same, but that version may have overtaken the insert.
 * `known`: the snapshot's side has had the row.
 */
export type Birth = "inserted" | "received" | "doubtful" | "known" | "unrecorded";

/** Whether the row came with a version that the other side lacks. */
export function isUnseen(birth: Birth): boolean {
  return birth !== "known" && birth !== "unrecorded";
}

export class RowBirths {
  readonly #inserts: OwnInserts;
  /** What the other side knows. An earlier rebuild may have written some of it again, under another author. */
  readonly #originals: VersionSet;
  readonly #unrecorded: VersionSet;
  /**
   * By row fingerprint, the last position in the arrival log of a version that the snapshot's side lacks. The next
   * field has the same for versions that it knows.
   */
  readonly #unseenAt = new Map<number, number>();
  readonly #knownAt = new Map<number, number>();
  /** Rows that arrived up to this position may have been inserted by a version that came later, as a marker. */
  #doubtedUpTo = -1;
  /** Positions of versions whose author has earlier ones that only the other side holds. */
  readonly #afterGaps = new Set<number>();

  /**
   * @param from the store that was left behind
   * @param held its shared versions, or those of its region
   * @param known the versions that the other side knows
   */
  constructor(from: Store, held: VersionSet, known: VersionSet) {
    this.#inserts = from.ownInserts(held.without(known).ranges());
    this.#unrecorded = VersionSet.of(this.#inserts.unrecorded);
    this.#originals = VersionSet.of(known.ranges().map(originalOf));
    const lacked = known.without(held).ranges();
    const firstLacked = new Map(lacked.toReversed().map((gap) => [gap.actor, gap.from]));
    let at = 0;
    for (const arrival of this.#inserts.arrivals?.() ?? []) {
      // Skip arrivals for the other kind of table, or for a former region, whose rows may have the same keys.
      if (!held.has(arrival.actor, arrival.from)) continue;
      this.#read(arrival, at, known);
      if (arrival.from > (firstLacked.get(arrival.actor) ?? Infinity)) this.#afterGaps.add(at);
      at++;
    }
  }

  #read(arrival: Arrival, at: number, known: VersionSet): void {
    const { actor, from, rows } = arrival;
    if (
      rows.length === 0 &&
      VersionSet.of([originalOf(arrival)])
        .common(this.#originals)
        .ranges().length > 0
    )
      this.#doubtedUpTo = at;
    const positions = known.has(actor, from) ? this.#knownAt : this.#unseenAt;
    for (const row of rows) positions.set(row, at);
  }

  /** Where the row that this change affects was inserted. */
  of({ table, key, causalLength }: RowChange): Birth {
    const life = lifeOf(causalLength);
    if (this.#inserts.has(table, key, life)) return "inserted";
    const { lo } = hashText(table);
    const [born, lost] = [fingerprintOf(lo, key, life), fingerprintOf(lo, key, life + 1)];
    const at = this.#unseenAt.get(born);
    // Earlier entries belong to a deleted row whose tombstone this store has collected.
    const knownAt = Math.max(this.#knownAt.get(born) ?? -1, this.#knownAt.get(lost) ?? -1);
    if (knownAt > (at ?? -1)) return "known";
    if (at === undefined) return "unrecorded";
    return at <= this.#doubtedUpTo || this.#afterGaps.has(at) ? "doubtful" : "received";
  }

  /** Whether the store has no record of what this version inserted. */
  isUnrecorded(actor: ActorId, version: number): boolean {
    return this.#unrecorded.has(actor, version);
  }
}
