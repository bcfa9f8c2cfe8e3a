/**
 * Claims a range of sequence numbers that no node owns, by dynamic voting (`DESIGN.md`). A lost vote wastes the range, so the node
 * first holds a poll without a range, like Raft's pre-vote. It then proposes the range, and announces the win. The whole roster
 * (all nodes that it has heard of) must agree, except that absent nodes may be left out if the witnesses (the voters of the last
 * won claim) outnumber them. At most one side of a partition can meet that condition.
 */
import type { Address } from "../base/ids.ts";
import type { RangeMessage } from "../wire/range-messages.ts";
import { answerMs, leastWitnesses, type Peers } from "./peers.ts";
import type { Need } from "./ranges.ts";
import type { Voter } from "./voter.ts";

/** If the numbers of a claim are gone within this time, the next claim is twice as large. */
const burstMs = 10_000;
/** A claim goes on without a voter that has been asked this often, if it can. */
const maxAsked = 2;
/** How often a claim is resent at once when its voters change. Answers can cause changes, so no limit could mean a flood (SQ15). */
const maxPrompt = 4;

export class Claimant {
  readonly #peers: Peers;
  readonly #voter: Voter;
  /** The votes in favour of the claim with its current hash, which identifies the set of voters. */
  readonly #votes = new Map<Address, RangeMessage<"vote">>();
  /** Who was sent the roster since the claim was last repeated. */
  readonly #told = new Set<Address>();
  /** The voters that the claim goes on without, although they are listed as running. */
  #skipped: readonly Address[] = [];
  /** The addresses that this node considers gone for good but a voter still lists. The claim counts them as absent (SQ16). */
  readonly #disputed = new Set<Address>();
  /** How often the silent voters (those whose vote in favour is missing) have been asked. */
  #asked = 0;
  /** How often the claim has got a new hash. */
  #changes = 0;
  #claim: RangeMessage<"claim"> | null = null;
  #need: Need | null = null;
  /** When to repeat the claim or, if there is no claim, when the back-off ends. */
  #nextMs = 0;
  /** The last claim for numbers that this process has won. */
  #lastWon = { atMs: -Infinity, count: 0 };

  constructor(peers: Peers, voter: Voter) {
    this.#peers = peers;
    this.#voter = voter;
  }

  get dueMs(): number {
    return this.#claim === null ? Infinity : this.#nextMs;
  }

  get claimId(): number | undefined {
    return this.#claim?.id;
  }

  get silent(): Address[] {
    const claim = this.#claim;
    if (claim === null) return [];
    return this.#voter.electorate(claim.absent).voters.filter((one) => !this.#votes.has(one));
  }

  isIdle(nowMs: number): boolean {
    return this.#claim === null && nowMs >= this.#nextMs;
  }

