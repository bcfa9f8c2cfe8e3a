/**
 * Tracks broadcast messages that a neighbour has announced but that have not arrived. A late message is requested (Graft) from
 * each announcer in turn, and left to sync if none delivers it.
 */
import { assert } from "../base/assert.ts";
import type { Address } from "../base/ids.ts";
import { ChunkMap } from "./chunk-map.ts";
import type { ChunkRef } from "../wire/gossip-messages.ts";

/** The most missing messages tracked. Overflow policy: further announcements are ignored, and sync fetches the messages. */
export const maxMissing = 4096;
const maxSources = 4;

export interface Missing {
  readonly ref: ChunkRef;
  /** Announcers not asked yet, in order of announcement. */
  readonly sources: Address[];
  /** The monotonic time of the first announcement. At `dueMs` the next announcer is asked. */
  readonly announcedMs: number;
  dueMs: number;
  /** The announcer asked last, or null. */
  asked: Address | null;
}

export class MissingMessages {
  readonly #byChunk = new ChunkMap<Missing>();

  get size(): number {
    return this.#byChunk.size;
  }

  /** Records that `from` has the message. Returns false if no more messages can be tracked. */
  announced(monoMs: number, ref: ChunkRef, from: Address, dueMs: number): boolean {
    const known = this.#byChunk.get(ref.actor, ref.version, ref.index);
    if (known !== undefined) {
      if (known.sources.length < maxSources && !known.sources.includes(from)) {
        known.sources.push(from);
      }
      return true;
    }
    if (this.#byChunk.size >= maxMissing) return false;
    return this.#byChunk.add(ref, {
      ref,
      sources: [from],
      announcedMs: monoMs,
      dueMs,
      asked: null,
    });
  }

  /** Removes and returns the entry of a message that arrived. Undefined if it had not been announced. */
  arrived(ref: ChunkRef): Missing | undefined {
    if (this.#byChunk.size === 0) return undefined;
    const missing = this.#byChunk.get(ref.actor, ref.version, ref.index);
    if (missing !== undefined) this.#byChunk.delete(ref);
    return missing;
  }

  drop(missing: Missing): void {
    const had = this.#byChunk.delete(missing.ref);
    assert(had, "a dropped message is listed as missing");
  }

  due(monoMs: number): Missing[] {
    const due: Missing[] = [];
    this.#byChunk.forEach((missing) => {
      if (missing.dueMs <= monoMs) due.push(missing);
    });
    return due;
  }

  nextDueMs(): number {
    let next = Infinity;
    this.#byChunk.forEach(({ dueMs }) => {
      if (dueMs < next) next = dueMs;
    });
    return next;
  }

  discardSource(peer: Address): void {
    this.#byChunk.forEach(({ sources }) => {
      const at = sources.indexOf(peer);
      if (at >= 0) sources.splice(at, 1);
    });
  }
}
