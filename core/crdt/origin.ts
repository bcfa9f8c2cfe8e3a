/**
 * An origin identifies the version that wrote a piece of state, such as a cell or a tombstone. All cells that a version wrote
 * share one origin object. That makes equality by reference a fast path, and lets the origin count how many of its pieces are not
 * overwritten yet.
 */
import { assert } from "../base/assert.ts";
import type { ActorId } from "../base/ids.ts";
import type { Hlc } from "../clock/hlc.ts";
import { Hasher } from "./state-hash.ts";

const hasher = new Hasher();

/** A direct-mapped cache of the hashes of recent actors. It saves hashing 32 digits for every version. */
const slots = 1024;
const knownActors: string[] = Array.from({ length: slots }, () => "");
const knownA = new Int32Array(slots);
const knownB = new Int32Array(slots);

function beginWithActor(actor: ActorId): void {
  const mixed = (actor.charCodeAt(31) * 31 + actor.charCodeAt(30)) * 31 + actor.charCodeAt(0);
  const slot = (mixed * 31 + actor.charCodeAt(1)) & (slots - 1);
  if (knownActors[slot] !== actor) {
    hasher.begin(0x6f726967, 0x696e0000);
    hasher.text(actor);
    knownActors[slot] = actor;
    knownA[slot] = hasher.a;
    knownB[slot] = hasher.b;
  }
  hasher.begin(knownA[slot] as number, knownB[slot] as number);
}

export class Origin {
  readonly actor: ActorId;
  readonly hlc: Hlc;
  /** The version number; 0 if the state came by repair and its version is not stored here. */
  readonly version: number;
  /** The hash of (timestamp, actor), for the state hash. */
  readonly seedA: number;
  readonly seedB: number;
  /** Reference count: the cells, tombstones and key-only rows whose current state this version wrote. */
  #live = 0;
  /** The origin adds itself to this list when its count drops to 0. */
  readonly #dead: Origin[] | null;

  constructor(actor: ActorId, hlc: Hlc, version: number, dead: Origin[] | null = null) {
    assert(version >= 0, "versions count from 1");
    this.#dead = dead;
    this.actor = actor;
    this.hlc = hlc;
    this.version = version;
    beginWithActor(actor);
    hasher.word(hlc.ms | 0);
    hasher.word(((hlc.ms / 0x1_0000_0000) << 16) | hlc.counter);
    this.seedA = hasher.a;
    this.seedB = hasher.b;
  }

  get live(): number {
    return this.#live;
  }

  /** Adds pieces of state that this version has written. */
  retain(pieces = 1): void {
    this.#live += pieces;
  }

  /** Subtracts pieces that were overwritten. */
  release(pieces = 1): void {
    this.#live -= pieces;
    assert(this.#live >= 0, "no more pieces are overwritten than were written");
    if (this.#live === 0 && this.#dead !== null) this.#dead.push(this);
  }
}

/** The order that decides last-writer-wins: timestamp, then actor. Total, since no actor uses a timestamp twice. */
export function compareOrigins(a: Origin, b: Origin): number {
  if (a === b) return 0;
  if (a.hlc.ms !== b.hlc.ms) return a.hlc.ms - b.hlc.ms;
  if (a.hlc.counter !== b.hlc.counter) return a.hlc.counter - b.hlc.counter;
  if (a.actor === b.actor) return 0;
  return a.actor < b.actor ? -1 : 1;
}
