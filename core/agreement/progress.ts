/** The Raft leader's record of one follower, to which it sends log entries or a snapshot. One batch is in flight at a time. */
import { type VoterStorage, logEntryBytes } from "./storage.ts";
import type { Context, VoterBody } from "./messages.ts";
import {
  type Change,
  changeBytes,
  comparePositions,
  type Position,
  type VoterName,
} from "./state.ts";

export type Ack = VoterBody & { kind: "ack" };

/** A batch is sent again if it has not arrived at this rate, so that repeats do not fill a slow link. */
const slowBytesPerMs = 250;

export class Progress {
  readonly #context: Context;
  readonly #storage: VoterStorage;
  readonly name: VoterName;
  /** The last round (batch of commands) that the follower has seen, and the position on its disk, which is null until it answers. */
  round = 0;
  position: Position | null = null;
  heardAtMs: number;
  /** When the follower last had the leader's state, or came closer to it by entries. */
  #keptUpAtMs = -Infinity;
  #sent = { round: 0, atMs: -Infinity };
  #batch = { atMs: -Infinity, waitMs: 0 };
  #snapshot: { readonly position: Position; readonly rows: readonly Change[]; at: number } | null =
    null;

  constructor(context: Context, storage: VoterStorage, name: VoterName) {
    this.#context = context;
    this.#storage = storage;
    this.name = name;
    this.heardAtMs = context.nowMs;
  }

  get isHealthy(): boolean {
    return this.#context.nowMs - this.#keptUpAtMs < 2 * this.#context.config.electionMs;
  }

  get isCurrent(): boolean {
    return this.position !== null && comparePositions(this.position, this.#storage.position) === 0;
  }

  acknowledged({ round, position, received }: Ack): void {
    const { nowMs } = this.#context;
    this.heardAtMs = nowMs;
    const order = this.position === null ? 1 : comparePositions(position, this.position);
    // The follower's file may have been set back. That is forbidden, but the sooner it is refilled, the less harm is done.
    const hasFallen = order < 0 && round > this.round;
    this.round = Math.max(this.round, round);
    if (order > 0 || hasFallen) {
      if (position.term === this.#storage.hardState.term) this.#keptUpAtMs = nowMs;
      this.position = position;
      this.#snapshot = null;
      this.#batch.waitMs = 0;
    } else if (this.#snapshot !== null) {
      if (received > this.#snapshot.at && received < this.#snapshot.rows.length)
        this.#batch.waitMs = 0;
      // The count of received rows falls if the follower has restarted.
      this.#snapshot.at = Math.min(received, this.#snapshot.rows.length);
    }
    if (this.isCurrent) this.#keptUpAtMs = nowMs;
  }

  /** Sends what is due: a batch, the number of a new round, or a heartbeat. */
  update(round: number): void {
    const { nowMs, config } = this.#context;
    const { atMs, waitMs } = this.#batch;
    const isReady = waitMs === 0 || (nowMs >= atMs + waitMs && this.heardAtMs > atMs);
    if (this.position !== null && !this.isCurrent && isReady) this.#sendBatch(round, this.position);
    else if (
      (this.isCurrent && round > this.#sent.round) ||
      nowMs - this.#sent.atMs >= config.heartbeatMs
    )
      this.#storage.send(this.name, { kind: "append", round, entries: [] });
    else return;
    this.#sent = { round, atMs: nowMs };
  }

  #sendBatch(round: number, base: Position): void {
    const storage = this.#storage;
    const entries = this.#snapshot === null ? storage.entriesFrom(base) : null;
    if (entries !== null)
      return storage.send(this.name, {
        kind: "append",
        round,
        entries: this.#take(entries, 0, logEntryBytes),
      });
    this.#snapshot ??= { position: storage.position, rows: storage.state.rows(), at: 0 };
    const { position, rows, at } = this.#snapshot;
    const chunk = this.#take(rows, at, changeBytes);
    storage.send(this.name, {
      kind: "snapshot",
      round,
      position,
      at,
      total: rows.length,
      rows: chunk,
    });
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
