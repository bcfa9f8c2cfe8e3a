/**
 * Quorum reconfiguration, as in Raft's joint consensus. It keeps the *roll* (the configuration) of *electors* (the members among
 * which a migration needs its majority) equal to the running members while hosts come and go (TU15). A node proposes a pending
 * roll in an *offer*, and members store it and acknowledge with a *receipt*. The roll is committed (put in force) once a majority
 * of the old roll and of every pending one has agreed, and holds the same migrations. `DESIGN.md` says why that is safe.
 */
import { Backoff } from "../base/backoff.ts";
import { assert } from "../base/assert.ts";
import type { Address } from "../base/ids.ts";
import { type Rng, shuffle } from "../base/rng.ts";
import type { Now } from "../node/event.ts";
import type { Head, RollOffer, RollReceipt } from "../wire/migration-messages.ts";
import type { Electors } from "./electors.ts";
import { isMajorityAmong } from "./majority.ts";
import type { MigrationEffect, MigrationView } from "./port.ts";
import type { MemberStatus } from "../members/member-view.ts";

/** With fewer electors, the loss of any one would leave no majority. */
const leastElectors = 3;
/** How many members may propose a new roll, one after another, and how many a node asks for the rolls when it starts. */
const fewMembers = 3;
const reviewMs = 200;
/** How long an offer waits for most of its receipts, and each proposer for the one before it. */
const receiptMs = 1500;
/** An absent elector stays on the roll for this long, so that a restart causes no renewal. */
const graceMs = 60_000;
const longestPauseMs = 60_000;
/** With this many rolls pending, a node only tries to finish the last. */
const maxPending = 16;

interface Attempt {
  readonly offer: RollOffer;
  readonly digest: number;
  readonly awaited: Set<Address>;
  readonly receipts: Map<Address, RollReceipt>;
}

export class Renewal {
  /** When `tick` has work to do. */
  dueMs = 0;
  readonly #view: MigrationView;
  readonly #electors: Electors;
  readonly #rng: Rng;
  readonly #id: number;
  #round = 0;
  #hasAsked = false;
  #attempt: Attempt | null = null;
  /** Since when the electors have differed from the running members. */
  #differsSinceMs = Infinity;
  readonly #pause = new Backoff(reviewMs, longestPauseMs);

  constructor(view: MigrationView, electors: Electors, rng: Rng) {
    this.#view = view;
    this.#electors = electors;
    this.#rng = rng;
    this.#id = rng.uint32();
  }

