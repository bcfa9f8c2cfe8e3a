/** Aggregates which versions the members of a purge round hold: those of the cluster, or those of one region. */
import { IntervalSet } from "../base/interval-set.ts";
import type { VersionRange } from "../node/store.ts";
import { VersionSet } from "../sync/version-set.ts";
import type { HeldOfActor, HeldPart } from "../wire/purge-messages.ts";

export class Tally {
  /** Versions held by all members that have answered; null before the first answer. */
  #stable: VersionSet | null = null;
  /** Versions that any member holds in full. */
  readonly #all = new VersionSet();
  /** Versions that may yet become complete among the members. */
  readonly #coming = new VersionSet();
  /** For each version that members hold in part, the chunks that all of these lack. */
  readonly #lacked = new Map<string, IntervalSet>();

  add(actors: readonly HeldOfActor[], parts: readonly HeldPart[]): void {
    const [own, ownComing] = [new VersionSet(), new VersionSet()];
    for (const { actor, held, coming } of actors) {
      for (const [first, last] of held) {
        own.add({ actor, from: first, to: last });
        this.#all.add({ actor, from: first, to: last });
      }
      for (const [first, last] of coming) ownComing.add({ actor, from: first, to: last });
    }
    for (const { actor, version, lacks } of parts) {
      const name = `${actor}/${version}`;
      const before = this.#lacked.get(name);
      const lacked = IntervalSet.of(lacks.flatMap((range) => before?.within(...range) ?? [range]));
      this.#lacked.set(name, lacked);
      if (!lacked.isEmpty) ownComing.remove({ actor, from: version, to: version });
    }
    for (const range of ownComing.ranges()) this.#coming.add(range);
    this.#stable = this.#stable?.common(own) ?? own;
  }

  get stable(): readonly VersionRange[] {
    return this.#stable?.ranges() ?? [];
  }

  get all(): readonly VersionRange[] {
    return this.#all.ranges();
  }

  /**
   * Whether a version that no member holds in full may still become complete. It cannot if all members lack one of its
   * chunks, since they take no more data from other nodes (CT04).
   */
  get isTorn(): boolean {
    return this.#coming.ranges().some((range) => !this.#all.hasAll(range));
  }
}
