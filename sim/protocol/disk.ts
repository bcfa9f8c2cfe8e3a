/** The simulated disk of a node that runs a module's protocol: a key-value store whose unsynced writes a power loss may undo. */
import type { Rng } from "../../core/base/rng.ts";
import type { DiskFate } from "../scenario/scenario.ts";

export class KeyValueDisk {
  readonly #values = new Map<string, string>();
  /** For each write since the last sync, what it replaced. */
  #undo: (readonly [key: string, before: string | undefined])[] = [];
  /** How many unsynced writes have reached the operating system. The rest wait in `outbox.ts`, and any crash undoes them. */
  #issued = 0;

  get(key: string): string | undefined {
    return this.#values.get(key);
  }

  keys(): string[] {
    return [...this.#values.keys()].sort();
  }

  /** @param value undefined deletes the key */
  write(key: string, value: string | undefined): void {
    this.#undo.push([key, this.#values.get(key)]);
    this.#put(key, value);
  }

  issue(): void {
    this.#issued++;
  }

  sync(): void {
    this.#undo.splice(0, this.#issued);
    this.#issued = 0;
  }

  /**
   * Applies a crash. After a `kept` crash the operating system still has the unsynced writes, so a later power loss may
   * undo them.
   */
  crash(fate: DiskFate, rng: Rng): void {
    this.#keep(this.#issued);
    if (fate === "kept") return;
    if (fate === "lost") this.#values.clear();
    // Losing all unsynced writes finds the most bugs, so it is chosen half of the time.
    else if (rng.below(2) === 0) this.#keep(0);
    else if (new Map(this.#undo).size > 1 && rng.fork("order").below(3) > 0) this.#keepAny(rng);
    else this.#keep(rng.below(this.#undo.length + 1));
    this.sync();
  }

  /** Undoes all but the first `count` writes since the last sync. */
  #keep(count: number): void {
    for (const [key, before] of this.#undo.splice(count).reverse()) this.#put(key, before);
  }

  /** A disk may write in any order between two syncs, so each key is left with any of the values that it has had. */
  #keepAny(rng: Rng): void {
    const kept = new Set<string>();
    for (const [key, before] of this.#undo.splice(0).reverse()) {
      if (rng.below(2) === 0) kept.add(key);
      if (!kept.has(key)) this.#put(key, before);
    }
  }

  #put(key: string, value: string | undefined): void {
    if (value === undefined) this.#values.delete(key);
    else this.#values.set(key, value);
  }
}
