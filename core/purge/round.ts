/**
 * A purge round, as its leader sees it. Each step begins when all members have answered the one before. The
 * leader may fail at any moment: the round then ends without effect, or the next one continues from there.
 *
 * 1. `close`: each member reports which versions it holds. From then on it accepts data only from members of the
 *   round.
 * 2. `agree`: each member waits until it holds every version that any of them held. Then it stores which versions all
 *   of them held at first: the *stable* ones.
 * 3. `begin`: all have agreed. A row that a stable version deleted is now deleted on all members. All changes from
 *   before the deletion are held already, so a change that arrives later belongs to a row that was inserted again.
 * 4. `free`: all members know that. They may drop the tombstones.
 *
 * The same steps cover each region's versions, among the members of that region.
 */
import { assert } from "../base/assert.ts";
import { getOrAdd } from "../base/get-or-add.ts";
import type { Address } from "../base/ids.ts";
import type { Participant } from "../node/purge-state.ts";
import type { RegionMark } from "../node/region.ts";
import type { PurgeAnswer } from "../wire/purge-messages.ts";
import { Tally } from "./tally.ts";

/** The members of one region that have reported their regional versions. */
export interface RegionTally {
  readonly members: Participant[];
  /** The eras (last purge rounds) that these members reported for their regional rows. */
  readonly eras: Set<number>;
  readonly tally: Tally;
}

export class Round {
  readonly id: number;
  readonly members: readonly Participant[];
  step: "close" | "agree" | "begin" = "close";
  /** Members that have not answered the current step. */
  readonly waiting = new Map<Address, Participant>();
  readonly tally = new Tally();
  /** When the oldest of the members' histories began. */
  beganMs = Infinity;
  readonly regions = new Map<RegionMark, RegionTally>();

  constructor(id: number, members: readonly Participant[]) {
    this.id = id;
    this.members = members;
    this.next("close");
  }

  next(step: Round["step"]): void {
    assert(this.waiting.size === 0, "a step begins when all members have answered the one before");
    this.step = step;
    for (const member of this.members) this.waiting.set(member.address, member);
  }

  held(
    from: Address,
    { actors, region, beganMs = 0, parts = [] }: Extract<PurgeAnswer, { type: "held" }>,
  ): void {
    const member = this.waiting.get(from);
    assert(
      this.step === "close",
      "the stable versions do not change once members are asked to agree",
    );
    assert(member !== undefined, "each member of the round is counted once");
    this.waiting.delete(from);
    this.tally.add(actors, parts);
    this.beganMs = Math.min(this.beganMs, beganMs);
    if (region === null) return;
    const told = getOrAdd(this.regions, region.mark, () => ({
      members: [],
      eras: new Set<number>(),
      tally: new Tally(),
    }));
    told.members.push(member);
    told.eras.add(region.era);
    told.tally.add(region.actors, parts);
  }
}

/** The number of a round is its leader's wall clock in milliseconds times this, plus a random part. */
export const roundsPerMs = 1024;

export function wallMsOfRound(round: number): number {
  return round / roundsPerMs;
}
