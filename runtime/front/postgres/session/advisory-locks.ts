/** A PostgreSQL session's advisory locks. Each is acquired first against this node's other sessions, then against other nodes. */
import type { Value } from "../../../../core/crdt/value.ts";
import { machineMs } from "../../../base/process/clock.ts";
import type { LockTable } from "../../../../core/locks/lock-table.ts";
import type { ClusterLocks, Grant } from "../../../engine/service/locks/cluster-locks.ts";
import { LockOwner } from "../../../engine/service/locks/lock-owner.ts";
import { PgError } from "../errors.ts";
import type { AdvisoryCall } from "../sql/statement.ts";
import type { SessionMigrationLock } from "./session-migration-lock.ts";

const maxLocks = 10_000;
/** The lock that makes the migrations on one node run one at a time. No client can name it, since it has three keys. */
export const schemaLock = { name: "pg_advisory_xact_lock", key: [0, 0, 0] };
const schemaLockName = `x${schemaLock.key.join()}`;
/** Tables are locked under their lower-case names, so none is mistaken for an advisory key with this prefix. */
const keyPrefix = "ADVISORY ";

/** The session to which the locks belong. */
interface LockingSession {
  /** Undefined if its next locks hold only on this node. */
  cluster(): ClusterLocks | undefined;
  warn(message: string): void;
  /** PostgreSQL has no other way to take a lock from a session than to end it. */
  terminate(why: string): void;
}

export class AdvisoryLocks {
  /** The session's row locks have the same owner, so that a deadlock between the two kinds is found. */
  readonly owner = new LockOwner();
  readonly migrationLock: SessionMigrationLock;
  readonly #table: LockTable<LockOwner>;
  readonly #session: LockingSession;
  /** How often each session-level lock was taken. A lock's name is "x" (exclusive) or "s" (shared), followed by its key. */
  readonly #ofSession = new Map<string, number>();
  /** The transaction-level locks, in the order in which they were taken. */
  readonly #ofTransaction = new Set<string>();
  /** The cluster's grant for each lock, of either level, that also holds on other nodes. */
  readonly #grants = new Map<string, Grant>();
  /** Whether `suspend` has lent the schema lock to other sessions. It stays listed in `#ofTransaction` until `resume`. */
  #isSuspended = false;

  constructor(
    table: LockTable<LockOwner>,
    migrationLock: SessionMigrationLock,
    session: LockingSession,
  ) {
    this.migrationLock = migrationLock;
    this.#table = table;
    this.#session = session;
  }

  /** Whether the client holds an exclusive lock. */
  get holdsExclusive(): boolean {
    return [...this.#ofSession.keys(), ...this.#ofTransaction].some(
      (lock) => lock.startsWith("x") && lock !== schemaLockName,
    );
  }

  /** How many transaction-level locks are held. A savepoint records this, so that `releaseFrom` can release the later ones. */
  get position(): number {
    return this.#ofTransaction.size;
  }

