/**
 * How long departed members are remembered, and which one is dropped when the list is full. A down member is kept for a
 * long time, so that a day-long partition heals. A member that left is kept only until no stale news of it can still
 * circulate.
 */
import { assert } from "../base/assert.ts";
import type { Effect, MemberState, Now } from "../node/event.ts";
import { notify } from "../node/notify.ts";
import type { Context } from "./context.ts";

export class Retention {
  readonly #context: Context;
  /** No member expires before this second. */
  #nextSec = 0;

  constructor(context: Context) {
    this.#context = context;
  }

  sweep(now: Now, out: Effect[]): void {
    const { memberList } = this.#context;
    if (memberList.downs === 0 && memberList.lefts === 0) return;
    const sec = this.#context.clockSec(now);
    if (sec < this.#nextSec) return;
    this.#nextSec = Infinity;
    for (let i = memberList.lefts - 1; i >= 0; i--) this.#sweepOne(memberList.leftAt(i), sec, out);
    for (let i = memberList.downs - 1; i >= 0; i--) this.#sweepOne(memberList.downAt(i), sec, out);
  }

  /** Schedules the sweep for a member that has been gone since `sinceSec`. */
  note(state: MemberState, sinceSec: number): void {
    this.#nextSec = Math.min(this.#nextSec, sinceSec + this.#keptSec(state));
  }

  /** Whether a member has been gone too long to be remembered. */
  isPast(state: MemberState, ageSec: number): boolean {
    return (state === "down" || state === "left") && ageSec >= this.#keptSec(state);
  }

  /** Makes space for one more member by discarding the one gone longest. Returns false if the list stays full. */
  makeRoom(state: MemberState, out: Effect[]): boolean {
    const { memberList, config } = this.#context;
    if (memberList.known < config.maxMembers) return true;
    // A member that is already gone is not worth evicting another for.
    if (state === "down" || state === "left") return false;
    let oldest = -1;
    for (let i = 0; i < memberList.lefts; i++) oldest = this.#older(oldest, memberList.leftAt(i));
    for (let i = 0; i < memberList.downs; i++) oldest = this.#older(oldest, memberList.downAt(i));
    notify({ type: "overflow", queue: "members", count: 1 }, out);
    if (oldest < 0) return false;
    this.#discard(oldest, out);
    return true;
  }

  #sweepOne(slot: number, sec: number, out: Effect[]): void {
    const { memberList } = this.#context;
    const state = memberList.stateAt(slot);
    const since = memberList.noteAt(slot);
    if (this.isPast(state, sec - since)) this.#discard(slot, out);
    else this.note(state, since);
  }

  #discard(slot: number, out: Effect[]): void {
    const { memberList, rumors, directory } = this.#context;
    assert(!memberList.isPeer(slot), "a discarded member is down or has left");
    const about = directory.addressOf(slot);
    rumors.remove(slot);
    memberList.discard(slot);
    notify({ type: "forgotten", about }, out);
  }

  #keptSec(state: MemberState): number {
    const { config } = this.#context;
    return (state === "left" ? config.leftRetentionMs : config.downRetentionMs) / 1000;
  }

  #older(a: number, b: number): number {
    const { memberList } = this.#context;
    return a < 0 || memberList.noteAt(b) < memberList.noteAt(a) ? b : a;
  }
}
