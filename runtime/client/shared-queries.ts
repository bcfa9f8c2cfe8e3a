/**
 * Live queries for UIs. Components with the same query share one subscription, which briefly outlives its last
 * listener.
 */
import type { PatinaClient } from "./client.ts";
import type { LiveConnection, LiveFollower } from "./live-follower.ts";
import type { Sql } from "./statement-text.ts";
import type { RowObject, ValueOptions } from "./values.ts";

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
}

export const loading: QueryState = { rows: [], isLoading: true, isConnected: false, error: null };

/**
 * How long an unused subscription stays open. The next view often shows the same data, and React itself may unmount and
 * remount a new component.
 */
const lingerMs = 3000;
/** One screen frame. Changes within a frame are rendered together. */
const pictureMs = 16;

class SharedQuery {
  readonly #listeners = new Set<() => void>();
  readonly #follower: LiveFollower<RowObject>;
  #state = loading;
  #lingerTimer: ReturnType<typeof setTimeout> | undefined;
  #frameTimer: ReturnType<typeof setTimeout> | undefined;

  constructor(client: PatinaClient, statement: Sql, options: ValueOptions) {
    const onConnection = (now: LiveConnection): void => this.#onConnection(now);
    const query = client.subscribe(statement, { ...options, onConnection }).objects();
    // Retry forever: unlike a program, a page has no caller to try again, so it waits for its node.
    this.#follower = query.follow(() => this.#take(), Infinity);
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
      const error = end.error instanceof Error ? end.error : null;
      this.#setState({ isLoading: false, isConnected: false, error });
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

  #onConnection({ connected, error }: LiveConnection): void {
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
  let queries = all.get(client);
  if (queries === undefined) all.set(client, (queries = new Map<string, SharedQuery>()));
  const shared = queries;
  return {
    state: () => shared.get(key)?.state ?? loading,
    subscribe: (changed) => {
      let query = shared.get(key);
      if (query === undefined)
        shared.set(key, (query = new SharedQuery(client, statement, options)));
      return query.join(changed, () => void shared.delete(key));
    },
  };
}