  /** Call when the members or the rolls have changed. */
  changed(nowMs: number): void {
    if (this.#attempt === null) this.dueMs = Math.min(this.dueMs, nowMs + reviewMs);
  }

  tick(now: Now, out: MigrationEffect[]): void {
    if (now.monoMs < this.dueMs) return;
    if (this.#attempt !== null) this.#conclude(now, this.#attempt, out);
    else if (this.#view.isReady) this.#review(now, out);
    else this.dueMs = now.monoMs + reviewMs;
  }

  /** Call after the receipt's rolls have been learnt. */
  received(now: Now, from: Address, receipt: RollReceipt, out: MigrationEffect[]): void {
    const attempt = this.#attempt;
    if (receipt.id !== this.#id || attempt?.offer.round !== receipt.round) return;
    if (attempt.awaited.delete(from)) attempt.receipts.set(from, receipt);
    if (attempt.awaited.size === 0) return this.#conclude(now, attempt, out);
    // A lost host must not delay the renewal. But a node that knows no roll may hear of one from the last to answer.
    if (attempt.receipts.size > attempt.awaited.size && this.#electors.rolls.inForce.term > 0)
      this.dueMs = Math.min(this.dueMs, now.monoMs + this.#pause.ms);
  }

  #review(now: Now, out: MigrationEffect[]): void {
    const members = this.#members(now);
    const running = members.filter((member) => this.#isRunning(member));
    if (!this.#hasAsked) this.#askForRolls(running, out);
    const waitMs = this.#waitMs(members, running);
    if (waitMs === Infinity) {
      this.#differsSinceMs = Infinity;
      this.#pause.reset();
      // Poll, because no event reports that a silent member answers again.
      const hasSilent = members.some(({ state }) => state === "silent");
      this.dueMs = hasSilent ? now.monoMs + receiptMs : Infinity;
      return;
    }
    this.#differsSinceMs = Math.min(this.#differsSinceMs, now.monoMs);
    this.dueMs = this.#differsSinceMs + waitMs;
    if (now.monoMs < this.dueMs) return;
    const { rolls, latest } = this.#electors;
    const electors = electorsAmong(running);
    if (electors.join() !== latest.electors.join() && rolls.pending.length < maxPending)
      this.#electors.learn({ ...rolls, pending: [{ term: latest.term + 1, electors }] });
    this.#begin(now, running, [], out);
  }

  /** How long this node lets the electors differ from the running members; Infinity if it is not to renew them. */
  #waitMs(members: readonly MemberStatus[], running: readonly MemberStatus[]): number {
    const { inForce, pending } = this.#electors.rolls;
    const [listed, wanted] = [new Set(inForce.electors), new Set(electorsAmong(running))];
    const changes = listed.symmetricDifference(wanted).size + pending.length;
    if (changes === 0 || wanted.size < leastElectors) return Infinity;
    const proposers = [...wanted.intersection(listed), ...wanted.difference(listed)];
    const rank = proposers.slice(0, fewMembers).indexOf(this.#view.elector);
    if (rank < 0 || !isMajorityAmong(this.#electors.rolls, members, running)) return Infinity;
    const isOnlyAbsence =
      pending.length === 0 &&
      wanted.isSubsetOf(listed) &&
      listed.isSubsetOf(new Set(electorsAmong(members)));
    // Each member is sent the whole roll, so a large fleet gathers more changes into one renewal.
    const gatherMs = (wanted.size * wanted.size) / changes;
    return (isOnlyAbsence ? graceMs : 0) + gatherMs + rank * receiptMs;
  }

  /** Sends a few peers an offer, whose receipts bring newer rolls. A new or returning node would otherwise count by an old one. */
  #askForRolls(running: readonly MemberStatus[], out: MigrationEffect[]): void {
    const peers = running.filter(({ address }) => address !== this.#view.self);
    shuffle(peers, this.#rng);
    this.#hasAsked = peers.length > 0;
    this.#offer(peers.slice(0, fewMembers), [], out);
  }

  #begin(
    now: Now,
    to: readonly MemberStatus[],
    after: readonly Head[],
    out: MigrationEffect[],
  ): void {
    assert(this.#attempt === null, "a node makes one attempt at a time");
    assert(this.#electors.rolls.pending.length > 0, "an attempt has a roll to put in force");
    this.#attempt = {
      offer: this.#offer(to, after, out),
      digest: this.#electors.digest,
      awaited: new Set(to.map(({ address }) => address)),
      receipts: new Map(),
    };
    this.dueMs = now.monoMs + receiptMs + this.#pause.ms;
  }

  #conclude(now: Now, { offer, digest, receipts }: Attempt, out: MigrationEffect[]): void {
    this.#attempt = null;
    this.dueMs = now.monoMs + this.#pause.ms;
    if (digest !== this.#electors.digest || !this.#view.isReady) return;
    const members = this.#members(now);
    const running = members.filter((member) => this.#isRunning(member));
    const agreeing = members.filter(({ address }) => agrees(receipts.get(address), offer));
    if (isMajorityAmong(this.#electors.rolls, members, agreeing)) {
      this.#electors.learn({ inForce: this.#electors.latest, pending: [] });
      this.#offer(running, [], out);
      this.#differsSinceMs = Infinity;
      this.#pause.reset();
      return this.changed(now.monoMs);
    }
    // The first offer only finds out which migrations the electors must hold.
    const named = [...receipts.values()].flatMap(({ migrations }) => migrations);
    const after = latestOfEach(named.filter((head) => this.#view.holds(head)));
    if (offer.after.length === 0 && after.length > 0) this.#begin(now, running, after, out);
    else this.#pause.double();
  }

  #offer(
    members: readonly MemberStatus[],
    after: readonly Head[],
    out: MigrationEffect[],
  ): RollOffer {
    const { rolls } = this.#electors;
    const message = { kind: "offer", id: this.#id, round: ++this.#round, rolls, after } as const;
    for (const { address: to } of members) out.push({ type: "send", to, message });
    return message;
  }

  #members(now: Now): MemberStatus[] {
    const { self, elector } = this.#view;
    return [{ address: self, name: self, state: "up", elector }, ...this.#view.members(now)];
  }

  #isRunning({ address, state, isSuspect }: MemberStatus): boolean {
    return state === "up" && isSuspect !== true && this.#view.stallOf(address) === null;
  }
}

/** Whether the member has stored the offer, and knows of no migration that the others who agree might lack. */
function agrees(receipt: RollReceipt | undefined, { after }: RollOffer): boolean {
  const isNamed = ({ actor, version }: Head): boolean =>
    after.some((head) => head.actor === actor && head.version >= version);
  return receipt?.isCurrent === true && receipt.migrations.every(isNamed);
}

function latestOfEach(heads: readonly Head[]): Head[] {
  const ascending = heads.toSorted((a, b) => a.version - b.version);
  return [...new Map(ascending.map((head) => [head.actor, head])).values()];
}

function electorsAmong(members: readonly MemberStatus[]): number[] {
  return [...new Set(members.flatMap(({ elector }) => elector ?? []))].sort((a, b) => a - b);
}