  /** Starts a claim, if idle. @param need null claims no numbers, and only makes the running nodes the witnesses (a renewal) */
  begin(nowMs: number, need: Need | null): void {
    if (!this.isIdle(nowMs) || !this.#peers.hasJoined) return;
    this.#need = need;
    this.#skipped = [];
    this.#disputed.clear();
    this.#propose(true, []);
  }

  /** Call when nodes have moved, so that none votes at two addresses. */
  beginAnew(): void {
    if (this.#claim !== null) this.#propose(true, []);
  }

  #propose(isPoll: boolean, ranges: RangeMessage<"claim">["ranges"]): void {
    const id = this.#peers.newId();
    this.#changes = 0;
    const { term, granted } = this.#peers.ranges;
    const known = { term, granted: granted.ranges() };
    this.#claim = { kind: "claim", id, hash: -1, isPoll, ranges, absent: [], roster: [], ...known };
  }

  count(nowMs: number, from: Address, vote: RangeMessage<"vote">): void {
    const claim = this.#claim;
    if (vote.id !== claim?.id) return;
    const { forgotten } = this.#peers.view;
    for (const one of vote.roster) if (forgotten.includes(one)) this.#disputed.add(one);
    if (vote.hash === claim.hash) {
      if (vote.isGranted) this.#votes.set(from, vote);
      else if (vote.roster.length === 0) this.#giveUp(nowMs);
    } else if (!this.#told.has(from)) {
      this.#told.add(from);
      this.#peers.send(from, { ...claim, roster: this.#voter.electorate(claim.absent).voters });
    }
  }

  /** Takes the claim's next step: asks the voters that have not agreed, ends the poll, or gives up. @returns whether it was won */
  advance(nowMs: number): boolean {
    if (this.#claim === null) return false;
    const { view, ranges, away, leader } = this.#peers;
    const skipped = this.#skipped.filter((one) => ranges.roster.has(one));
    const absent = [...new Set([...away, ...skipped, ...this.#disputed])].sort();
    if (this.#claim.term !== ranges.term) this.#propose(true, []);
    if (this.#claim.isPoll && leader !== view.self) return this.#giveUp(nowMs);
    const { voters, hash } = this.#voter.electorate(absent);
    if (hash !== this.#claim.hash) {
      this.#claim = { ...this.#claim, hash, absent };
      this.#votes.clear();
      this.#asked = 0;
      if (this.#changes++ <= maxPrompt) this.#nextMs = nowMs;
      this.count(nowMs, view.self, this.#voter.vote(this.#claim));
      return this.advance(nowMs);
    }
    const { silent } = this;
    if (silent.length > 0) {
      if (nowMs < this.#nextMs) return false;
      if (this.#asked++ >= maxAsked && this.#maySkip(voters, absent, silent)) {
        this.#skipped = [...skipped, ...silent];
        return this.advance(nowMs);
      }
      for (const voter of silent) this.#peers.send(voter, this.#claim);
      this.#told.clear();
      this.#nextMs = nowMs + answerMs + voters.length * 5;
      return false;
    }
    if (!this.#outnumbers(voters, absent)) return this.#giveUp(nowMs);
    if (this.#claim.isPoll) {
      const demand = nowMs - this.#lastWon.atMs < burstMs ? 2 * this.#lastWon.count : 0;
      const range = this.#need && ranges.free(this.#need, voters.length, demand);
      this.#propose(false, range === null ? [] : [range]);
      return this.advance(nowMs);
    }
    const won = { kind: "won", id: this.#claim.id, hash, term: ranges.term + 1 } as const;
    for (const range of this.#claim.ranges) {
      ranges.gain(range);
      this.#lastWon = { atMs: nowMs, count: range[1] - range[0] + 1 };
    }
    this.#voter.won(won);
    for (const to of view.up) this.#peers.send(to, won);
    this.#claim = null;
    this.#nextMs = nowMs;
    return true;
  }

  /**
   * Whether the claim may go on without the silent voters. A lost host is declared down only after many seconds. If a renewal of
   * the witnesses waited for that, losing another witness meanwhile could destroy the majority for good.
   */
  #maySkip(
    voters: readonly Address[],
    absent: readonly Address[],
    silent: readonly Address[],
  ): boolean {
    const addsWitnesses =
      voters.length - silent.length >= leastWitnesses &&
      this.#votes.values().some((vote) => !vote.isWitness);
    return (
      (this.#need !== null || addsWitnesses) && this.#outnumbers(voters, [...absent, ...silent])
    );
  }

  /**
   * Whether so many witnesses have voted that the absent nodes cannot win a claim of their own (SQ03). An absent address need not
   * be outnumbered if it is `excused` (no voter takes it for a possible witness). It is ignored if its node has also moved away.
   */
  #outnumbers(voters: readonly Address[], absent: readonly Address[]): boolean {
    const votes = voters.flatMap((one) => this.#votes.get(one) ?? []);
    const isVacant = (one: Address): boolean =>
      votes.some((vote) => vote.vacated.includes(one)) &&
      votes.every((vote) => vote.excused.includes(one));
    const missing = absent.filter((one) => !isVacant(one));
    if (missing.length === 0) return true;
    const witnesses = votes.filter((vote) => vote.isWitness).length;
    // Witnesses that are forgotten or have lost their disks may first have won a claim together with the absent.
    if (votes.some((vote) => vote.witnesses > 2 * witnesses)) return false;
    const isExcused = (one: Address): boolean => votes.every((vote) => vote.excused.includes(one));
    return witnesses > missing.filter((one) => !isExcused(one)).length;
  }

  #giveUp(nowMs: number): false {
    this.#claim = null;
    this.#nextMs = nowMs + this.#peers.rng.below(answerMs);
    return false;
  }
}
