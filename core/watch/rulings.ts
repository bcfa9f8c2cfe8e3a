/**
 * Sends, repeats and withdraws the failure reports that this node has made as a watcher. Each is sent at once, and again at
 * growing intervals as in Trickle (RFC 6206). It holds for a few intervals, so a lost datagram is soon made up for, and no report
 * outlives its watcher long.
 */
import { assert } from "../base/assert.ts";
import type { Address } from "../base/ids.ts";
import type { Effect, Now } from "../node/event.ts";
import type { Subject, FailureReport } from "../wire/watch-messages.ts";
import type { Courier } from "./courier.ts";
import { healingMs } from "./timing.ts";

/** This node's finding on one subject (a host or region): a failure report if `isSilent`, and otherwise its withdrawal. */
interface Ruling {
  readonly isSilent: boolean;
  witness: Address;
  dueMs: number;
  intervalMs: number;
}

const firstIntervalMs = 150;
const maxIntervalMs = 8000;
/** A withdrawal is sent until its interval has grown to this: four times. */
const lastWithdrawalMs = 5000;
/** A report's lease (how long it is valid) covers at least three repetitions, and the time for another watcher to take over. */
const leaseIntervals = 8;
const maxLeaseMs = 40_000;
const takeOverMs = 4000;

export class Rulings {
  /** When `take` has a withdrawal to send. */
  dueMs = Infinity;
  readonly #self: Address;
  readonly #courier: Courier;
  readonly #rulings = new Map<Subject, Ruling>();
  readonly #unsent: FailureReport[] = [];
  #serial = 0;

  constructor(self: Address, courier: Courier) {
    this.#self = self;
    this.#courier = courier;
  }

  isSilent(subject: Subject): boolean {
    return this.#rulings.get(subject)?.isSilent === true;
  }

  /** Call when a failure report is likely. */
  prepare(now: Now, out: Effect[]): void {
    this.#courier.prepare(now, out);
  }

  /** Call in every round in which the subject (a host or region) is proven silent. Only then is its failure report repeated. */
  confirm(now: Now, subject: Subject, witness: Address): void {
    assert(witness !== this.#self, "a watcher is not its own witness");
    const known = this.#rulings.get(subject);
    const ruling = known?.isSilent === true ? known : this.#begin(now, subject, true, witness);
    ruling.witness = witness;
    this.#sendIfDue(now, subject, ruling);
  }

  withdraw(now: Now, subject: Subject): void {
    this.#begin(now, subject, false, this.#self);
    this.dueMs = now.monoMs;
  }

  /** Stops repeating a failure report, without withdrawing it. */
  drop(subject: Subject): void {
    if (this.isSilent(subject)) this.#rulings.delete(subject);
  }

  /** Call when members have returned or started, which may have missed the failure reports. */
  repeatWithin(now: Now, delayMs: number): void {
    for (const ruling of this.#rulings.values()) {
      if (!ruling.isSilent) continue;
      ruling.intervalMs = Math.min(ruling.intervalMs, healingMs / 3);
      ruling.dueMs = Math.min(ruling.dueMs, now.monoMs + delayMs);
    }
  }

  /** Removes and returns the failure reports that are to be sent now. */
  take(now: Now): FailureReport[] {
    if (now.monoMs >= this.dueMs) this.#repeatWithdrawals(now);
    return this.#unsent.splice(0);
  }

  #repeatWithdrawals(now: Now): void {
    this.dueMs = Infinity;
    for (const [subject, ruling] of this.#rulings) {
      if (ruling.isSilent) continue;
      this.#sendIfDue(now, subject, ruling);
      if (ruling.intervalMs > lastWithdrawalMs) this.#rulings.delete(subject);
      else this.dueMs = Math.min(this.dueMs, ruling.dueMs);
    }
  }

  #begin(now: Now, subject: Subject, isSilent: boolean, witness: Address): Ruling {
    const ruling = { isSilent, witness, dueMs: now.monoMs, intervalMs: firstIntervalMs };
    this.#rulings.set(subject, ruling);
    return ruling;
  }

  #sendIfDue(now: Now, subject: Subject, ruling: Ruling): void {
    const { isSilent, witness, dueMs, intervalMs } = ruling;
    if (now.monoMs < dueMs - 1) return;
    const leaseMs = isSilent ? Math.min(leaseIntervals * intervalMs + takeOverMs, maxLeaseMs) : 0;
    this.#unsent.push({ subject, watcher: this.#self, witness, serial: ++this.#serial, leaseMs });
    ruling.dueMs = now.monoMs + intervalMs;
    ruling.intervalMs = Math.min(3 * intervalMs, maxIntervalMs);
  }
}
