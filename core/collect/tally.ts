/** Aggregates which versions the members of a round hold: those of the cluster, or those of one region. */
import type { VersionRange } from "../node/store.ts";
import { VersionSet } from "../sync/version-set.ts";
import type { HeldOfActor } from "../wire/collect-messages.ts";

export class Tally {
  /** Versions held by all members that have answered; null before the first answer. */
  #stable: VersionSet | null = null;
  /** Versions that any member holds in full. */
  readonly #all = new VersionSet();
  /** Versions that any member holds in part. */
  readonly #coming = new VersionSet();

  /** Records which versions one member holds. */
  add(actors: readonly HeldOfActor[]): void {
    const own = new VersionSet();
    for (const { actor, held, coming } of actors) {
      for (const [first, last] of held) {
        own.add({ actor, from: first, to: last });
        this.#all.add({ actor, from: first, to: last });
      }
      for (const [first, last] of coming) this.#coming.add({ actor, from: first, to: last });
    }
    this.#stable = this.#stable?.common(own) ?? own;
  }

  get stable(): readonly VersionRange[] {
    return this.#stable?.ranges() ?? [];
  }

  get all(): readonly VersionRange[] {
    return this.#all.ranges();
  }

  /** Whether some member has part of a version that no member holds in full. The rest may arrive at any time. */
  get isTorn(): boolean {
    return this.#coming.ranges().some((range) => !this.#all.hasAll(range));
  }
}
