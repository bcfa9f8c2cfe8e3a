/** Tracks which members must agree before this node grants a PostgreSQL lock, and how long each is waited for (LK02). */
import type { Address } from "../base/ids.ts";
import type { Now } from "../node/event.ts";
import { answerMs, mayAnswer } from "../migration-lock/patience.ts";
import type { MigrationView } from "../migration-lock/port.ts";
import type { MemberStatus } from "../members/member-view.ts";

/** A node that asks is running. Within this time the member list says so too. */
const listedWithinMs = 15_000;

export class Audience {
  /** The members that must be asked, as of the last `look`. */
  addresses = new Set<Address>();
  readonly #view: MigrationView;
  readonly #startedMs: number;
  #members: ReadonlyMap<Address, MemberStatus> = new Map();
  /** The nodes that have asked while they were not listed as running, and how they were listed then. */
  readonly #unlisted = new Map<Address, { untilMs: number; state?: MemberStatus["state"] }>();
  /** The members that were waited for in vain, and have sent nothing since. */
  readonly #givenUp = new Set<Address>();

  constructor(view: MigrationView, nowMs: number) {
    this.#view = view;
    this.#startedMs = nowMs;
  }

  /** Whether some member is likely not to answer, although it is listed as running. */
  get hasGivenUp(): boolean {
    return this.#givenUp.size > 0;
  }

  /** The members that may return, whether they are asked or not. */
  get listed(): Address[] {
    return [...this.#members.keys()];
  }

  /** Updates `addresses` from the member list. @returns the members that have come within reach */
  look(now: Now): Address[] {
    const members = this.#view.members(now);
    const before = this.addresses;
    // A node that has just started lists its former members as down until it meets them.
    const isNew = now.monoMs - this.#startedMs < answerMs(false);
    const running = members.filter((one) => mayAnswer(one) || (isNew && one.state === "down"));
    this.#members = new Map(members.map((one) => [one.address, one]));
    this.addresses = new Set(running.map(({ address }) => address));
    for (const [address, { untilMs, state }] of this.#unlisted) {
      const isCurrent = now.monoMs < untilMs && this.#members.get(address)?.state === state;
      if (isCurrent) this.addresses.add(address);
      else this.#unlisted.delete(address);
    }
    for (const gone of before.difference(this.addresses)) this.#givenUp.delete(gone);
    return [...this.addresses.difference(before)];
  }

  /** Call for each request of another node, so that it is asked in turn. `look` must follow if this returns true. */
  askedBy(nowMs: number, from: Address): boolean {
    const member = this.#members.get(from);
    if (member !== undefined && mayAnswer(member)) return false;
    this.#unlisted.set(from, {
      untilMs: nowMs + listedWithinMs,
      ...(member && { state: member.state }),
    });
    return true;
  }

  heard(from: Address): void {
    this.#givenUp.delete(from);
  }

  /** Whether to go on without a member. @param unansweredMs when the oldest unanswered message was sent to it; null if none is */
  givesUpOn(nowMs: number, member: Address, unansweredMs: number | null): boolean {
    if (!this.addresses.has(member)) return true;
    if (unansweredMs === null || nowMs - unansweredMs < answerMs(this.#givenUp.has(member)))
      return false;
    this.#givenUp.add(member);
    return true;
  }
}
