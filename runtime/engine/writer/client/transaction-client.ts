/**
 * The main thread's side of the writer process: sends it client transactions in groups, on a separate connection, and
 * receives their results. SQLite cannot be interrupted when a transaction exceeds its timeout, so `store-client.ts`
 * then kills and restarts the process. Each transaction in flight is either found committed or run again. None takes
 * effect twice.
 */
import { assert } from "../../../../core/base/assert.ts";
import { machineMs } from "../../../base/process/clock.ts";
import { FramePipe } from "../../../base/process/frame-pipe.ts";
import { type SocketKey, PrivateSocket } from "../../../base/process/private-socket.ts";
import { afterBatch, isInBatch } from "../../../base/process/time-slice.ts";
import { ChangeListeners } from "../change-listeners.ts";
import type { CommittedGroup, TransactAnswer, TransactCommand } from "../messages.ts";
import { readProgress } from "../progress.ts";
import { recover, type Refusal, refusals } from "../recovery.ts";
import { type KeptRehearsal, yieldsAtMs } from "../precedence.ts";
import type { TransactRequest, TransactResult } from "../../service/node-service.ts";
import { sizeOfStatements } from "../../service/query-rules.ts";
import {
  failedResult,
  type PlainResult,
  type PlainStatement,
  resultOf,
} from "../../service/result.ts";
import { classOfCode } from "../../../base/sqlite/error-class.ts";
import type { StoreEnd } from "./store-client.ts";
import {
  earliestOf,
  keptBy,
  type Group,
  TransactionQueue,
  type Waiting,
} from "./transaction-queue.ts";
import { FenceClient } from "./fence-client.ts";

export interface TransactionClientOptions {
  /** The file in which the writer process records what it is running. */
  readonly progressPath: string;
  /** Called before transactions are answered. */
  answering(): void;
  /** Called when the writer is given work. */
  asked?(): void;
  /** Called when another program's lock has kept a transaction out, which is then tried again. */
  locked?(why: string): void;
  /** Asks for the writer process to be killed and restarted. */
  restart(why: string): void;
  /** Called on a fatal failure of the store. */
  ended(end: StoreEnd): void;
}

/** A transaction that has run for less than this is not blamed for a memory shortage. */
const longMs = 50;
/**
 * Once this many transactions wait, they are sent before the group in flight is answered, so that the store need not wait for this
 * thread. With fewer, more are gathered first, since sharing a commit makes each cheaper.
 */
const worthSendingAhead = 8;

