/** Votes on claims, including the node's own (SQ02, SQ03). */
import { hashText } from "../base/hash.ts";
import type { Address } from "../base/ids.ts";
import type { RangeMessage } from "../wire/range-messages.ts";
import type { Peers } from "./peers.ts";

export class Voter {
  readonly #peers: Peers;
  #last: (RangeMessage<"claim"> & { readonly voters: readonly Address[] }) | null = null;

  constructor(peers: Peers) {
    this.#peers = peers;
  }

  electorate(absent: readonly Address[]): { voters: Address[]; hash: number } {
    const { ranges, view } = this.#peers;
    const without = new Set(absent);
    const voters = [view.self, ...ranges.roster].filter((one) => !without.has(one)).sort();
    const { hi, lo } = hashText(JSON.stringify([voters, absent]));
    return { voters, hash: (hi >>> 12) * 2 ** 32 + (lo >>> 0) };
  }

  vote(claim: RangeMessage<"claim">): RangeMessage<"vote"> {
    const { ranges } = this.#peers;
    const { id, absent } = claim;
    const { voters, hash } = this.electorate(absent);
    const present = new Set(voters);
    const witnesses = ranges.witnesses.filter((one) => present.has(one));
    const isWitness = witnesses.length > 0;
    const isFree = !claim.ranges.some((range) => ranges.granted.hasAny(...range));
    const isGranted =
      hash === claim.hash &&
      (isFree || id === this.#last?.id) &&
      (!isWitness || witnesses.length > absent.length);
    if (isGranted && !claim.isPoll) {
      this.#last = { ...claim, voters };
      ranges.grant(claim.ranges);
      // The claim may be won without this node hearing of it.
      ranges.witnesses = witnesses;
      ranges.isUnsaved = true;
    }
    const roster = hash === claim.hash ? [] : voters;
    const granted = ranges.granted.ranges();
    return { kind: "vote", id, hash, isGranted, isWitness, granted, roster };
  }

  won({ id, hash }: RangeMessage<"won">): void {
    if (id !== this.#last?.id || hash !== this.#last.hash) return;
    const { ranges } = this.#peers;
    ranges.witnesses = this.#last.voters;
    ranges.strike(this.#last.absent);
    ranges.isUnsaved = true;
    this.#last = null;
  }
}
