/**
 * Caches the actor, version and timestamp of recently seen log rows in numeric arrays. There are tens of thousands, and
 * keeping them as objects would cost more in garbage collection than recreating one from these numbers.
 */

export class VersionCache {
  /** The cached log ids, indexed by their low bits; 0 is an empty slot. A new entry evicts the old one. */
  readonly #ids: Float64Array;
  /** The actor's number. */
  readonly #actors: Int32Array;
  readonly #versions: Float64Array;
  readonly #ms: Float64Array;
  readonly #counters: Int32Array;

  /** @param slots a power of two */
  constructor(slots: number) {
    this.#ids = new Float64Array(slots);
    this.#actors = new Int32Array(slots);
    this.#versions = new Float64Array(slots);
    this.#ms = new Float64Array(slots);
    this.#counters = new Int32Array(slots);
  }

  put(id: number, actor: number, version: number, ms: number, counter: number): void {
    const at = id & (this.#ids.length - 1);
    this.#ids[at] = id;
    this.#actors[at] = actor;
    this.#versions[at] = version;
    this.#ms[at] = ms;
    this.#counters[at] = counter;
  }

  /** The slot of log row `id`, for the four getters below; −1 if it is not cached. */
  at(id: number): number {
    const at = id & (this.#ids.length - 1);
    return this.#ids[at] === id ? at : -1;
  }

  actor(at: number): number {
    return this.#actors[at] as number;
  }

  version(at: number): number {
    return this.#versions[at] as number;
  }

  ms(at: number): number {
    return this.#ms[at] as number;
  }

  counter(at: number): number {
    return this.#counters[at] as number;
  }

  clear(): void {
    this.#ids.fill(0);
  }
}
