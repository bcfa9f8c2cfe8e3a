/** What a leader knows of one follower, and how it brings it up to date. One batch is on its way at a time. */
import { type Ledger, stepBytes } from "./ledger.ts";
import type { Context, VoterBody } from "./messages.ts";
import { type Change, changeBytes, compareStamps, type Stamp, type VoterName } from "./state.ts";

export type Ack = VoterBody & { kind: "ack" };

/** A batch is sent again if it has not arrived at this rate, so that repeats do not fill a slow link. */
const slowBytesPerMs = 250;

export class Follower {
  readonly #context: Context;
  readonly #ledger: Ledger;
  readonly name: VoterName;
  /** The last round that it has seen, and the stamp on its disk; null until it answers. */
  round = 0;
  stamp: Stamp | null = null;
  heardAtMs: number;
  /** When it last had the leader's state, or came closer to it by steps. */
  #keptUpAtMs = -Infinity;
  #sent = { round: 0, atMs: -Infinity };
  #batch = { atMs: -Infinity, waitMs: 0 };
  #copy: { readonly stamp: Stamp; readonly rows: readonly Change[]; at: number } | null = null;

  constructor(context: Context, ledger: Ledger, name: VoterName) {
    this.#context = context;
    this.#ledger = ledger;
    this.name = name;
    this.heardAtMs = context.nowMs;
  }

  get isHealthy(): boolean {
    return this.#context.nowMs - this.#keptUpAtMs < 2 * this.#context.config.electionMs;
  }

  get isCurrent(): boolean {
    return this.stamp !== null && compareStamps(this.stamp, this.#ledger.stamp) === 0;
  }

  acknowledged({ round, stamp, received }: Ack): void {
    const { nowMs } = this.#context;
    this.heardAtMs = nowMs;
    const order = this.stamp === null ? 1 : compareStamps(stamp, this.stamp);
    // Its file may have been set back. That is forbidden, but the sooner it is refilled, the less harm is done.
    const hasFallen = order < 0 && round > this.round;
    this.round = Math.max(this.round, round);
    if (order > 0 || hasFallen) {
      if (stamp.term === this.#ledger.ballot.term) this.#keptUpAtMs = nowMs;
      this.stamp = stamp;
      this.#copy = null;
      this.#batch.waitMs = 0;
    } else if (this.#copy !== null) {
      if (received > this.#copy.at && received < this.#copy.rows.length) this.#batch.waitMs = 0;
      // It is lower after the follower's restart.
      this.#copy.at = Math.min(received, this.#copy.rows.length);
    }
    if (this.isCurrent) this.#keptUpAtMs = nowMs;
  }

  /** Sends what is due: a batch, the number of a new round, or a heartbeat. */
  update(round: number): void {
    const { nowMs, config } = this.#context;
    const { atMs, waitMs } = this.#batch;
    const isReady = waitMs === 0 || (nowMs >= atMs + waitMs && this.heardAtMs > atMs);
    if (this.stamp !== null && !this.isCurrent && isReady) this.#sendBatch(round, this.stamp);
    else if (
      (this.isCurrent && round > this.#sent.round) ||
      nowMs - this.#sent.atMs >= config.heartbeatMs
    )
      this.#ledger.send(this.name, { kind: "append", round, steps: [] });
    else return;
    this.#sent = { round, atMs: nowMs };
  }

  #sendBatch(round: number, base: Stamp): void {
    const ledger = this.#ledger;
    const steps = this.#copy === null ? ledger.stepsFrom(base) : null;
    if (steps !== null)
      return ledger.send(this.name, {
        kind: "append",
        round,
        steps: this.#take(steps, 0, stepBytes),
      });
    this.#copy ??= { stamp: ledger.stamp, rows: ledger.state.rows(), at: 0 };
    const { stamp, rows, at } = this.#copy;
    const part = this.#take(rows, at, changeBytes);
    ledger.send(this.name, { kind: "part", round, stamp, at, total: rows.length, rows: part });
  }

  /** Takes a batch of the items, and sets the time at which it is given up for lost. */
  #take<T>(items: readonly T[], from: number, size: (item: T) => number): T[] {
    const { nowMs, config } = this.#context;
    let [to, bytes] = [from, 0];
    while (to < items.length && bytes < config.batchBytes) bytes += size(items[to++] as T);
    const firstMs = config.heartbeatMs + bytes / slowBytesPerMs;
    this.#batch = { atMs: nowMs, waitMs: Math.min(this.#batch.waitMs + firstMs, 8 * firstMs) };
    return items.slice(from, to);
  }
}
