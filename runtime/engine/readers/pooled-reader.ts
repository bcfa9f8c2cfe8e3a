/** One reader process as its parent sees it: the commands in flight, in order, and the process's state. */
import { assert } from "../../../core/base/assert.ts";
import type { ReaderAnswer, ReaderCommand } from "./messages.ts";
import type { PendingQuery } from "./pending-query.ts";
import type { ReaderHost, ReaderProcess } from "./reader-host.ts";
import type { Overlay } from "./overlay.ts";

export interface ReaderOwner {
  /** The reader can take more work. */
  free(reader: PooledReader): void;
  /** The reader has exited; `pending` are the queries that were open in it. */
  ended(reader: PooledReader, pending: readonly PendingQuery[], why: string | null): void;
}

/**
 * One attempt at a query, with its own id. A query that is taken away and later comes back is a new run, and late
 * answers to the old run are ignored.
 */
interface Run {
  readonly id: number;
  readonly query: PendingQuery;
  /** Whether the first batch has arrived. Until then the query can be moved to another reader. */
  begun: boolean;
  /** Whether its answer is no longer wanted. */
  dropped: boolean;
}

/** A reader may spend this much CPU time on a cancelled query. */
const uselessWorkMs = 100;
/** The wall time that it may spend on a cancelled query, for a reader that waits for the disk or whose CPU time is unknown. */
const uselessWaitMs = 2000;

export class PooledReader {
  readonly #host: ReaderHost;
  readonly #process: ReaderProcess;
  readonly #owner: ReaderOwner;
  /** The runs whose answers are still wanted. */
  readonly #runs = new Map<PendingQuery, Run>();
  #lastRun = 0;
  /** Unanswered commands, in order. The process is working on the first. */
  readonly #inFlight: Run[] = [];
  #opening = true;
  #killed = false;
  /** The cancelled run that the reader was last seen working on, and since when. */
  #seen: { readonly run: Run; readonly atMs: number; readonly workedMs: number | null } | null =
    null;
  #failure: string | null = null;
  /** The overlay (rows shown in place of stored ones) that was last sent to the process. */
  #overlay: Overlay | null = null;
  /** Whether its priority was lowered for a long query. That cannot be undone. */
  isLowered = false;
  idleSinceMs: number;
  /** When the reader started its current command. */
  headSinceMs = 0;
  /** Its CPU time then; null if that is unknown, or not measured. */
  #workedBeforeMs: number | null = null;
  readonly #measuresWork: boolean;

