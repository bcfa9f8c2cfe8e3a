/**
 * Writes changed entries of the service catalog to the database in the background, all that are waiting in one transaction. A
 * write that fails is retried. If a constraint or trigger of the user's schema refuses it, the entries at fault are singled out,
 * and the others are written.
 */
import { announceAfterMs } from "../../../core/stall/own-notes.ts";
import { machineMs } from "../../base/process/clock.ts";
import type { Logger } from "../observe/logger.ts";
import {
  type NodeService,
  ServiceError,
  type Statement,
  type TransactRequest,
} from "../service/node-service.ts";
import { classOfCode, isFileTrouble } from "../../base/sqlite/error-class.ts";

const retryMs = 1000;
const retryRefusedMs = 5000;
const timeoutMs = 60_000;

/** Runs the node's own statements. No rights are checked. @throws ServiceError */
export async function commit(
  node: Pick<NodeService, "transact">,
  statements: readonly Statement[],
  options: Pick<TransactRequest, "writesMirror" | "isOwn" | "startByMs" | "token"> = {},
): Promise<number | null> {
  if (statements.length === 0) return null;
  const result = await node.transact({ statements, timeoutMs, idempotencyKey: null, ...options });
  if (result.type === "failed") throw result.error;
  return result.version;
}

/** Whether a write has failed only because others kept the writer or the file for too long. */
export function isDelay(error: unknown): boolean {
  if (!(error instanceof ServiceError)) return false;
  const { code, sqlite } = error;
  return code === "timeout" || code === "overloaded" || classOfCode(sqlite) === "locked";
}

type Keys = readonly string[];

/** The callbacks through which the owner of the entries supplies their SQL and learns the outcome. A key names one entry. */
export interface Entries {
  /** Called when the write begins, so it writes the entries as they are by then. */
  statements(keys: Keys): readonly Statement[];
  /** Lists of keys that must be written together or not at all. They may overlap. */
  ties?(keys: Keys): Iterable<Keys>;
  /** May take a refused change back. @returns whether it did */
  undo?(keys: Keys, why: Error): boolean;
  /** What to write in place of entries that stay refused. */
  fallback?(keys: Keys): readonly Statement[];
  /** Called after a commit, with the keys that have not changed again since. */
  stored?(keys: Keys, version: number | null): void;
  refused?(keys: Keys): void;
}

export class WriteBehind {
  readonly #node: Pick<NodeService, "transact">;
  readonly #entries: Entries;
  readonly #log: Logger;
  #changed = new Set<string>();
  /** The keys that the schema has refused, with the reasons. */
  readonly #refused = new Map<string, string>();
  #retryRefused: NodeJS.Timeout | undefined;
  /** The last write that was begun, and the one after it that takes what has changed since. */
  #running: Promise<void> = Promise.resolve();
  #next: Promise<void> | null = null;
  #retry: NodeJS.Timeout | undefined;
  #isWriting = false;
  #isClosed = false;
  #failure: string | null = null;

  constructor(node: Pick<NodeService, "transact">, log: Logger, entries: Entries) {
    this.#node = node;
    this.#entries = entries;
    this.#log = log;
  }

  /** Why something is not written; null if all is. */
  get failure(): string | null {
    const [refused] = this.#refused;
    return this.#failure ?? (refused ? `the schema refuses ${refused.join(": ")}` : null);
  }

  get hasUnwritten(): boolean {
    return this.#isWriting || this.#changed.size > 0;
  }

  isRefused(key: string): boolean {
    return this.#refused.has(key);
  }

  mark(key: string): void {
    this.#changed.add(key);
    this.#schedule();
  }

