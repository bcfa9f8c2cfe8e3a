/** The ranges of numbers that this node owns and its SQL sequences may hand out (`core/sequence`), kept in `patina_ranges`. */
import type { ActorId, Address } from "../../../../core/base/ids.ts";
import type { Interval } from "../../../../core/base/interval-set.ts";
import { OpError } from "../../../../core/crdt/op-values.ts";
import { type Need, Ranges, type SavedRanges } from "../../../../core/sequence/ranges.ts";
import type { Db } from "../../../base/sqlite/db.ts";

/** Error codes for a statement that finds no number. `awaited` and `taken` may succeed once other nodes have answered. */
export const shortageCodes = {
  awaited: "SQLITE_SEQUENCE_AWAITED",
  taken: "SQLITE_SEQUENCE_TAKEN",
  exhausted: "SQLITE_SEQUENCE_EXHAUSTED",
} as const;

/** Where a pool gets more numbers. */
export interface NumberSource {
  /** A range that the node may have without asking anybody; null if there is none. */
  claimAlone(ranges: Ranges, need: Need): Interval | null;
  /** Begins to ask other nodes, and returns the statement's error; null if there are no other nodes. */
  ask?(need: Need): OpError | null;
}

export class NumberPool {
  /** By default the store assumes that it has no peers, and so may claim any free range. */
  source: NumberSource = { claimAlone: (ranges, need) => ranges.free(need, 1) };
  /** Set when the reserve (the numbers that this node owns but has not used) may be too small. The source clears it. */
  mayBeLow = false;
  readonly #db: Db;
  readonly #actor: () => ActorId;
  #ranges: Ranges | undefined;
  /** How far the running transaction has advanced its sequences. */
  #advanced = 0;

  constructor(db: Db, actor: () => ActorId) {
    this.#db = db;
    this.#actor = actor;
  }

  get ranges(): Ranges {
    const actor = this.#actor();
    if (this.#ranges?.actor !== actor)
      this.#ranges = new Ranges(actor, this.#ranges?.toSave() ?? readRanges(this.#db));
    return this.#ranges;
  }

  /**
   * The least number of `from`, `from + step`, … up to `max` that this node owns. A running statement may call it.
   * @throws OpError with one of `shortageCodes`
   */
  next(from: number, max: number, step: number): number {
    const { ranges } = this;
    const need = { from, max, count: 2 * (this.#advanced += step) };
    if (!ranges.used.has(from)) {
      // A single node skips no unclaimed number, even if it owns higher ones.
      const [gap] = ranges.granted.gaps(from, max);
      if (gap !== undefined && ranges.countOwned(from, gap[0]) === 0) this.#claimAlone(need);
    }
    do {
      const n = ranges.take(from, max, step);
      if (n === null) continue;
      this.mayBeLow ||= ranges.isUnsaved;
      return n;
    } while (this.#claimAlone(need));
    const message = `no sequence number is left from ${from} to ${max}`;
    throw this.source.ask?.(need) ?? new OpError(shortageCodes.exhausted, message, widerHint);
  }

  #claimAlone(need: Need): boolean {
    const range = this.source.claimAlone(this.ranges, need);
    if (range !== null) this.ranges.claimAlone(range);
    return range !== null;
  }

  /** Call when a sequence was created or set, so that it gets a reserve. */
  want(): void {
    this.mayBeLow = true;
    // The file cannot be read while a statement runs.
    void this.ranges;
  }

  get isUnsaved(): boolean {
    return this.#ranges?.isUnsaved === true;
  }

  /** Writes the ranges to the file. Call after a transaction's statements, and again outside it, since it may yet roll back. */
  save(): void {
    this.#advanced = 0;
    if (!this.isUnsaved) return;
    const db = this.#db;
    const isLazy = !db.inTransaction && db.pragma("synchronous", { simple: true }) === 1;
    if (isLazy) db.pragma("synchronous = FULL");
    try {
      db.exec(
        "CREATE TABLE IF NOT EXISTS patina_ranges (one INTEGER PRIMARY KEY, state TEXT NOT NULL)",
      );
      db.prepare("REPLACE INTO patina_ranges VALUES (1, ?)").run(
        JSON.stringify(this.ranges.toSave()),
      );
    } finally {
      if (isLazy) db.pragma("synchronous = NORMAL");
    }
    if (!db.inTransaction) this.ranges.isUnsaved = false;
  }

  /** Gives up this node's numbers, because it joins the cluster of `peer`, which may have claimed the same ones (LN07). */
  yieldTo(peer: Address): void {
    this.#ranges = this.ranges.yieldTo(peer);
    this.mayBeLow = true;
    this.save();
  }

  /** Keeps the votes and the member list of the file that this one replaces. */
  inherit({ ranges: former }: NumberPool): void {
    this.ranges.inherit(former);
    this.save();
  }
}

export const widerHint = "give the column a wider type, or the sequence a higher MAXVALUE";

function readRanges(db: Db): SavedRanges | undefined {
  if (db.prepare("SELECT 1 FROM sqlite_schema WHERE name = 'patina_ranges'").get() === undefined)
    return undefined;
  const state = db.prepare("SELECT state FROM patina_ranges").pluck().get() as string | undefined;
  return state === undefined ? undefined : (JSON.parse(state) as SavedRanges);
}
