/**
 * Takes the locks that a transaction holds across the cluster: the rows of FOR UPDATE and its relatives, and, while it commits at
 * SERIALIZABLE, its tables. Only running a statement shows which rows it locks. The statement therefore runs first, and the other
 * members are then asked for those locks. If their writes have arrived meanwhile, it is undone and run again. Its client sees only
 * the last run.
 */
import { tableOf } from "../../../../core/locks/lock-table.ts";
import { maxLocksAtOnce } from "../../../../core/locks/port.ts";
import { machineMs } from "../../../base/process/clock.ts";
import { ServiceError } from "../node-service.ts";
import { conflict, TransactionError } from "../transaction-error.ts";
import type { ClusterLocks, Grant, Refusal } from "./cluster-locks.ts";
import { limitedWait } from "./limited-wait.ts";
import type { LockOwner } from "./lock-owner.ts";

/** Table names are in lower case, so locks with this prefix cannot collide with those of LOCK TABLE. */
const serializablePrefix = "SERIALIZABLE ";
const statementTimeout = "canceling statement due to statement timeout";

/** Statements that can be run and undone before their client sees a result. */
export interface Rehearsal<Result> {
  /** Runs the statements. `taken` lists the locks that other nodes hold. Returns null if a statement must wait for one of them. */
  run(taken: readonly string[]): Promise<Result | null>;
  /** The locks that the last run has taken on this node. */
  locks(): readonly string[];
  /** @param isForLong false if the next run follows at once, and will probably want the same locks */
  undo(isForLong: boolean): void;
}

/** How long one call may wait. */
export interface WaitLimits {
  /** The end of its `statement_timeout` and of its `lock_timeout`, as `machineMs` times. */
  readonly untilMs: number;
  readonly lockUntilMs: number;
  /** Called before each wait. */
  signal(): AbortSignal;
}

export class TransactionLocks {
  readonly #cluster: ClusterLocks;
  readonly #owner: LockOwner;
  readonly #grants = new Map<Grant, readonly string[]>();
  #lostTo: string | null = null;

  constructor(cluster: ClusterLocks, owner: LockOwner) {
    this.#cluster = cluster;
    this.#owner = owner;
  }

  /** @throws TransactionError if another node has turned out to hold one of the locks too */
  check(): void {
    if (this.#lostTo === null) return;
    const { message, hint } = conflict("update");
    const why = `a session on node ${this.#lostTo} took the same lock while the two nodes were apart`;
    throw new TransactionError("conflict", `${message}: ${why}`, hint);
  }

  /** Whether a commit must `confirm`. The session's advisory locks count too. */
  get hasSessionGrants(): boolean {
    return this.#cluster.hasGrants(this.#owner);
  }

  /** Call just before a commit. @throws ServiceError if the session has lost a lock */
  async confirm(timeoutMs: number | null, signal: AbortSignal | undefined): Promise<void> {
    const expired = () => new ServiceError("timeout", statementTimeout);
    const confirmed = this.#cluster.confirm(this.#owner);
    if (await limitedWait(confirmed, timeoutMs ?? Infinity, signal, expired)) return;
    this.check();
    throw conflict("update");
  }

  /** Reruns the statements until the members have granted every row lock that they take in these tables. @throws ServiceError */
  async lockRows<Result>(
    tables: readonly string[],
    rehearsal: Rehearsal<Result>,
    limits: WaitLimits,
  ): Promise<Result> {
    const taken = new Set<string>();
    for (let refused: readonly string[] = []; ; ) {
      const { generation } = this.#cluster;
      const result = await rehearsal.run([...taken]);
      if (result !== null) {
        const needed = rehearsal.locks().filter((lock) => tables.includes(tableOf(lock)));
        const { size } = this.#grants;
        const refusal = await this.#take(needed, false, limits);
        const isCurrent = this.#grants.size === size || this.#cluster.generation === generation;
        if (refusal === null && isCurrent) return result;
        const mustWait = refusal?.taken.length === 0;
        rehearsal.undo(mustWait);
        if (refusal === null) continue;
        // The next run skips these, fails for NOWAIT, or shows that it must wait.
        for (const lock of refusal.taken) taken.add(lock);
        refused = needed;
        if (!mustWait) continue;
      }
      await this.#take(refused, true, limits);
      taken.clear();
    }
  }

  /**
   * Orders a commit among those of other nodes that use the same tables. Its last run then sees their writes, and
   * fails if they change a result. @throws ServiceError
   */
  async lockTables(
    read: readonly string[],
    written: readonly string[],
    limits: WaitLimits,
  ): Promise<void> {
    const locks = [...new Set([...read, ...written])].map(
      (table) => (written.includes(table) ? "x" : "s") + serializablePrefix + table,
    );
    await this.#take(locks, true, limits).catch((error: unknown) => {
      // The client has taken no such lock, and is prepared only for conflicts.
      const isDeadlock = error instanceof TransactionError && error.reason === "deadlock";
      throw isDeadlock ? conflict("update") : error;
    });
  }

  /** Releases what the transaction no longer holds on this node. */
  keepOnly(held: () => Iterable<string>): void {
    if (this.#grants.size === 0) return;
    const needed = new Set(held());
    for (const [grant, locks] of this.#grants) {
      const ofRows = locks.filter((lock) => !comesWithRows(lock));
      if ((ofRows.length > 0 ? ofRows : locks).some((lock) => needed.has(lock))) continue;
      this.#grants.delete(grant);
      grant.release();
    }
  }

  /** Asks the members for the locks that the transaction lacks. @returns null if it has them all */
  async #take(
    locks: readonly string[],
    waits: boolean,
    limits: WaitLimits,
  ): Promise<Refusal | null> {
    const held = new Set(this.#grants.values().flatMap((granted) => granted));
    const missing = [...new Set(locks).difference(held)];
    // Each request includes the table-level locks, since any grant may be released before the others.
    const ofTables = [...new Set(locks.filter(comesWithRows))];
    const room = maxLocksAtOnce - ofTables.length;
    for (let from = 0; from < missing.length; from += room) {
      const part = [...new Set([...ofTables, ...missing.slice(from, from + room)])];
      const answer = await this.#ask(part, waits, limits);
      if (answer.type === "refused") return answer;
      this.#grants.set(answer, part);
    }
    return null;
  }

  async #ask(locks: string[], waits: boolean, limits: WaitLimits): Promise<Grant | Refusal> {
    const untilMs = Math.min(limits.untilMs, waits ? limits.lockUntilMs : Infinity);
    try {
      return await this.#cluster.take({
        owner: this.#owner,
        locks,
        waits,
        timeoutMs: untilMs - machineMs(),
        signal: limits.signal(),
        lost: (member) => (this.#lostTo = member),
      });
    } catch (error) {
      const isTimeout = error instanceof TransactionError && error.reason === "locked";
      if (!isTimeout || untilMs < limits.untilMs) throw error;
      const { hint } = error;
      throw new ServiceError("timeout", statementTimeout, { hint });
    }
  }
}

/**
 * Whether this is the weak table-level lock (an intention lock) that accompanies each row lock: its mode is "k", and it has no
 * key.
 */
function comesWithRows(lock: string): boolean {
  return lock.startsWith("k") && !lock.includes("\0");
}
