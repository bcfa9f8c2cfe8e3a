/**
 * Releases up to 0.6.0 could insert a row without recording which version did so: an *unnamed generation*. This file infers
 * whether one side of a rebuild (the stale store or the snapshot) has ever had such a row of the other side (CT16).
 */
import { compareHlc, type Hlc } from "../clock/hlc.ts";
import { birthOf, endOf } from "../crdt/generation.ts";
import { idOf } from "../crdt/schema.ts";
import type { Store } from "../node/store.ts";
import { VersionSet } from "../sync/version-set.ts";
import type { RowChange } from "../wire/changes.ts";
import { type SlotState, timestampsOf } from "../wire/row-state.ts";
import { generationsIn } from "./purged-generations.ts";
import { allRows, readSlot, servedBy, timestampName } from "./unseen-versions.ts";

/** Whether the other side has had the row. It is in doubt only if writes of an earlier release have not reached that side. */
export type Answer = "yes" | "no" | "in doubt";

/** What another store has had of the unnamed generations of `owner`. */
export class UnnamedGenerations {
  readonly #owner: Store;
  readonly #shared: VersionSet;
  readonly #unseen: VersionSet;
  /** The ids of the tables that the other store has. */
  readonly #tables: ReadonlySet<string>;
  readonly #hasHadAny: boolean;
  /** The answer if it is the same for all generations. */
  readonly #answer: Answer | null;
  #unseenTimestamps: ReadonlySet<string> | null = null;
  #sharesNamedGeneration: boolean | null = null;

  /**
   * Call before anything is written into either store.
   * @param held the shared versions of `owner`, or those of its region
   * @param known the versions that `other` knows
   */
  constructor(owner: Store, held: VersionSet, other: Store, known: VersionSet) {
    this.#owner = owner;
    this.#tables = new Set(other.tables.map(idOf));
    this.#shared = held.common(known).without(VersionSet.of(other.waitingVersions()));
    this.#unseen = held.without(this.#shared);
    this.#hasHadAny = other.baseline.length > 0;
    if (this.#shared.count === 0) this.#answer = "no";
    else this.#answer = this.#unseen.common(VersionSet.of(owner.baseline)).count > 0 ? null : "yes";
  }

  /** @param generation as `owner` has it; null if it shows nothing of it */
  hasHad(table: string, generation: SlotState | null): Answer {
    if (!this.#tables.has(table)) return "no";
    if (this.#answer !== null) return this.#answer;
    const unseen = (this.#unseenTimestamps ??= timestampsIn(this.#owner, this.#unseen));
    const isSeen =
      generation !== null &&
      timestampsOf(generation).some((timestamp) => !unseen.has(timestampName(timestamp)));
    if (isSeen) return "yes";
    return this.#hasHadAny ? "in doubt" : "no";
  }

  /**
   * Whether `owner` may have purged a row and inserted this one in its place, after the other store wrote with this timestamp.
   * Both rows would have the same causal length. Nodes stopped such inserts when they began to name generations.
   */
  mayBeNewer(table: string, generation: SlotState, timestamp: Hlc): boolean {
    if (generation.causalLength % 2 === 0 || this.hasHad(table, generation) !== "in doubt")
      return false;
    if (timestampsOf(generation).some(({ hlc }) => compareHlc(hlc, timestamp) <= 0)) return false;
    this.#sharesNamedGeneration ??= generationsIn(this.#owner).some((one) => {
      const birth = birthOf(one);
      return birth !== null && this.#shared.has(birth.actor, birth.version);
    });
    return !this.#sharesNamedGeneration;
  }

  /** The deletes of the generations that `other` lacks, by whether it has had them. Call before anything is written into `owner`. */
  lackedBy(other: Store, isRegional: boolean): Record<"yes" | "in doubt", RowChange[]> {
    const deletes: ReturnType<UnnamedGenerations["lackedBy"]> = { yes: [], "in doubt": [] };
    if (this.#answer === "no" || this.#owner.baseline.length === 0) return deletes;
    const tables = new Set(
      other.tables.filter((one) => (one.regional === true) === isRegional).map(idOf),
    );
    for (const { table, key, slots } of allRows(this.#owner)) {
      const generation = slots.find(({ inserter }) => inserter === undefined);
      if (generation === undefined || generation.causalLength % 2 === 0 || !tables.has(table))
        continue;
      const answer =
        readSlot(other, { table, key }) === null ? this.hasHad(table, generation) : "no";
      if (answer !== "no") deletes[answer].push({ table, key, ...endOf(generation), cells: [] });
    }
    return deletes;
  }
}

/** The timestamps of these versions, and those whose version is unknown. */
function timestampsIn(store: Store, versions: VersionSet): Set<string> {
  const timestamps = new Set<string>();
  for (const { chunks } of servedBy(store, versions.ranges()))
    for (const chunk of chunks) timestamps.add(timestampName(chunk));
  for (const one of store.strippedVersions())
    if (one.version === 0 || versions.has(one.actor, one.version))
      timestamps.add(timestampName(one));
  return timestamps;
}
