/** Live queries for UIs. Components with the same query share one subscription, which briefly outlives its last listener. */
import { backoffMs } from "../../../core/base/backoff.ts";
import { getOrAdd } from "../../../core/base/get-or-add.ts";
import type { PatinaClient } from "../client.ts";
import type { LiveConnection, LiveFollower } from "../live-follower.ts";
import type { LiveQuery } from "../live-query.ts";
import type { PatinaError } from "../patina-error.ts";
import type { Sql } from "../statement-text.ts";
import type { RowObject, ValueOptions } from "../values.ts";

/** The rows of a component's live query, and the state of its connection. */
export interface QueryState<Row = RowObject> {
  /** The rows, in ORDER BY order. An unchanged row is the same object as before. */
  readonly rows: readonly Row[];
  /** Whether the first result is still pending. */
  readonly isLoading: boolean;
  /** Whether the rows are being kept up to date. If not, they date from when the connection broke. */
  readonly isConnected: boolean;
  /** Why the rows are missing or stale. A PatinaError if a node reported the error. */
  readonly error: Error | null;
}

/** The store through which components subscribe to one query. */
export interface QueryStore {
  readonly subscribe: (changed: () => void) => () => void;
  readonly state: () => QueryState;
  /** Resubscribes. Resolves once the query has rows or an error. */
  readonly refetch: () => Promise<void>;
}

export const loading: QueryState = { rows: [], isLoading: true, isConnected: false, error: null };

/**
 * How long an unused subscription stays open. The next view often shows the same data, and React itself may unmount and
 * remount a new component.
 */
const lingerMs = 3000;
/** One screen frame. Changes within a frame are rendered together. */
const pictureMs = 16;
/**
 * A refused query is retried, because the table or the right may be added later. Retries are less frequent if the node had to run
 * the query to refuse it.
 */
const retryMs = { first: 1000, most: 5000, maxIfCostly: 60_000 };
const cheapRefusals: ReadonlySet<string> = new Set(["sql", "forbidden", "unauthorized"]);

class SharedQuery {
  readonly #listeners = new Set<() => void>();
  readonly #query: LiveQuery<RowObject>;
  /** The resolve functions of pending `refetch` promises. */
  readonly #refetched: (() => void)[] = [];
  #follower: LiveFollower<RowObject>;
  #refusals = 0;
  #retryTimer: ReturnType<typeof setTimeout> | undefined;
  #state = loading;
  #lingerTimer: ReturnType<typeof setTimeout> | undefined;
  #frameTimer: ReturnType<typeof setTimeout> | undefined;

  constructor(client: PatinaClient, statement: Sql, options: ValueOptions) {
    const onConnection = (now: LiveConnection): void => this.#onConnection(now);
    this.#query = client.subscribe(statement, { ...options, onConnection }).objects();
    this.#follower = this.#follow();
  }

  #follow(): LiveFollower<RowObject> {
    // Retry forever: unlike a program, a page has no caller to try again, so it waits for its node.
    return this.#query.follow(() => this.#take(), Infinity);
  }

  refetch(): Promise<void> {
    clearTimeout(this.#retryTimer);
    if (this.#follower.end === null) this.#follower.restart();
    else this.#follower = this.#follow();
    return new Promise((resolve) => this.#refetched.push(resolve));
  }

  get state(): QueryState {
    return this.#state;
  }

  join(changed: () => void, left: () => void): () => void {
    clearTimeout(this.#lingerTimer);
    this.#listeners.add(changed);
    return () => {
      this.#listeners.delete(changed);
      if (this.#listeners.size > 0) return;
      this.#lingerTimer = setTimeout(
        () => {
          this.#follower.stop();
          clearTimeout(this.#retryTimer);
          left();
        },
        // Drop a failed query at once, so that the next listener runs it again.
        this.#follower.end === null ? lingerMs : 0,
      );
    };
  }

  #take(): void {
    const { end } = this.#follower;
    if (end !== null) {
      clearTimeout(this.#frameTimer);
      this.#frameTimer = undefined;
      const error = end.error instanceof Error ? end.error : null;
      const { error: before, isLoading, isConnected } = this.#state;
      // Do not re-render for a repeat of the same error.
      if (isLoading || isConnected || error?.message !== before?.message) {
        this.#setState({ isLoading: false, isConnected: false, error });
      }
      if (error !== null) this.#retryLater(error);
      this.#settle();
    } else if (this.#frameTimer === undefined) {
      const found = this.#follower.take();
      if (found === null) return;
      this.#frameTimer = setTimeout(() => {
        this.#frameTimer = undefined;
        this.#take();
      }, pictureMs);
      this.#setState({ rows: found.rows, isLoading: false });
    }
  }

  #retryLater(error: Error): void {
    const { first, most, maxIfCostly } = retryMs;
    const isCheap = cheapRefusals.has((error as PatinaError).code);
    const ms = backoffMs(first, isCheap ? most : maxIfCostly, this.#refusals++);
    this.#retryTimer = setTimeout(() => (this.#follower = this.#follow()), ms);
  }

  #settle(): void {
    for (const resolve of this.#refetched.splice(0)) resolve();
  }

  #onConnection({ connected, error }: LiveConnection): void {
    if (connected) this.#refusals = 0;
    this.#settle();
    const { isConnected, error: before } = this.#state;
    if (connected !== isConnected || error !== before) {
      this.#setState({ isConnected: connected, error });
    }
  }

  #setState(news: Partial<QueryState>): void {
    this.#state = { ...this.#state, ...news };
    for (const changed of this.#listeners) changed();
  }
}

const all = new WeakMap<PatinaClient, Map<string, SharedQuery>>();

/** The query starts only when the first listener subscribes. @param key equal for queries with the same rows. */
export function queryStore(
  client: PatinaClient,
  key: string,
  statement: Sql,
  options: ValueOptions,
): QueryStore {
  const shared = getOrAdd(all, client, () => new Map<string, SharedQuery>());
  return {
    state: () => shared.get(key)?.state ?? loading,
    refetch: async () => await shared.get(key)?.refetch(),
    subscribe: (changed) => {
      const query = getOrAdd(shared, key, () => new SharedQuery(client, statement, options));
      return query.join(changed, () => void shared.delete(key));
    },
  };
}
