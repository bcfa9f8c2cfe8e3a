/**
 * Loads and caches origins: the objects that say which version wrote a cell (its actor, number and timestamp). Each has an id in
 * `patina_log`, by which row clocks refer to it. Reference counts (how many cells and tombstones refer to a version) are in
 * `ref-counts.ts`; this file tracks only the current transaction's changes to them.
 */
import { assert } from "../../../../core/base/assert.ts";
import { emptyList } from "../../../../core/base/arrays.ts";
import type { ActorId } from "../../../../core/base/ids.ts";
import type { Hlc } from "../../../../core/clock/hlc.ts";
import { Origin } from "../../../../core/crdt/origin.ts";
import { GenerationNames } from "./generation-names.ts";
import type { ActorTable } from "./actor-table.ts";
import type { Db, Statement } from "../../../base/sqlite/db.ts";
import { VersionCache } from "./version-cache.ts";
import type { PackedLog } from "./packed-log.ts";
import type { TimestampLog } from "./timestamp-log.ts";
import type { Thresholds } from "../../../base/process/thresholds.ts";
import { mark } from "../../../base/process/marks.ts";

export class LogOrigin extends Origin {
  readonly id: number;
  /** The change of the reference count in this transaction. */
  delta = 0;
  readonly #touched: LogOrigin[];
  #listed = false;
  /** When this origin was last used, by the counter in `Origins`. */
  asked = 0;

  constructor(id: number, actor: ActorId, hlc: Hlc, version: number, touched: LogOrigin[]) {
    super(actor, hlc, version);
    assert(id >= 1, "log ids count from 1");
    this.id = id;
    this.#touched = touched;
  }

  override retain(pieces = 1): void {
    this.delta += pieces;
    this.#markTouched();
  }

  override release(pieces = 1): void {
    this.delta -= pieces;
    this.#markTouched();
  }

  /** Returns the transaction's change of the count, and resets it. */
  settle(): number {
    const { delta } = this;
    this.delta = 0;
    this.#listed = false;
    return delta;
  }

  #markTouched(): void {
    if (this.#listed) return;
    this.#listed = true;
    this.#touched.push(this);
  }
}

/** Reference count changes as a flat list: log id, change, log id, change, … */
export type RefChanges = readonly number[];

const noChanges: number[] = [];

/** Sums the changes by log id. */
export function livePieces(changes: RefChanges): Map<number, number> {
  const pieces = new Map<number, number>();
  for (let i = 0; i < changes.length; i += 2) {
    const id = changes[i] as number;
    pieces.set(id, (pieces.get(id) ?? 0) + (changes[i + 1] as number));
  }
  return pieces;
}

export class Origins {
  readonly names: GenerationNames;
  readonly #actors: ActorTable;
  readonly #packs: PackedLog;
  readonly #timestamps: TimestampLog;
  readonly #select: Statement;
  /** A cache indexed by the log id's low bits. A new entry evicts the old one, unless a row in use may refer to it. */
  readonly #cache: (LogOrigin | undefined)[];
  /** Origins whose cache slot is held by another origin in use. */
  readonly #displaced = new Map<number, LogOrigin>();
  /** Incremented whenever no row in use refers to any origin. */
  #now = 1;
  /** Origins whose reference count the current transaction has changed. */
  readonly #touched: LogOrigin[] = [];
  /** A larger second-level cache of recently used origins. */
  readonly #known: VersionCache;

  constructor(
    db: Db,
    actors: ActorTable,
    packs: PackedLog,
    timestamps: TimestampLog,
    thresholds: Thresholds,
  ) {
    this.names = new GenerationNames(actors);
    this.#actors = actors;
    this.#packs = packs;
    this.#timestamps = timestamps;
    // A version that an earlier release has stripped has its number in `sum`. Clocks need it, since it may name a generation.
    this.#select = db
      .prepare(
        "SELECT actor, ms, counter, iif(version = 0, sum, version) FROM patina_log WHERE id = ?",
      )
      .raw();
    this.#cache = emptyCache(thresholds.cachedOrigins);
    this.#known = new VersionCache(thresholds.cachedVersions);
  }

  /** Creates and caches the origin of log row `id`, which may not be written yet. */
  add(id: number, actor: ActorId, hlc: Hlc, version: number): LogOrigin {
    const origin = new LogOrigin(id, actor, hlc, version, this.#touched);
    origin.asked = this.#now;
    const at = id & (this.#cache.length - 1);
    const there = this.#cache[at];
    if (there === undefined || there.asked < this.#now) this.#cache[at] = origin;
    else {
      mark("origin: displaced");
      this.#displaced.set(id, origin);
    }
    const actorNumber = this.#actors.find(actor)?.n;
    if (actorNumber !== undefined) this.#known.put(id, actorNumber, version, hlc.ms, hlc.counter);
    return origin;
  }

  get(id: number): LogOrigin {
    const cached = this.#cache[id & (this.#cache.length - 1)];
    if (cached !== undefined && cached.id === id) {
      cached.asked = this.#now;
      return cached;
    }
    const displaced = this.#displaced.size === 0 ? undefined : this.#displaced.get(id);
    if (displaced !== undefined) return displaced;
    const at = this.#known.at(id);
    if (at >= 0) {
      const hlc = { ms: this.#known.ms(at), counter: this.#known.counter(at) };
      return this.add(id, this.#actors.idOf(this.#known.actor(at)), hlc, this.#known.version(at));
    }
    const packed = this.#timestamps.find(id) ?? this.#packs.find(id);
    if (packed !== null) {
      const { actor, ms, counter, version } = packed;
      return this.add(id, this.#actors.idOf(actor), { ms, counter }, version);
    }
    const row = this.#select.get(id) as [number, number, number, number] | undefined;
    assert(row !== undefined, `log row ${id} exists as long as a clock points to it`);
    const [actor, ms, counter, version] = row;
    return this.add(id, this.#actors.idOf(actor), { ms, counter }, version);
  }

  /** Ends a transaction, and returns its non-zero reference count changes. */
  settle(): RefChanges {
    let changes = noChanges;
    for (const origin of this.#touched) {
      const delta = origin.settle();
      // Most transactions have one or two changes, and an array literal takes a third of the memory that `push`
      // allocates.
      if (delta === 0) continue;
      if (changes.length === 0) changes = [origin.id, delta];
      else changes.push(origin.id, delta);
    }
    emptyList(this.#touched);
    this.trim();
    return changes;
  }

  /** Call after a failed transaction. */
  clear(): void {
    this.#cache.fill(undefined);
    this.#known.clear();
    this.#displaced.clear();
    this.#touched.length = 0;
  }

  /** Call when no row in use refers to any origin. All may then be evicted, and are reloaded on demand. */
  trim(): void {
    this.#now++;
    // Clearing a Map allocates a new table even if the Map is empty.
    if (this.#displaced.size > 0) this.#displaced.clear();
  }
}

/** Preallocates a cache, since a growing array would be copied repeatedly. */
function emptyCache(length: number): (LogOrigin | undefined)[] {
  return Array.from({ length }, () => undefined);
}