  /** Resolves when everything marked so far is committed or refused. @throws ServiceError */
  written(): Promise<void> {
    if (this.#changed.size > 0) this.#schedule();
    return this.#next ?? this.#running;
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#retry);
    clearTimeout(this.#retryRefused);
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
    this.#isWriting = true;
    try {
      await this.#writeCurrent(keys);
      this.#failure = null;
    } catch (error) {
      for (const key of keys) this.#changed.add(key);
      const why = (error as Error).message;
      if (this.#isClosed) throw error;
      // A node that stops, waits for a rebuild or is stalled says so itself.
      const isStopping = error instanceof ServiceError && error.code === "shutting_down";
      const isExpected = isStopping || isDelay(error);
      if (why !== this.#failure && !isExpected)
        this.#log.error({ why }, "could not write to the catalog; retrying");
      this.#failure = isDelay(error) ? null : why;
      clearTimeout(this.#retry);
      this.#retry = setTimeout(() => this.#schedule(), retryMs);
      throw error;
    } finally {
      this.#isWriting = false;
    }
  }

  /**
   * A write that has waited long for the writer would put back values that notes (announced changes, see `core/stall`) have since
   * replaced on every node. So it is rebuilt from the current values, but only once, since a writer under steady load makes every
   * write wait.
   * @param keys gains those that have changed meanwhile
   */
  async #writeCurrent(keys: Set<string>): Promise<void> {
    const beganMs = machineMs();
    try {
      await this.#writeApart([...keys], beganMs + announceAfterMs);
    } catch (error) {
      const isLate = error instanceof ServiceError && error.code === "timeout";
      if (!isLate || this.#isClosed || machineMs() - beganMs >= timeoutMs) throw error;
      for (const key of this.#changed) keys.add(key);
      await this.#writeApart([...keys]);
    }
  }

  /** Writes the entries. If the schema refuses them, it bisects the list until the entries at fault are isolated. */
  async #writeApart(keys: Keys, startByMs?: number): Promise<void> {
    const { refusal, version } = await this.#commit(this.#entries.statements(keys), startByMs);
    if (refusal === null) {
      for (const key of keys) this.#refused.delete(key);
      const unchanged = keys.filter((key) => !this.#changed.has(key));
      if (!this.#isClosed) this.#entries.stored?.(unchanged, version);
      return;
    }
    const groups = groupsOf(keys, this.#entries.ties?.(keys) ?? []);
    if (groups.length > 1) {
      await this.#writeApart(groups.splice(0, groups.length >> 1).flat());
      await this.#writeApart(groups.flat());
    } else if (this.#entries.undo?.(keys, refusal) === true) await this.#writeApart(keys);
    else {
      this.#retryLater(keys, refusal.message);
      await this.#commit(this.#entries.fallback?.(keys) ?? []);
      this.#entries.refused?.(keys);
    }
  }

  /** @throws errors that are not the fault of the statements */
  async #commit(
    statements: readonly Statement[],
    startByMs?: number,
  ): Promise<{ refusal: ServiceError | null; version: number | null }> {
    try {
      return {
        refusal: null,
        version: await commit(this.#node, statements, { isOwn: true, startByMs }),
      };
    } catch (error) {
      const isSql = error instanceof ServiceError && error.code === "sql";
      if (!isSql || isFileTrouble(error.sqlite) || isDelay(error)) throw error;
      return { refusal: error, version: null };
    }
  }

  #retryLater(keys: Keys, why: string): void {
    if (keys.some((key) => this.#refused.get(key) !== why))
      this.#log.error({ entry: keys[0], why }, "the schema refuses a row of the catalog; retrying");
    for (const key of keys) this.#refused.set(key, why);
    this.#retryRefused ??= setTimeout(() => {
      this.#retryRefused = undefined;
      for (const key of this.#refused.keys()) this.mark(key);
    }, retryRefusedMs).unref();
  }
}

/** The smallest groups that keep tied keys together (union-find). */
function groupsOf(keys: Keys, ties: Iterable<Keys>): Keys[] {
  const parents = new Map<string, string>();
  const rootOf = (key: string): string => {
    let root = key;
    while (parents.has(root)) root = parents.get(root) as string;
    return root;
  };
  for (const tie of ties) {
    const [first, ...others] = [...new Set(tie.map(rootOf))].reverse();
    for (const other of others) parents.set(other, first as string);
  }
  return [...Map.groupBy(keys, rootOf).values()];
}
