/** Locks among the sessions of one node: who holds them, and who waits for whom. Rows and advisory locks share this. */
import { cancelled, TransactionError } from "./transaction-error.ts";

/**
 * PostgreSQL's modes for rows, each with those that it excludes: KEY SHARE, SHARE, NO KEY UPDATE and UPDATE. A lock of
 * a row comes with `k` of its table, so SHARE of a whole table needs a mode of its own, `t`.
 */
const excluded: Readonly<Record<string, string>> = {
  k: "tx",
  s: "nx",
  n: "sntx",
  x: "ksntx",
  t: "knx",
};

/** A lock is the letter of its mode, followed by a name. An owner releases it as often as it has taken it. */
export class LockTable<Owner> {
  readonly #counts = new Map<string, Map<Owner, number>>();

  /** The others whose locks exclude this one. */
  blockers(lock: string, owner: Owner): Owner[] {
    const found: Owner[] = [];
    for (const mode of excluded[lock.charAt(0)] ?? "") {
      for (const other of this.#counts.get(mode + lock.slice(1))?.keys() ?? [])
        if (other !== owner) found.push(other);
    }
    return found;
  }

  take(lock: string, owner: Owner): void {
    const counts = this.#counts.get(lock) ?? new Map<Owner, number>();
    this.#counts.set(lock, counts.set(owner, (counts.get(owner) ?? 0) + 1));
  }

  release(lock: string, owner: Owner): void {
    const counts = this.#counts.get(lock);
    const count = counts?.get(owner) ?? 0;
    if (count > 1) counts?.set(owner, count - 1);
    else if (counts?.delete(owner) === true && counts.size === 0) this.#counts.delete(lock);
  }
}

/** A session, as a node in the graph of who waits for whom. */
export class LockOwner {
  #blockers: readonly LockOwner[] = [];
  readonly #waiters = new Set<() => void>();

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
    if (reached.has(this)) {
      const hint = "run the transaction again, and take locks in the same order everywhere";
      throw new TransactionError("deadlock", "deadlock detected", hint);
    }
    await new Promise<void>((resolve, reject) => {
      const end = (error?: TransactionError): void => {
        this.#blockers = [];
        for (const one of blockers) one.#waiters.delete(end);
        clearTimeout(timer);
        signal.removeEventListener("abort", cancel);
        if (error === undefined) resolve();
        else reject(error);
      };
      const cancel = (): void => end(cancelled());
      const expire = (): void =>
        end(new TransactionError("locked", "canceling statement due to lock timeout"));
      const timer = timeoutMs < Infinity ? setTimeout(expire, Math.max(0, timeoutMs)) : undefined;
      signal.addEventListener("abort", cancel);
      this.#blockers = blockers;
      for (const one of blockers) one.#waiters.add(end);
    });
  }

  /** Wakes those who wait for this session, in the order in which they came. */
  released(): void {
    for (const wake of this.#waiters) wake();
  }
}