export class TransactionClient {
  readonly #options: TransactionClientOptions;
  readonly #queue = new TransactionQueue(Date.now() * 1000);
  readonly #socket: PrivateSocket;
  #pipe: FramePipe<TransactAnswer> | null = null;
  /** Whether the current writer process has sent its `hello`. */
  #ready = false;
  /** The groups in flight, at most two, in the order in which the store answers. */
  #inFlight: Group[] = [];
  /** When the store last answered, or was given work while it had none. */
  #movedMs = machineMs();
  #killed = false;
  /** The rehearsal (uncommitted run of an open transaction) that the writer keeps open, as far as this thread knows. */
  #kept: (KeptRehearsal & { readonly id: number }) | null = null;
  #keptTimer: NodeJS.Timeout | undefined;
  #closing = false;
  #idle: (() => void) | null = null;
  /** The listeners for the rows that commits and merges change, called in commit order. */
  readonly listeners = new ChangeListeners((order) => {
    if (this.#ready) this.#pipe?.send({ type: "listen", order } satisfies TransactCommand);
  });
  readonly fence = new FenceClient((command) => {
    this.#ask();
    if (this.#ready) this.#pipe?.send(command);
  });
  #timer: NodeJS.Timeout | null = null;
  #timerMs = Infinity;

  constructor(options: TransactionClientOptions) {
    this.#options = options;
    this.#socket = new PrivateSocket(
      (socket) => {
        const pipe = new FramePipe<TransactAnswer>(
          socket,
          (answer) => {
            // Ignore late answers from a dead process: its transactions were found in the database, or are run again.
            if (this.#pipe === pipe) this.#answer(answer);
          },
          () => this.#gone(pipe),
        );
        this.#pipe = pipe;
        // The end of the last process may not have been seen yet. A group sent before `hello` would be recovered too.
        this.#ready = false;
      },
      (error) =>
        options.ended({
          why: `could not create the socket for the writer process: ${error.message}`,
          code: "bug",
        }),
    );
  }

  /** The socket path and secret that the writer process needs to connect. */
  get key(): SocketKey {
    return this.#socket.key;
  }

  get waiting(): number {
    return this.#queue.size;
  }

  /** Whether a transaction is in flight or queued. */
  get isAsked(): boolean {
    return this.#inFlight.length + this.#queue.size > 0;
  }

  /** How long transactions or a fence command have gone unanswered. It is 0 during a restart, which the network thread times. */
  get silentMs(): number {
    const isWaiting = this.#ready && (this.isAsked || this.fence.isAwaited);
    return isWaiting ? machineMs() - this.#movedMs : 0;
  }

  /** How long the oldest unanswered transaction has waited, however many others were answered meanwhile. */
  get waitedMs(): number {
    const oldest = this.#inFlight[0]?.members[0] ?? this.#queue.first;
    return Math.max(this.silentMs, oldest && this.#ready ? machineMs() - oldest.queuedMs : 0);
  }

  /** The clients' work that the writer has begun, or null. A "kept migration" is open and waits for its next statement. */
  get activity(): "transaction" | "migration" | "kept migration" | null {
    if (!this.#ready) return null;
    const at = readProgress(this.#options.progressPath);
    if (at.job) return null;
    if (this.#inFlight[0]?.members[0]?.transaction.replay?.migration) return "migration";
    if (this.#membersOf(at.group).length > 0) return "transaction";
    const kept = this.#kept;
    return kept?.isMigration && machineMs() < yieldsAtMs(kept, Infinity) ? "kept migration" : null;
  }

  get hasMigration(): boolean {
    const { activity } = this;
    return activity === "migration" || activity === "kept migration";
  }

  /** Has the writer process killed and restarted. No transaction in flight is blamed. */
  replaceWriter(why: string): void {
    this.#killed = true;
    this.#options.restart(why);
  }

  /** Call before work is added. */
  #ask(): void {
    if (!this.isAsked && !this.fence.isAwaited) this.#movedMs = machineMs();
    this.#options.asked?.();
  }

  /** Queues a transaction and resolves with its result. Those queued together become the "members" of a group with one commit. */
  transact(request: TransactRequest): Promise<TransactResult> {
    const { timeoutMs, idempotencyKey: key, schemaVersion, mustChange, limit } = request;
    const { withdrawal = null, replay, writesMirror, startByMs, token } = request;
    const statements = request.statements.map(
      ({ sql, parameters, asSent }): PlainStatement =>
        asSent === undefined ? [sql, parameters] : [sql, parameters, asSent],
    );
    const queuedMs = machineMs();
    const deadlineMs = timeoutMs === null ? null : queuedMs + timeoutMs;
    this.#ask();
    return new Promise((resolve) => {
      const waiting: Waiting = {
        transaction: {
          statements,
          deadlineMs,
          startByMs,
          key,
          schemaVersion,
          mustChange,
          limit,
          token,
          replay,
          writesMirror,
        },
        bytes: sizeOfStatements(request.statements) + (replay ? sizeOfStatements(replay.log) : 0),
        queuedMs,
        withdrawal,
        done: (result) => resolve(resultOf(result)),
        crashes: 0,
        answered: false,
      };
      if (withdrawal !== null) withdrawal.withdrawn = () => this.#withdraw(waiting);
      if (this.#closing) this.#refuse(waiting, refusals.shuttingDown);
      else if (isWithdrawn(waiting)) this.#refuse(waiting, refusals.withdrawn);
      else if (!this.#queue.add(waiting)) this.#refuse(waiting, refusals.overloaded);
      else {
        this.#armTimer(deadlineMs ?? Infinity);
        // Otherwise the first write of a batch of sessions would commit alone, while the others wait.
        if (isInBatch() && this.#queue.size < worthSendingAhead) afterBatch(() => this.#pump());
        else this.#pump();
      }
    });
  }

  /**
   * Aborts the running transaction because it uses too much memory.
   * @returns false if none is running, or it has only just started
   */
  endTooLarge(): boolean {
    const at = readProgress(this.#options.progressPath);
    const member = this.#membersOf(at.group)[at.member];
    if (!this.#ready || at.job || member === undefined || machineMs() - at.sinceMs < longMs) {
      return false;
    }
    member.isTooLarge = true;
    this.#options.restart("a transaction uses too much memory");
    return true;
  }

  /** Refuses new transactions. Resolves when all are answered, or after `graceMs`. */
  async drain(graceMs: number): Promise<void> {
    this.#closing = true;
    if (!this.isAsked) return;
    let timer: NodeJS.Timeout | null = null;
    await new Promise<void>((resolve) => {
      this.#idle = resolve;
      timer = setTimeout(resolve, graceMs);
    });
    if (timer !== null) clearTimeout(timer);
  }

  /** Refuses all unanswered transactions. */
  close(why: Refusal = refusals.shuttingDown): void {
    this.#closing = true;
    this.#ready = false;
    this.#socket.close();
    const lost = this.#inFlight.splice(0).flatMap(({ members }) => members);
    for (const waiting of [...lost, ...this.#queue.takeAll()]) this.#refuse(waiting, why);
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#idle?.();
  }

  // Groups in flight

  #membersOf(group: number): readonly Waiting[] {
    return this.#inFlight.find((one) => one.group === group)?.members ?? [];
  }

  #maySend(): boolean {
    const first = this.#inFlight[0];
    if (first === undefined) return true;
    // After a crash each transaction runs alone, so that another crash is attributed to the right one.
    const isSuspect = first.members[0]?.crashes !== 0;
    if (keptBy(first.members[0] as Waiting) !== null) return false;
    return this.#inFlight.length === 1 && !isSuspect && this.#queue.size >= worthSendingAhead;
  }

  /** Whether the queue waits for the next request of the kept rehearsal. */
  #waitsForKept(): boolean {
    const { first } = this.#queue;
    if (this.#kept === null || first === undefined) return false;
    clearTimeout(this.#keptTimer);
    const waitMs = yieldsAtMs(this.#kept, (first.deferredMs ??= machineMs())) - machineMs();
    if (waitMs <= 0 || this.#queue.prefer(this.#kept.id)) this.#kept = null;
    else this.#keptTimer = setTimeout(() => this.#pump(), waitMs);
    return this.#kept !== null;
  }

  #pump(): void {
    if (!this.#ready || !this.#maySend() || this.#waitsForKept()) return;
    const next = this.#queue.next();
    if (next === null) {
      this.#idle?.();
      return;
    }
    assert(!next.members.some(({ answered }) => answered), "an answered transaction is never sent");
    this.#inFlight.push(next);
    const members = next.members.map(({ transaction }) => transaction);
    this.#pipe?.send({ type: "group", group: next.group, members } satisfies TransactCommand);
  }

  /** A transaction that was already sent is cancelled only if the store has not started it, unless the withdrawal interrupts. */
  #withdraw(waiting: Waiting): void {
    if (waiting.answered) return;
    if (this.#queue.take(waiting)) {
      this.#refuse(waiting, refusals.withdrawn);
      return;
    }
    for (const { group, members } of this.#inFlight) {
      const member = members.indexOf(waiting);
      if (member >= 0)
        this.#pipe?.send({ type: "withdraw", group, member } satisfies TransactCommand);
    }
    if (waiting.withdrawal?.interrupts !== true) return;
    const deadlineMs = machineMs();
    waiting.transaction = { ...waiting.transaction, deadlineMs };
    this.#armTimer(deadlineMs);
  }

  #answer(answer: TransactAnswer): void {
    if (answer.type !== "changed") this.#movedMs = machineMs();
    if (answer.type === "hello") {
      this.#onHello(answer.groups);
      return;
    }
    if (answer.type === "fenced") {
      this.fence.answered(answer.id, answer);
      return;
    }
    if (answer.type === "changed") {
      this.listeners.take(answer.changes, answer.versions, answer.commit);
      return;
    }
    const members = this.#inFlight.shift()?.members;
    if (members === undefined) return;
    this.#options.answering();
    if (answer.type === "group") {
      assert(answer.results.length === members.length, "groups are answered in order, and whole");
      const first = answer.results[0];
      const isRehearsed = first?.type === "failed" && first.replay?.end === "rehearsed";
      const kept = isRehearsed ? keptBy(members[0] as Waiting) : null;
      this.#kept = kept && { ...kept, answeredMs: this.#movedMs };
      this.#retry(
        members.filter((member, i) => {
          const result = answer.results[i] as PlainResult;
          if (this.#mayTryAgain(member, result)) return true;
          this.#reply(member, result);
          return false;
        }),
      );
    } else {
      const code = answer.code === "disk" ? "disk_full" : "store_failed";
      for (const member of members) this.#refuse(member, { code, message: answer.why });
      if (answer.code === "damaged" || answer.code === "bug") this.#options.ended(answer);
    }
    this.#pump();
  }

  /** Retries if another program held the file lock past SQLite's busy timeout: nothing was done then. */
  #mayTryAgain({ answered, transaction }: Waiting, result: PlainResult): boolean {
    if (result.type !== "failed" || classOfCode(result.error.sqlite) !== "locked") return false;
    this.#options.locked?.(result.error.message);
    return !answered && !this.#closing && machineMs() < (transaction.deadlineMs ?? Infinity);
  }

  /** Queues transactions again, except those that were withdrawn while they were in flight. */
  #retry(members: readonly Waiting[]): void {
    for (const member of members.filter(isWithdrawn)) this.#refuse(member, refusals.withdrawn);
    this.#queue.putBack(members.filter((member) => !isWithdrawn(member)));
  }

  #reply(member: Waiting, result: PlainResult): void {
    if (member.answered) return;
    member.answered = true;
    member.done(result);
  }

  #refuse(member: Waiting, error: Refusal): void {
    this.#reply(member, failedResult(0, error, 0));
  }

  // Process exit and restart

  #gone(pipe: FramePipe<TransactAnswer>): void {
    if (this.#pipe !== pipe) return;
    this.#pipe = null;
    this.#ready = false;
  }

  /** Recovers the groups that were in flight when a new process connects. @param committed the last groups in the database. */
  #onHello(committed: readonly CommittedGroup[]): void {
    assert(!this.#ready, "a writer process says hello before it is sent a group");
    const found = recover(this.#inFlight.splice(0), committed, this.#killed, machineMs());
    this.#killed = false;
    for (const { group } of committed) this.#queue.numberAfter(group);
    for (const [member, result] of found.replies) this.#reply(member, result);
    for (const [member, why] of found.refused) this.#refuse(member, why);
    this.#retry(found.again);
    this.#ready = true;
    this.#ask();
    this.listeners.renew();
    this.fence.renew();
    this.#pump();
    this.#armTimer(this.#earliestMs());
  }

  // Deadlines

  /** Keeps a single timer, set for the earliest deadline. */
  #armTimer(atMs: number): void {
    if (atMs >= this.#timerMs) return;
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timerMs = atMs;
    const delayMs = Math.min(Math.max(1, Math.ceil(atMs - machineMs())), 2 ** 31 - 1);
    // The event loop runs timers before I/O. Read first, so that an answer that has already arrived counts as in time.
    this.#timer = setTimeout(() => setImmediate(() => this.#onDeadline()), delayMs);
  }

  #earliestMs(): number {
    const earliest = this.#queue.earliestMs();
    // Groups in flight get no answer from a process that is dead or being killed for a timeout.
    if (this.#killed || !this.#ready) return earliest;
    return Math.min(earliest, ...this.#inFlight.map(({ members }) => earliestOf(members)));
  }

  #onDeadline(): void {
    this.#timer = null;
    this.#timerMs = Infinity;
    const nowMs = machineMs();
    for (const late of this.#queue.takeOverdue(nowMs)) this.#refuse(late, refusals.timedOut);
    if (!this.#killed && this.#ready && this.#expireInFlight(nowMs))
      this.replaceWriter("a transaction exceeded its timeout");
    this.#armTimer(this.#earliestMs());
  }

  /**
   * Refuses the overdue members (transactions) of the groups in flight that have not started: the store will skip them.
   * @returns whether an overdue member has started
   */
  #expireInFlight(nowMs: number): boolean {
    if (this.#inFlight.length === 0) return false;
    const at = readProgress(this.#options.progressPath);
    let begun = false;
    for (const { group, members } of this.#inFlight) {
      // The store is past this group, so its answer is on the way.
      if (group < at.group) continue;
      const last = group === at.group ? at.member : -1;
      members.forEach((member, i) => {
        if (member.answered || (member.transaction.deadlineMs ?? Infinity) > nowMs) return;
        if (i <= last) begun = true;
        else this.#refuse(member, refusals.timedOut);
      });
    }
    return begun;
  }
}

function isWithdrawn({ withdrawal }: Waiting): boolean {
  return withdrawal !== null && withdrawal.why !== null;
}
