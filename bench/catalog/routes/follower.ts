/** A client of live queries, which notes when it is told of each change. */
import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import { until } from "../../../runtime/lab/cluster/until.ts";
import { post } from "./api.ts";
import { idOf, type Queries } from "./fleet-catalog.ts";

export interface Change {
  readonly instance: number;
  readonly isHealthy: boolean;
  readonly sentMs: number;
  heardMs: number | null;
}

interface Line {
  readonly eoq?: unknown;
  readonly error?: unknown;
  readonly change?: readonly [kind: string, row: number, values: readonly unknown[]];
}

export class Follower {
  readonly #queries: Queries;
  readonly #closed = new AbortController();
  readonly #awaited = new Map<unknown, Change>();
  #readyQueries = 0;
  #failure: Error | null = null;

  constructor(queries: Queries) {
    this.#queries = queries;
  }

  /** Resolves when the first rows of all queries have arrived. They start one by one, so that none is refused. */
  async subscribe(api: string): Promise<void> {
    for (const [i, sql] of this.#queries.sql.entries()) {
      this.#read(api, sql).catch((error: Error) => (this.#failure ??= error));
      const isReady = (): boolean => {
        this.throwIfFailed();
        return this.#readyQueries > i;
      };
      await until("the first rows of a live query", isReady, { everyMs: 5 });
    }
  }

  /** Fills in `heardMs` when the change arrives. @returns false if the change affects none of the queries */
  expect(change: Change): boolean {
    if (!this.#queries.covers(change.instance)) return false;
    this.#awaited.set(idOf(change.instance), change);
    return true;
  }

  awaits(instance: number): boolean {
    return this.#awaited.has(idOf(instance));
  }

  throwIfFailed(): void {
    if (this.#failure !== null) throw this.#failure;
  }

  async #read(api: string, sql: string): Promise<void> {
    const { body } = await post(`${api}/v1/subscriptions`, sql, this.#closed.signal);
    const input = Readable.from(body ?? []);
    for await (const text of createInterface({ input })) {
      const { eoq, error, change } = JSON.parse(text) as Line;
      if (error !== undefined) throw new Error(`a live query failed: ${text}`);
      if (eoq !== undefined) this.#readyQueries++;
      if (change !== undefined) this.#hear(change[0], change[2][0]);
    }
    throw new Error("the node ended a live query");
  }

  #hear(kind: string, id: unknown): void {
    const change = this.#awaited.get(id);
    if (change === undefined || kind !== (change.isHealthy ? "insert" : "delete")) return;
    change.heardMs = performance.now();
    this.#awaited.delete(id);
  }

  [Symbol.dispose](): void {
    this.#closed.abort();
  }
}
