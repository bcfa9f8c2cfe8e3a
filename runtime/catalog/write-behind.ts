/** Writes changed entries to the database, all that are waiting in one transaction. A write that fails is retried. */
import type { Logger } from "../observe/logger.ts";
import type { NodeService, Statement } from "../service/node-service.ts";

const retryMs = 1000;
const timeoutMs = 60_000;

/** Runs the node's own statements, without a token. @throws ServiceError */
export async function commit(
  node: Pick<NodeService, "transact">,
  statements: readonly Statement[],
): Promise<void> {
  if (statements.length === 0) return;
  const result = await node.transact({ statements, timeoutMs, idempotencyKey: null });
  if (result.type === "failed") throw result.error;
}

export class WriteBehind<Key> {
  readonly #node: Pick<NodeService, "transact">;
  readonly #statements: (keys: ReadonlySet<Key>) => readonly Statement[];
  readonly #log: Logger;
  #changed = new Set<Key>();
  /** The last write that was begun, and the one after it that takes what has changed since. */
  #running: Promise<void> = Promise.resolve();
  #next: Promise<void> | null = null;
  #retry: NodeJS.Timeout | undefined;
  #isClosed = false;
  /** Why the last write failed; null if it succeeded. */
  failure: string | null = null;

  /** @param statements called when the write begins, so it writes the entries as they are by then */
  constructor(
    node: Pick<NodeService, "transact">,
    statements: (keys: ReadonlySet<Key>) => readonly Statement[],
    log: Logger,
  ) {
    this.#node = node;
    this.#statements = statements;
    this.#log = log;
  }

  mark(key: Key): void {
    this.#changed.add(key);
    this.#schedule();
  }

  /** Resolves when everything marked so far is committed. @throws ServiceError */
  written(): Promise<void> {
    if (this.#changed.size > 0) this.#schedule();
    return this.#next ?? this.#running;
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#retry);
  }

  #schedule(): void {
    if (this.#next !== null || this.#isClosed) return;
    const begin = (): Promise<void> => (this.#running = this.#write());
    this.#next = this.#running.then(begin, begin);
    // The failure is logged; those who wait for the write get it too.
    this.#next.catch(() => {});
  }

  async #write(): Promise<void> {
    const keys = this.#changed;
    this.#changed = new Set();
    this.#next = null;
    try {
      await commit(this.#node, this.#statements(keys));
      this.failure = null;
    } catch (error) {
      for (const key of keys) this.#changed.add(key);
      const why = (error as Error).message;
      if (this.#isClosed) throw error;
      if (why !== this.failure)
        this.#log.error({ why }, "could not write to the catalogue; retrying");
      this.failure = why;
      clearTimeout(this.#retry);
      this.#retry = setTimeout(() => this.#schedule(), retryMs);
      throw error;
    }
  }
}
