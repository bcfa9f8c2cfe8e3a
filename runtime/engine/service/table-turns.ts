/**
 * Lets transactions that lock rows of the same table run one after another, so that they do not conflict. A turn only
 * avoids retries: replay decides what commits. So a wait may simply end, and there are no deadlocks to detect.
 */

interface Waiter {
  readonly owner: object;
  wake(): void;
}

interface Turn {
  owner: object;
  /** Passes the turn on if its owner keeps it too long. */
  readonly timer: NodeJS.Timeout;
  readonly waiters: Set<Waiter>;
}

export class TableTurns {
  readonly #turns = new Map<string, Turn>();
  readonly #turnMs: number;

  /** @param turnMs how long an owner may keep a turn */
  constructor(turnMs: number) {
    this.#turnMs = turnMs;
  }

  /** Resolves when `owner` has the turn, or without it after `waitMs` or when the signal aborts. */
  async take(table: string, owner: object, waitMs: number, signal: AbortSignal): Promise<void> {
    const turn = this.#turns.get(table);
    if (turn === undefined) {
      const timer = setTimeout(() => this.#passOn(table), this.#turnMs).unref();
      this.#turns.set(table, { owner, timer, waiters: new Set() });
      return;
    }
    if (turn.owner === owner || signal.aborted) return;
    await new Promise<void>((resolve) => {
      const wake = (): void => {
        turn.waiters.delete(waiter);
        clearTimeout(timer);
        signal.removeEventListener("abort", wake);
        resolve();
      };
      const waiter = { owner, wake };
      const timer = setTimeout(wake, waitMs);
      signal.addEventListener("abort", wake);
      turn.waiters.add(waiter);
    });
  }

  release(table: string, owner: object): void {
    if (this.#turns.get(table)?.owner === owner) this.#passOn(table);
  }

  #passOn(table: string): void {
    const turn = this.#turns.get(table) as Turn;
    const [next] = turn.waiters;
    if (next === undefined) {
      clearTimeout(turn.timer);
      this.#turns.delete(table);
      return;
    }
    turn.owner = next.owner;
    turn.timer.refresh();
    next.wake();
  }
}
