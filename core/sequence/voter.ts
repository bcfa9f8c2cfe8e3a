/**
 * Votes on claims to ranges of sequence numbers, including the node's own claims (SQ02, SQ03, SQ14). This is dynamic voting: a
 * claim may leave out absent nodes only if the witnesses (the voters of the last won claim) outnumber them (`DESIGN.md`).
 */
import { hashText } from "../base/hash.ts";
import type { Address } from "../base/ids.ts";
import type { RangeMessage } from "../wire/range-messages.ts";
import type { Peers } from "./peers.ts";
import type { OpenVote } from "./ranges.ts";

/** The most votes kept whose outcome is unknown. Overflow policy: the oldest is dropped. */
const maxOpenVotes = 8;

export class Voter {
  readonly #peers: Peers;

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

  /** Agrees if both nodes list the same voters and the range is free. A witness also checks that the absent are outnumbered. */
  vote(claim: RangeMessage<"claim">): RangeMessage<"vote"> {
    const { ranges } = this.#peers;
    const { id, absent, term } = claim;
    const { voters, hash } = this.electorate(absent);
    const present = new Set(voters);
    const witnesses = ranges.witnesses.filter((one) => present.has(one));
    const isWitness = witnesses.length > 0;
    const rivals = new Set([...ranges.electors, ...ranges.pending]);
    const excused = absent.filter((one) => !rivals.has(one));
    const isFree = !claim.ranges.some((range) => ranges.granted.hasAny(...range));
    const isGranted =
      hash === claim.hash &&
      (isFree || ranges.openVotes.some((one) => one.id === id)) &&
      (!isWitness || witnesses.length > absent.length - excused.length);
    if (isGranted && !claim.isPoll) {
      const vote = { id, hash, voters, absent, ranges: claim.ranges, term };
      const others = ranges.openVotes.filter((one) => one.id !== id);
      ranges.openVotes = [...others, vote].slice(-maxOpenVotes);
      ranges.grant(claim.ranges);
      // The claim may be won without this node hearing of it.
      ranges.witnesses = witnesses;
      ranges.pending = [...new Set([...ranges.pending, ...voters])];
      ranges.isUnsaved = true;
    }
    const roster = hash === claim.hash ? [] : voters;
    const granted = ranges.granted.ranges();
    const known = witnesses.length + [...rivals].filter((one) => !present.has(one)).length;
    const standing = { term: ranges.term, isWitness, excused, witnesses: known };
    const vacated = absent.filter((one) => ranges.holders.get(one) === null);
    return { kind: "vote", id, hash, isGranted, granted, roster, vacated, ...standing };
  }

  /** Learns that a claim was won. If this node voted for it, its voters become the witnesses, and the absent leave the roster. */
  won(message: RangeMessage<"won">): void {
    const { id, hash, term } = message;
    const { ranges } = this.#peers;
    const vote = ranges.openVotes.find((one) => one.id === id && one.hash === hash);
    if (vote === undefined || (term > 0 && term < ranges.term)) return;
    ranges.learnTerm(term);
    ranges.witnesses = ranges.electors = vote.voters;
    // A stored `lastWon` has term 0 if release fa794c8d won the claim. That began no term, so a resignation must name these voters.
    if (term === 0) ranges.pending = vote.voters;
    for (const range of vote.ranges ?? []) ranges.recordClaim(range, id);
    ranges.strike(vote.absent);
    const others = term === 0 ? [] : ranges.openVotes.filter((one) => one !== vote);
    for (const other of others) if ((other.term ?? -1) >= term - 1) this.#allowFor(other);
    ranges.openVotes = others.filter((one) => (one.term ?? -1) >= term);
    ranges.isUnsaved = true;
    ranges.lastWon = message;
  }

  /** A concurrent claim may have been won too. Only the voters of both stay witnesses, or two quorums could form (SQ14). */
  #allowFor({ voters }: OpenVote): void {
    const { ranges } = this.#peers;
    ranges.witnesses = ranges.witnesses.filter((one) => voters.includes(one));
    ranges.pending = [...new Set([...ranges.pending, ...voters])];
    this.#peers.enrol(voters);
  }
}
