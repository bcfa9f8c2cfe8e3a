/**
 * Tracks in memory which versions of each actor this node holds: ranges of complete versions, and parts of others.
 * There are few actors and few ranges, so this stays small for any database size. The database refers to actors by
 * small numbers; the first is this node itself.
 */
import { CorruptionError } from "../../../base/sqlite/store-error.ts";
import { type ActorId, isHexId } from "../../../../core/base/ids.ts";
import type { StatementCache } from "../../../base/sqlite/db.ts";
import { sumOfHeld } from "./payload.ts";
import { assert } from "../../../../core/base/assert.ts";
import { IntervalSet } from "../../../../core/base/interval-set.ts";
import type { Hlc } from "../../../../core/clock/hlc.ts";
import { Reader } from "../../../../core/wire/reader.ts";
import { Writer } from "../../../../core/wire/writer.ts";
import { HeldVersions, type PartialVersion } from "../../../../core/node/held-versions.ts";

/** The versions held of one actor. The received chunks of its partial versions are in `patina_part`. */
export class ActorLog extends HeldVersions {
  readonly n: number;
  /** Whether `patina_actor` has a row for this actor. */
  stored: boolean;
  /** Whether this actor's `patina_actor` row is out of date. */
  changed: boolean;

  constructor(n: number, actor: ActorId, held: IntervalSet, stored: boolean) {
    super(actor, held);
    this.n = n;
    this.stored = stored;
    this.changed = !stored;
  }

  /** All versions up to this one are held in full. */
  get complete(): number {
    if (this.held.size === 0) return 0;
    const [from, to] = this.held.rangeAt(0);
    return from === 1 ? to : 0;
  }

  hold(from: number, to: number): void {
    this.held.add(from, to);
    this.changed = true;
  }

  discard(): void {
    this.held.clear();
    for (const version of this.partials.keys()) this.dropPartial(version);
    this.changed = true;
  }

  /** Records a received chunk. @returns the partial version so far. */
  addPart(version: number, count: number, hlc: Hlc, index: number): PartialVersion {
    let partial = this.partials.get(version);
    if (partial === undefined) {
      partial = { version, count, hlc, have: new IntervalSet() };
      this.addPartial(partial);
    }
    partial.have.add(index);
    return partial;
  }
}

export class ActorTable {
  readonly #byId = new Map<ActorId, ActorLog>();
  readonly #byNumber: (ActorLog | undefined)[] = [];
  /** Whether `patina_actor` has a row for every actor. */
  allStored = true;

  get logs(): Iterable<ActorLog> {
    return this.#byId.values();
  }

  get size(): number {
    return this.#byId.size;
  }

  find(actor: ActorId): ActorLog | undefined {
    return this.#byId.get(actor);
  }

  findOrAdd(actor: ActorId): ActorLog {
    return (
      this.#byId.get(actor) ??
      this.#add(new ActorLog(this.#byNumber.length, actor, new IntervalSet(), false))
    );
  }

  /** Adds an actor from its `patina_actor` row. */
  load(n: number, actor: ActorId, held: Uint8Array): void {
    this.#add(new ActorLog(n, actor, decodeRanges(held), true));
  }

  byNumber(n: number): ActorLog {
    const log = this.#byNumber[n];
    assert(log !== undefined, `actor ${n} is known`);
    return log;
  }

  idOf(n: number): ActorId {
    return this.byNumber(n).actor;
  }

  clear(): void {
    this.#byId.clear();
    this.#byNumber.length = 0;
    this.allStored = true;
  }

  #add(log: ActorLog): ActorLog {
    assert(this.#byNumber[log.n] === undefined, "actor numbers are unique");
    if (!log.stored) this.allStored = false;
    this.#byId.set(log.actor, log);
    this.#byNumber[log.n] = log;
    return log;
  }
}

/** Encodes each range as the gap before it and its length. */
function encodeRanges(ranges: IntervalSet): Uint8Array {
  const writer = new Writer();
  let next = 0;
  for (const [from, to] of ranges.ranges()) {
    writer.varint(from - next);
    writer.varint(to - from);
    next = to + 1;
  }
  return writer.finish();
}

export function decodeRanges(bytes: Uint8Array): IntervalSet {
  const r = new Reader(bytes);
  const ranges = new IntervalSet();
  let next = 0;
  while (r.remaining > 0) {
    const from = next + r.varint();
    const to = from + r.varint();
    ranges.add(from, to);
    next = to + 1;
  }
  return ranges;
}

/** Replaces the content of `actors` with the actors in the file. */
export function loadActors(statements: StatementCache, actors: ActorTable): void {
  actors.clear();
  const rows = statements.get("SELECT n, actor, held, sum FROM patina_actor ORDER BY n");
  type ActorRow = [number, ActorId, Uint8Array, number | null];
  for (const [n, actor, held, sum] of rows.raw().all() as ActorRow[]) {
    if (!isHexId(actor) || (sum !== null && sum !== sumOfHeld(actor, held))) {
      throw new CorruptionError(`the record of held versions of actor ${n} is damaged`);
    }
    actors.load(n, actor, held);
  }
  const parts = statements.get(
    "SELECT actor, version, idx, count, ms, counter FROM patina_part ORDER BY actor, version, idx",
  );
  type PartRow = [number, number, number, number, number, number];
  for (const [actor, version, index, count, ms, counter] of parts.raw().all() as PartRow[]) {
    actors.byNumber(actor).addPart(version, count, { ms, counter }, index);
  }
}

/** Saves which versions of an actor are held, if that has changed. */
export function saveActor(statements: StatementCache, log: ActorLog): void {
  if (!log.changed) return;
  const held = encodeRanges(log.held);
  statements
    .get("REPLACE INTO patina_actor VALUES (?, ?, ?, ?)")
    .run(log.n, log.actor, held, sumOfHeld(log.actor, held));
  log.changed = false;
  log.stored = true;
}
