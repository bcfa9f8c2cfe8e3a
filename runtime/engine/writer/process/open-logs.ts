/** The writer's copy of each open transaction's log (its statements so far) and locks. The main thread has the originals. */
import type { Locking } from "../../service/locks/lock-holders.ts";
import { LockTable } from "../../../../core/locks/lock-table.ts";
import type { LoggedStatement } from "../../service/node-service.ts";

export class OpenLog {
  readonly statements: LoggedStatement[] = [];
  lockCount = 0;
  /** The number of the last request that listed it. */
  listedAt = 0;
  readonly #id: number;
  readonly #table: LockTable<number>;
  /** The locks, by the position of the statement that took them. */
  readonly #locks: (readonly string[] | undefined)[] = [];

  constructor(id: number, table: LockTable<number>) {
    this.#id = id;
    this.#table = table;
  }

  /** For how many statements the locks are known. */
  get length(): number {
    return this.#locks.length;
  }

  blockers(lock: string): number[] {
    return this.#table.blockers(lock, this.#id);
  }

  take(position: number, locks: readonly string[]): void {
    if (position < this.length) return;
    this.#locks[position] = locks;
    this.lockCount += locks.length;
    for (const lock of locks) this.#table.take(lock, this.#id);
  }

  releaseFrom(position: number): void {
    for (const locks of this.#locks.splice(position)) {
      this.lockCount -= locks?.length ?? 0;
      for (const lock of locks ?? []) this.#table.release(lock, this.#id);
    }
  }
}

export class OpenLogs {
  readonly #table = new LockTable<number>();
  readonly #logs = new Map<number, OpenLog>();
  #request = 0;
  #isComplete = false;
  /** Requests that were queued before this copy began may not list the locks that were granted last. */
  #isRestored = false;

  /**
   * Brings the copy up to date with a request.
   * @param tail the request's log, from `locking.from` on
   * @returns the request's own log; null if something is missing, as after a restart
   */
  follow(locking: Locking, tail: readonly LoggedStatement[]): OpenLog | null {
    const { id, from, request, holders } = locking;
    // A request that was overtaken, or runs a second time, has an outdated list.
    if (request > this.#request) {
      this.#request = request;
      this.#keepOnly(holders);
    }
    const own = this.#logs.get(id) ?? new OpenLog(id, this.#table);
    if (!this.#isComplete || own.statements.length < from) return null;
    own.statements.length = from;
    for (const statement of tail) own.statements.push(statement);
    own.releaseFrom(own.statements.findLastIndex(({ locks }) => locks !== undefined) + 1);
    this.#logs.set(id, own);
    return own;
  }

  #keepOnly(holders: Locking["holders"]): void {
    this.#isRestored ||= holders.some(({ locks }) => locks !== null);
    this.#isComplete = this.#isRestored;
    for (const { id, length, isRunning, locks, foreign } of holders) {
      const log = this.#logs.get(id) ?? new OpenLog(id, this.#table);
      this.#logs.set(id, log);
      log.listedAt = this.#request;
      locks?.forEach((taken, position) => log.take(position, taken));
      if (foreign !== undefined) log.take(0, foreign);
      if (!isRunning) log.releaseFrom(length);
      this.#isComplete &&= log.length >= length;
    }
    for (const [id, log] of this.#logs) {
      if (log.listedAt === this.#request) continue;
      log.releaseFrom(0);
      this.#logs.delete(id);
    }
  }
}
