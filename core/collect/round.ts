/**
 * A round of collection, as its leader sees it. Each step begins when all members have answered the one before. The
 * leader may fail at any moment: the round then ends without effect, or the next one continues from there.
 *
 * 1. `close`: each member tells which versions it holds. From then on it takes data only from members of the round.
 * 2. `agree`: each member waits until it holds every version that any of them held. Then it stores which versions all of
 *    them held at first: the *stable* ones.
 * 3. `begin`: all have agreed. A row that a stable version deleted is now deleted for everybody. All changes from before
 *    the deletion are held already, so a change that arrives later belongs to a row that was inserted again.
 * 4. `free`: all members know that. They may drop the tombstones.
 */
import type { Address } from "../base/ids.ts";
import type { Participant, VersionRange } from "../node/store.ts";
import { VersionSet } from "../sync/version-set.ts";
import type { HeldOfActor } from "../wire/collect-messages.ts";

export class Round {
  readonly id: number;
  readonly members: readonly Participant[];
  step: "close" | "agree" | "begin" = "close";
  /** Members that have not answered the present step. */
  readonly waiting = new Set<Address>();
  /** Held by all members that have answered; null before the first. */
  #stable: VersionSet | null = null;
  /** Held by any of them. */
  readonly #all = new VersionSet();
  /** Held in part by any of them. */
  readonly #coming = new VersionSet();

  constructor(id: number, members: readonly Participant[]) {
    this.id = id;
    this.members = members;
    this.next("close");
  }

  next(step: Round["step"]): void {
    this.step = step;
    for (const { address } of this.members) this.waiting.add(address);
  }

  /** Records which versions a member holds. */
  held(from: Address, actors: readonly HeldOfActor[]): void {
    this.waiting.delete(from);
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

  /** Whether some member has part of a version that nobody holds whole. The rest may arrive at any time. */
  get isTorn(): boolean {
    return this.#coming.ranges().some((range) => !this.#all.hasAll(range));
  }
}
