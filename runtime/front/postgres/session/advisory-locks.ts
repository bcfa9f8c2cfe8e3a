/** A session's advisory locks. They hold among the sessions of one node, and on all nodes while the session migrates. */
import type { Value } from "../../../../core/crdt/value.ts";
import { machineMs } from "../../../base/process/clock.ts";
import { LockOwner, type LockTable } from "../../../engine/service/locks.ts";
import { PgError } from "../errors.ts";
import type { AdvisoryCall } from "../sql/statement.ts";
import type { SessionTurn } from "./session-turn.ts";

const maxLocks = 10_000;
/** A node's migrations take turns. No client can name this lock, since it has three keys. */
export const schemaLock = { name: "pg_advisory_xact_lock", key: [0, 0, 0] };
const schemaLockName = `x${schemaLock.key.join()}`;

export class AdvisoryLocks {
  /** The session's row locks have the same owner, so that a deadlock between the two kinds is found. */
  readonly owner = new LockOwner();
  readonly turn: SessionTurn;
  readonly #table: LockTable<LockOwner>;
  readonly #warn: (message: string) => void;
  /** How often each was taken. */
  readonly #ofSession = new Map<string, number>();
  /** In the order in which they were taken. */
  readonly #ofTransaction = new Set<string>();
  /** Whether the schema lock is among those, but free for others. */
  #isSuspended = false;

  constructor(table: LockTable<LockOwner>, turn: SessionTurn, warn: (message: string) => void) {
    this.turn = turn;
    this.#table = table;
    this.#warn = warn;
  }

  /** The keys of the client's exclusive locks. */
  get keys(): string[] {
    return [...this.#ofSession.keys(), ...this.#ofTransaction]
      .filter((lock) => lock.startsWith("x") && lock !== schemaLockName)
      .map((lock) => lock.slice(1));
  }

  /** A position for `releaseFrom`. */
  get position(): number {
    return this.#ofTransaction.size;
  }

  /** @returns the function's result @throws PgError, TransactionError */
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
    const { fences } = this.turn;
    const isHeld = this.#ofSession.has(lock) || this.#ofTransaction.has(lock);
    for (;;) {
      const blockers = this.#table.blockers(lock, this.owner);
      if (blockers.length === 0 && (isHeld || !fences.isLocked(key.join()))) break;
      if (tries) return 0;
      if (blockers.length > 0) await this.owner.waitFor(blockers, untilMs - machineMs(), signal);
      else await fences.changed(fences.generation, untilMs - machineMs(), signal);
    }
    this.#take(lock, name.includes("xact"));
    return tries ? 1 : "";
  }

  /** Frees the schema lock for other sessions while this one has lost its turn. */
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

  /** Releases the session's locks. */
  unlockAll(): void {
    for (const lock of this.#ofSession.keys()) this.#release(lock, this.#ofSession);
  }

  #take(lock: string, isOfTransaction: boolean): void {
    if (lock === schemaLockName && this.#isSuspended) {
      this.#isSuspended = false;
      this.#table.take(lock, this.owner);
    } else if (!(isOfTransaction ? this.#ofTransaction : this.#ofSession).has(lock)) {
      if (this.#ofSession.size + this.#ofTransaction.size >= maxLocks)
        throw new PgError("54000", `too many advisory locks: the limit is ${maxLocks}`);
      this.#table.take(lock, this.owner);
      if (lock !== schemaLockName) this.turn.locked();
    }
    if (isOfTransaction) this.#ofTransaction.add(lock);
    else this.#ofSession.set(lock, (this.#ofSession.get(lock) ?? 0) + 1);
  }

  #unlock(lock: string): boolean {
    const count = this.#ofSession.get(lock) ?? 0;
    if (count > 1) this.#ofSession.set(lock, count - 1);
    else if (count === 1) this.#release(lock, this.#ofSession);
    else this.#warn(`you don't own a lock of type ${lock[0] === "s" ? "Share" : "Exclusive"}Lock`);
    return count > 0;
  }

  #release(lock: string, held: Pick<Set<string>, "delete">): void {
    held.delete(lock);
    this.#table.release(lock, this.owner);
    this.owner.released();
    if (lock === schemaLockName) this.#isSuspended = false;
    else this.turn.unlocked();
  }
}
