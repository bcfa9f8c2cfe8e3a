/**
 * Confirms with one round of questions that a node reaches a majority now, and not merely did when it last looked (WT14).
 * With `readsWrites`, this is the read index of Raft (Ongaro, "Consensus: Bridging Theory and Practice", section 6.4),
 * except that every member is asked, since every member accepts writes.
 */
import type { Address } from "../base/ids.ts";
import type { Replica } from "../node/replica.ts";
import type { Head } from "../wire/migration-messages.ts";
import type { Majority, WaitEffect } from "./port.ts";

export interface MajorityCheck {
  /** Also wait until this node holds what each running member had written when it answered. */
  readonly readsWrites: boolean;
  /** Whether exactly half of the members can count as a majority, by the tie-break of `Reach.hasMajority`. */
  readonly breaksTie?: boolean;
  readonly timeoutMs: number;
}

interface Check extends MajorityCheck {
  readonly id: number;
  readonly untilMs: number;
  askedMs: number;
  /** The running members that are not confirmed yet, with the latest version of each that has answered. */
  awaited: Map<Address, Head | null>;
  readonly confirmed: Set<Address>;
}

/** How often a check looks for members that have come or fallen silent. */
const reviewMs = 250;
/** A question can be lost with its connection. */
const againMs = 1000;

export class MajorityChecks {
  readonly #replica: Replica;
  readonly #majority: Majority;
  readonly #checks = new Map<number, Check>();

  constructor(replica: Replica, majority: Majority) {
    this.#replica = replica;
    this.#majority = majority;
  }

  get size(): number {
    return this.#checks.size;
  }

  begin(nowMs: number, id: number, request: MajorityCheck, out: WaitEffect[]): void {
    this.#checks.set(id, {
      ...request,
      id,
      untilMs: nowMs + request.timeoutMs,
      askedMs: -Infinity,
      awaited: new Map(),
      confirmed: new Set(),
    });
    this.review(nowMs, id, out);
  }

  /** Call when the check's timer is due. */
  review(nowMs: number, id: number, out: WaitEffect[]): void {
    const check = this.#checks.get(id);
    if (check === undefined) return;
    const running = this.#majority.running(nowMs).filter((peer) => !check.confirmed.has(peer));
    check.awaited = new Map(running.map((peer) => [peer, check.awaited.get(peer) ?? null]));
    const mayEnd = check.awaited.size === 0 || !check.readsWrites;
    if (mayEnd && this.#majority.hasMajority(nowMs, check.confirmed, check.breaksTie))
      return this.#end(check, true, out);
    if (nowMs >= check.untilMs || !this.#majority.hasMajority(nowMs, undefined, check.breaksTie))
      return this.#end(check, false, out);
    if (nowMs - check.askedMs >= againMs) this.#ask(nowMs, check, out);
    out.push({ type: "timer", token: id, delayMs: Math.min(reviewMs, check.untilMs - nowMs) });
  }

  answered(nowMs: number, id: number, peer: Address, latest: Head, out: WaitEffect[]): void {
    const check = this.#checks.get(id);
    if (check?.awaited.get(peer) !== null) return;
    check.awaited.set(peer, latest);
    this.#confirm(nowMs, check, peer, out);
  }

  /** Call when versions were applied. */
  moved(nowMs: number, out: WaitEffect[]): void {
    for (const check of this.#checks.values())
      for (const peer of check.awaited.keys()) this.#confirm(nowMs, check, peer, out);
  }

  #confirm(nowMs: number, check: Check, peer: Address, out: WaitEffect[]): void {
    const latest = check.awaited.get(peer) ?? null;
    if (latest === null || (check.readsWrites && !this.#replica.holds(latest))) return;
    check.awaited.delete(peer);
    check.confirmed.add(peer);
    if (
      check.awaited.size === 0 &&
      this.#majority.hasMajority(nowMs, check.confirmed, check.breaksTie)
    )
      this.#end(check, true, out);
  }

  #ask(nowMs: number, check: Check, out: WaitEffect[]): void {
    const { actor } = this.#replica;
    const message = { kind: "askApplied", id: check.id, actor, version: 0 } as const;
    check.askedMs = nowMs;
    for (const [to, latest] of check.awaited)
      if (latest === null) out.push({ type: "send", to, message });
  }

  #end({ id }: Check, isMet: boolean, out: WaitEffect[]): void {
    this.#checks.delete(id);
    out.push({ type: "done", id, result: { wanted: 1, applied: Number(isMet) } });
  }
}
