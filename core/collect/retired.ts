/**
 * The members that an operator has declared gone for good (CT15). Nobody waits for them, and they do not count for a
 * majority. The list spreads by gossip that slows down but never ends, since a node that was away may still wait for a
 * member long after the member lists have dropped it.
 */
import type { Address } from "../base/ids.ts";
import type { Rng } from "../base/rng.ts";
import type { Effect, MemberNotice, Now, RetiredMember } from "../node/event.ts";
import type { IdSource } from "../node/ids.ts";
import { TimerSlot } from "../node/timer-slot.ts";
import type { Membership } from "../swim/membership.ts";
import { maxRetired } from "../wire/collect-messages.ts";
import { sendCollect } from "./context.ts";
import { isPlaceholder, lastAddressOf, placeholderOf } from "../swim/whereabouts.ts";

/** The list goes to this many members in each round. The pause between rounds doubles while there is no news. */
const fanout = 2;
const pauseMs = { least: 100, most: 120_000 };
/** Longer than an absent member counts by default. */
const keptMs = 60 * 86_400_000;

type Life = Pick<RetiredMember, "epoch" | "incarnation">;

function isLater(a: Life, b: Life): boolean {
  return a.epoch === b.epoch ? a.incarnation > b.incarnation : a.epoch > b.epoch;
}

export class RetiredMembers {
  readonly #members: Membership;
  readonly #rng: Rng;
  readonly #timer: TimerSlot;
  /** Overflow policy: the oldest is dropped. */
  readonly #retired = new Map<Address, RetiredMember>();
  #pauseMs = pauseMs.least;
  /** Whether `settle` must be called. */
  isUnsettled = false;

  constructor(members: Membership, rng: Rng, ids: IdSource) {
    this.#members = members;
    this.#rng = rng;
    this.#timer = new TimerSlot(ids);
  }

  has(address: Address): boolean {
    return this.#retired.has(address);
  }

  /** For the `start` event of the next run. */
  list(): RetiredMember[] {
    return [...this.#retired.values()];
  }

  /** The operator's order. It has no effect on a member that is alive or suspect. */
  retire(now: Now, address: Address, out: Effect[]): void {
    const member = this.#members.memberOf(address);
    if (member?.state === "alive" || member?.state === "suspect") return;
    const atMs = Math.max(0, Math.floor(now.wallMs));
    // An epoch is the time of a start, so this covers a member that is not listed any more.
    const { epoch = atMs, incarnation = 0 } = member ?? {};
    const addresses = [address];
    // The member must stay forgotten when another takes its address.
    if (member && !isPlaceholder(address)) addresses.push(placeholderOf(address, member.name));
    this.learn(
      now,
      addresses.map((one) => ({ address: one, epoch, incarnation, atMs })),
      out,
    );
  }

  learn(now: Now, heard: readonly RetiredMember[], out: Effect[]): void {
    const news = heard.filter((one) => {
      const known = this.#retired.get(one.address);
      return (known === undefined || isLater(one, known)) && !this.#isVoid(now, one);
    });
    for (const one of news) this.#retired.set(one.address, one);
    const latestFirst = this.list().sort((a, b) => b.atMs - a.atMs);
    for (const { address } of latestFirst.slice(maxRetired)) this.#retired.delete(address);
    if (!news.some(({ address }) => this.has(address))) return;
    this.isUnsettled = true;
    this.#pauseMs = pauseMs.least;
    this.#timer.armBy(now.monoMs, 0, out);
  }

  memberChanged(now: Now, { about, state, incarnation }: MemberNotice, out: Effect[]): void {
    const known = this.#retired.get(about);
    if (known !== undefined && this.#isVoid(now, known)) this.#dropVoid(now);
    if (this.#retired.size === 0) return;
    this.isUnsettled ||= state === "down";
    // A few members tell one that has just started. Refutations must cause no work, or they would feed a storm.
    const { aliveCount, identity } = this.#members;
    const isNew = state === "alive" && incarnation === 0 && about !== identity.address;
    if (isNew && this.#rng.unit() * aliveCount < 2 * fanout) this.#tell(about, out);
  }

  /** Marks the retired members that are down as left, which older releases understand too. */
  settle(now: Now, out: Effect[]): void {
    this.isUnsettled = false;
    for (const address of this.#retired.keys()) this.#members.dismiss(now, address, out);
  }

  timer(now: Now, token: number, out: Effect[]): void {
    if (!this.#timer.take(token)) return;
    this.#dropVoid(now);
    if (this.#retired.size === 0) return;
    const alive = [...this.#members.aliveAddresses()];
    for (let i = 0; i < fanout && alive.length > 0; i++)
      this.#tell(alive.splice(this.#rng.below(alive.length), 1)[0] as Address, out);
    this.#timer.arm(now.monoMs, this.#pauseMs, out);
    this.#pauseMs = Math.min(2 * this.#pauseMs, pauseMs.most);
  }

  #dropVoid(now: Now): void {
    for (const one of this.list()) if (this.#isVoid(now, one)) this.#retired.delete(one.address);
  }

  #tell(to: Address, out: Effect[]): void {
    sendCollect(to, { type: "retired", members: this.list() }, out);
  }

  /** Whether the entry has expired, or a node has shown itself at that address since. */
  #isVoid(now: Now, one: RetiredMember): boolean {
    if (Math.abs(now.wallMs - one.atMs) > keptMs) return true;
    const holder = this.#members.memberOf(lastAddressOf(one.address));
    const isOwn = holder && placeholderOf(holder.address, holder.name) === one.address;
    const member = this.#members.memberOf(one.address) ?? (isOwn ? holder : undefined);
    if (member === undefined) return false;
    return isLater(member, one) || (member.state === "alive" && member.epoch !== one.epoch);
  }
}
