/** The wait-for graph of one node's sessions, which detects deadlocks among both row locks and advisory locks. */
import { cancelled, deadlock, lockTimeout, type TransactionError } from "../transaction-error.ts";

let owners = 0;

/** A session, as a node in the graph of who waits for whom. */
export class LockOwner {
  readonly id = ++owners;
  #blockers: readonly LockOwner[] = [];
  readonly #waiters = new Map<LockOwner, () => void>();

  /** The ids of this session and of all that wait for it, directly or through others. */
  get heldUp(): number[] {
    const reached = new Set<LockOwner>([this]);
    for (const one of reached) for (const next of one.#waiters.keys()) reached.add(next);
    return Array.from(reached, ({ id }) => id);
  }

  /**
   * Resolves when one of `blockers` has released a lock. The caller then tries again.
   * @throws TransactionError at a deadlock, after `timeoutMs`, which may be Infinity, or when the signal aborts
   */
  async waitFor(
    blockers: readonly LockOwner[],
    timeoutMs: number,
    signal: AbortSignal,
  ): Promise<void> {
    if (signal.aborted) throw cancelled();
    const reached = new Set(blockers);
    for (const one of reached) for (const next of one.#blockers) reached.add(next);
    if (reached.has(this)) throw deadlock();
    await new Promise<void>((resolve, reject) => {
      const end = (error?: TransactionError): void => {
        this.#blockers = [];
        for (const one of blockers) one.#waiters.delete(this);
        clearTimeout(timer);
        signal.removeEventListener("abort", cancel);
        if (error === undefined) resolve();
        else reject(error);
      };
      const cancel = (): void => end(cancelled());
      const expire = (): void => end(lockTimeout());
      const timer = timeoutMs < Infinity ? setTimeout(expire, Math.max(0, timeoutMs)) : undefined;
      signal.addEventListener("abort", cancel);
      this.#blockers = blockers;
      for (const one of blockers) one.#waiters.set(this, end);
    });
  }

  /** Wakes those who wait for this session, in the order in which they came. */
  released(): void {
    for (const wake of this.#waiters.values()) wake();
  }
}