  /** @param measuresWork whether `headWorkedMs` is wanted, which costs a few system calls for each command. */
  constructor(path: string, host: ReaderHost, owner: ReaderOwner, measuresWork = false) {
    this.#measuresWork = measuresWork;
    this.#host = host;
    this.#owner = owner;
    this.idleSinceMs = host.nowMs();
    this.#process = host.start({
      answer: (answer) => this.#onMessage(answer),
      ended: () => this.#ended(),
    });
    this.#process.send({ type: "open", path });
  }

  get pid(): number {
    return this.#process.pid;
  }

  /** The query that the reader is working on; null if there is none or it was cancelled. */
  get at(): PendingQuery | null {
    const head = this.#inFlight[0];
    return head === undefined || head.dropped ? null : head.query;
  }

  /** The CPU time that the reader has spent on its current command; null if unknown. */
  headWorkedMs(): number | null {
    if (this.#workedBeforeMs === null) return null;
    const workedMs = this.#process.workedMs();
    return workedMs === null ? null : workedMs - this.#workedBeforeMs;
  }

  /** The number of commands in flight. */
  get depth(): number {
    return this.#inFlight.length;
  }

  /** The number of open queries. Most are waiting for their clients. */
  get open(): number {
    return this.#runs.size;
  }

  get opening(): boolean {
    return this.#opening;
  }

  /** Whether the reader has been killed, losing its current work. */
  get killed(): boolean {
    return this.#killed;
  }

  begin(query: PendingQuery, overlay: Overlay | null): void {
    if (overlay !== this.#overlay) this.#process.send({ type: "overlay", overlay });
    this.#overlay = overlay;
    const run: Run = { id: ++this.#lastRun, query, begun: false, dropped: false };
    query.reader = this;
    this.#runs.set(query, run);
    this.#ask(run, query.command(run.id));
  }

  more(query: PendingQuery): void {
    const run = this.#runs.get(query);
    assert(run !== undefined, "more rows are requested only for an open query");
    this.#ask(run, { type: "more", id: run.id });
  }

  /** Cancels a query. Its commands that have not started are answered with `skipped`. */
  drop(query: PendingQuery): void {
    const run = this.#runs.get(query);
    if (run === undefined) return;
    this.#runs.delete(query);
    run.dropped = true;
    this.#process.send({ type: "cancel", id: run.id });
    if (this.#runs.size === 0) this.idleSinceMs = this.#host.nowMs();
  }

  /** Whether the reader has nothing to do. */
  get idle(): boolean {
    if (this.#killed) return false;
    return this.#runs.size === 0 && this.#inFlight.length === 0 && !this.#opening;
  }

  /** Whether the reader is working on a cancelled query. */
  get useless(): boolean {
    return !this.#killed && this.#inFlight[0]?.dropped === true;
  }

  /**
   * Whether the reader is stuck inside SQLite on a cancelled query, judged across successive calls. A process that is
   * only waiting for a CPU will skip the query by itself, though under load that takes long.
   */
  isStuck(): boolean {
    const head = this.#inFlight[0];
    if (!this.useless || head === undefined) return false;
    const [nowMs, workedMs] = [this.#host.nowMs(), this.#process.workedMs()];
    if (this.#seen?.run !== head) {
      this.#seen = { run: head, atMs: nowMs, workedMs };
      return false;
    }
    const { atMs, workedMs: before } = this.#seen;
    if (nowMs - atMs >= uselessWaitMs) return true;
    return workedMs !== null && before !== null && workedMs - before >= uselessWorkMs;
  }

  /** Whether any query that has not started is queued behind another. */
  get hasWaiting(): boolean {
    return this.#inFlight.some((run, i) => i > 0 && waits(run));
  }

  /** Removes and returns the queries queued behind a slow one, to be run elsewhere. */
  takeWaiting(): PendingQuery[] {
    const waiting = this.#inFlight
      .slice(1)
      .filter(waits)
      .map(({ query }) => query);
    for (const query of waiting) this.drop(query);
    return waiting;
  }

  kill(): void {
    this.#killed = true;
    this.#process.kill();
  }

  #ask(run: Run, command: ReaderCommand): void {
    this.#inFlight.push(run);
    if (this.#inFlight.length === 1) this.#beginHead();
    this.#process.send(command);
  }

  #beginHead(): void {
    this.headSinceMs = this.#host.nowMs();
    const isMeasured = this.#measuresWork && this.#inFlight.length > 0;
    this.#workedBeforeMs = isMeasured ? this.#process.workedMs() : null;
  }

  #onMessage(answer: ReaderAnswer): void {
    if (answer.type === "opened") {
      this.#opening = false;
      this.#beginHead();
      this.#owner.free(this);
      return;
    }
    if (answer.id === 0) {
      this.#failure = answer.type === "error" ? answer.error.message : null;
      this.kill();
      return;
    }
    const run = this.#inFlight.shift();
    assert(run?.id === answer.id, "a reader answers in the order in which it was asked");
    this.#beginHead();
    if (!run.dropped) {
      assert(answer.type !== "skipped", "only cancelled commands are skipped");
      run.begun = true;
      if (answer.type === "error" || answer.sent === null) this.#runs.delete(run.query);
      run.query.answered(answer);
    }
    this.#settle();
  }

  #settle(): void {
    if (this.#runs.size === 0) this.idleSinceMs = this.#host.nowMs();
    this.#owner.free(this);
  }

  #ended(): void {
    const pending = [...this.#runs.keys()];
    const head = this.#inFlight[0];
    if (!this.#killed && head !== undefined) head.query.crashes++;
    this.#runs.clear();
    this.#inFlight.length = 0;
    this.#owner.ended(this, pending, this.#failure);
  }
}

function waits({ begun, dropped }: Run): boolean {
  return !dropped && !begun;
}
