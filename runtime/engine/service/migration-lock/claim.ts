/**
 * A claim is one user (a session or an operator's command) of the migration lock, which lets one node at a time change the schema.
 */

/** The client's session behind a claim. */
export interface ClaimSession {
  readonly id: number;
  /** Who it is, for operators on all nodes. */
  describe(): string;
  /** How long it keeps the migration lock while it sends no statement; null for no limit. */
  idleLimitMs(): number | null;
  /** Lets the node's other sessions migrate, until `resume`. */
  suspend(): void;
  /** @throws TransactionError */
  resume(timeoutMs: number, signal: AbortSignal): Promise<void>;
  terminate(): void;
}

/** Changes of `tables` and `isCommitting` take effect with the next `NodeMigrationLock.hold`. */
export class Claim {
  /** The ids of the tables for which other clients must wait during the migration. */
  readonly tables = new Set<string>();
  /** True from just before the commit of a migration that needs a majority, until the commit's outcome is known (TU11). */
  isCommitting = false;
  readonly session: ClaimSession | null;
  /** How often it has lost the migration lock, and why it did last. Others may have written and migrated meanwhile (TU08). */
  losses = 0;
  whyLost = "";
  /** Called at each loss. */
  lost: () => void = () => {};
  #working = 0;
  #workedMs = 0;

  constructor(session: ClaimSession | null = null) {
    this.session = session;
  }

  get hasIdledTooLong(): boolean {
    const limitMs = this.session?.idleLimitMs() ?? Infinity;
    return this.#working === 0 && performance.now() - this.#workedMs >= limitMs;
  }

  /** Runs `work`. The time that it takes does not count towards the session's idle limit. */
  async during<T>(work: () => Promise<T>): Promise<T> {
    this.#working++;
    try {
      return await work();
    } finally {
      this.#working--;
      this.#workedMs = performance.now();
    }
  }

  lose(why: string): void {
    this.losses++;
    this.whyLost = why;
    this.session?.suspend();
    this.lost();
  }
}