  /** Runs a function such as `pg_advisory_lock`, and returns its result ("" for void). @throws PgError, TransactionError */
  async call(
    { name, key }: AdvisoryCall,
    timeoutMs: number | null,
    signal: AbortSignal,
  ): Promise<Value> {
    if (name.endsWith("_all")) {
      this.unlockAll();
      return "";
    }
    if (key.includes(null)) return null;
    const lock = (name.endsWith("_shared") ? "s" : "x") + key.join();
    if (name.includes("unlock")) return Number(this.#unlock(lock));
    const tries = name.includes("try");
    const untilMs = machineMs() + (timeoutMs ?? Infinity);
    for (;;) {
      const blockers = this.#table.blockers(lock, this.owner);
      if (blockers.length === 0) break;
      if (tries) return 0;
      await this.owner.waitFor(blockers, untilMs - machineMs(), signal);
    }
    const isNew = !this.#holds(lock);
    if (isNew && this.#ofSession.size + this.#ofTransaction.size >= maxLocks)
      throw new PgError("54000", `too many advisory locks: the limit is ${maxLocks}`);
    // The node's other sessions are kept out while the members are asked.
    this.#table.take(lock, this.owner);
    try {
      const leftMs = tries ? Infinity : untilMs - machineMs();
      if (isNew && !(await this.#askMembers(lock, !tries, leftMs, signal))) return 0;
      this.#take(lock, name.includes("xact"));
      return tries ? 1 : "";
    } finally {
      this.#table.release(lock, this.owner);
      if (!this.#holds(lock)) this.owner.released();
    }
  }

  /** Frees the schema lock for other sessions while this one has lost its migration lock. */
  suspend(): void {
    if (!this.#ofTransaction.has(schemaLockName)) return;
    this.#isSuspended = true;
    this.#table.release(schemaLockName, this.owner);
    this.owner.released();
  }

  /** @throws TransactionError */
  async resume(timeoutMs: number, signal: AbortSignal): Promise<void> {
    if (this.#isSuspended) await this.call(schemaLock, timeoutMs, signal);
  }

  /** Releases the transaction's locks. */
  releaseFrom(position: number): void {
    if (position === this.position) return;
    for (const lock of [...this.#ofTransaction].slice(position))
      this.#release(lock, this.#ofTransaction);
  }

  unlockAll(): void {
    for (const lock of this.#ofSession.keys()) this.#release(lock, this.#ofSession);
  }

  #holds(lock: string): boolean {
    return this.#ofSession.has(lock) || this.#ofTransaction.has(lock);
  }

  /** @returns false if the lock is not free, and the session does not wait @throws ServiceError */
  async #askMembers(
    lock: string,
    waits: boolean,
    timeoutMs: number,
    signal: AbortSignal,
  ): Promise<boolean> {
    const cluster = this.#session.cluster();
    if (cluster === undefined || lock === schemaLockName) return true;
    const [mode, key] = [lock.charAt(0), lock.slice(1)];
    const answer = await cluster.take({
      owner: this.owner,
      locks: [`${mode}${keyPrefix}${key}`],
      waits,
      timeoutMs,
      signal,
      waiting: () => this.migrationLock.waitsForLock(),
      // If this node stalls, end only a session that migrates. Any other holder may be the one whose work keeps the writer busy.
      stalled: (member) => {
        if (!this.migrationLock.isMigrating) return;
        const why = `its node is stalled, and node ${member} is waiting for advisory lock ${key}`;
        this.#session.terminate(why);
      },
      lost: (member) =>
        this.#session.terminate(
          `a session on node ${member} took advisory lock ${key} while the two nodes were apart`,
        ),
    });
    if (answer.type === "granted") this.#grants.set(lock, answer);
    return answer.type === "granted";
  }

  #take(lock: string, isOfTransaction: boolean): void {
    if (lock === schemaLockName && this.#isSuspended) {
      this.#isSuspended = false;
      this.#table.take(lock, this.owner);
    } else if (!(isOfTransaction ? this.#ofTransaction : this.#ofSession).has(lock)) {
      this.#table.take(lock, this.owner);
      if (lock !== schemaLockName) this.migrationLock.locked();
    }
    if (isOfTransaction) this.#ofTransaction.add(lock);
    else this.#ofSession.set(lock, (this.#ofSession.get(lock) ?? 0) + 1);
  }

  #unlock(lock: string): boolean {
    const count = this.#ofSession.get(lock) ?? 0;
    if (count > 1) this.#ofSession.set(lock, count - 1);
    else if (count === 1) this.#release(lock, this.#ofSession);
    else
      this.#session.warn(
        `you don't own a lock of type ${lock[0] === "s" ? "Share" : "Exclusive"}Lock`,
      );
    return count > 0;
  }

  #release(lock: string, held: Pick<Set<string>, "delete">): void {
    held.delete(lock);
    if (!this.#holds(lock)) {
      this.#grants.get(lock)?.release();
      this.#grants.delete(lock);
    }
    this.#table.release(lock, this.owner);
    this.owner.released();
    if (lock === schemaLockName) this.#isSuspended = false;
    else this.migrationLock.unlocked();
  }
}
