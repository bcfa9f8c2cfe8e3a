/**
 * Decides from which members of its region a node accepts regional data. The cluster's admission (`admission.ts`) is not enough: a
 * node that was rebuilt from another region's snapshot, or has moved, is in the cluster's era (purge round) while its regional
 * rows are not. So every regional message carries the sender's regional era, and the round that it takes part in.
 */
import type { Address } from "../base/ids.ts";
import {
  type PurgeState,
  lastRoundOf,
  ownAgreed,
  ownEra,
  reseededEra,
} from "../node/purge-state.ts";
import type { Now } from "../node/event.ts";
import type { RegionMark } from "../node/region.ts";
import type { RegionStanding } from "../wire/regional.ts";
import { leftOutMs } from "./left-behind.ts";

/** The most members remembered as being in a later regional era than this node. */
const maxAhead = 16;

/** What the admission needs from the purger. */
export interface Rounds {
  readonly collection: PurgeState;
  /** The round for which this node has reported its regional versions but not yet agreed; else 0. */
  readonly closingRegion: number;
}

export class RegionAdmission {
  readonly #mark: RegionMark;
  readonly #rounds: Rounds;
  readonly #ahead = new Set<Address>();
  /** The round that others of the region have agreed to without this node, and when this node learned of it. */
  #leftOut = { round: 0, sinceMs: 0 };

  constructor(mark: RegionMark, rounds: Rounds) {
    this.#mark = mark;
    this.#rounds = rounds;
  }

  get standing(): RegionStanding {
    const { collection, closingRegion } = this.#rounds;
    const round = closingRegion || ownAgreed(collection, this.#mark);
    return { era: ownEra(collection, this.#mark), round };
  }

  /** Members that have purged regional tombstones without this node. If there are any, it has to be rebuilt. */
  get ahead(): ReadonlySet<Address> {
    return this.#ahead;
  }

  admits({ era, round }: RegionStanding): boolean {
    const own = this.standing;
    if (era === own.era) return own.round === 0 || round === own.round;
    // Both nodes agreed to the same round, but only one knows that its era has begun.
    if (era > own.era) return era === own.round;
    return round === own.era && own.round === 0;
  }

  /** Notes whether the member has left this node behind. The cluster's rounds must confirm it, since members may lie. */
  heard(now: Now, from: Address, { era, round }: RegionStanding): void {
    const { collection } = this.#rounds;
    const own = this.standing;
    const confirmed = lastRoundOf(collection, this.#mark)?.era ?? reseededEra;
    const isBehind = era > own.era && era <= confirmed && era !== own.round;
    const isLeftOut = round > Math.max(own.era, own.round) && this.#staysLeftOut(now, round);
    if ((isBehind || isLeftOut) && this.#ahead.size < maxAhead) this.#ahead.add(from);
  }

  /** Whether the region agreed to this round so long ago that its leader may never begin or cancel it. */
  #staysLeftOut({ monoMs }: Now, round: number): boolean {
    const { agreed } = this.#rounds.collection;
    if (agreed === null || lastRoundOf(agreed, this.#mark)?.era !== round) return false;
    if (this.#leftOut.round !== round) this.#leftOut = { round, sinceMs: monoMs };
    return monoMs - this.#leftOut.sinceMs >= leftOutMs.usual;
  }
}
