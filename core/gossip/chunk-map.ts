/**
 * A map keyed by chunk: by actor, then by version and index packed into one number, so that a lookup builds no string.
 * Versions from 2^33 on do not fit beside an index and are not kept; no actor has that many.
 */
import type { ActorId } from "../base/ids.ts";

export const versionBound = 2 ** 33;

export interface ChunkKey {
  readonly actor: ActorId;
  readonly version: number;
  readonly index: number;
}

export class ChunkMap<T> {
  readonly #byActor = new Map<ActorId, Map<number, T>>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get(actor: ActorId, version: number, index: number): T | undefined {
    const inner = this.#byActor.get(actor);
    return inner === undefined ? undefined : inner.get(index * versionBound + version);
  }

  /** Returns false if the key is already present or its version is too large. */
  add(key: ChunkKey, value: T): boolean {
    const { actor, version, index } = key;
    if (version >= versionBound) return false;
    let inner = this.#byActor.get(actor);
    if (inner === undefined) {
      inner = new Map();
      this.#byActor.set(actor, inner);
    }
    const number = index * versionBound + version;
    if (inner.has(number)) return false;
    inner.set(number, value);
    this.#size++;
    return true;
  }

  delete(key: ChunkKey): boolean {
    const { actor, version, index } = key;
    const inner = this.#byActor.get(actor);
    if (inner === undefined || !inner.delete(index * versionBound + version)) return false;
    this.#size--;
    if (inner.size === 0) this.#byActor.delete(actor);
    return true;
  }

  /** Visits the values by actor, then in insertion order. The map must not be modified meanwhile. */
  forEach(visit: (value: T) => void): void {
    for (const inner of this.#byActor.values()) for (const value of inner.values()) visit(value);
  }
}
