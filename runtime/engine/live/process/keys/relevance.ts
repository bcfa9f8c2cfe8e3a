/**
 * Finds the live queries that a write may affect, and the keys that each must re-run. Queries that differ only in a constant, as
 * in `WHERE app = ?`, share their paths, and are found by that constant. So a write costs the same however many there are.
 */
import { getOrAdd } from "../../../../../core/base/get-or-add.ts";
import type { Value } from "../../../../../core/crdt/value.ts";
import { foldCase } from "../../../../../core/schema/parse-schema.ts";
import { beginWork } from "../../../../base/process/clock.ts";
import { encodeNullableKey } from "../../../../base/sqlite/nullable-key.ts";
import type { TableChange } from "../../../service/node-service.ts";
import type { QueryRunner } from "../scheduling/query-runner.ts";
import type { FollowedPath, KeyPath, KeyPaths } from "./key-paths.ts";
import { type Key, keyOf, PathWalker, type Row, rowOf } from "./path-walker.ts";

export interface QueryDependencies {
  /** The tables that the query reads, in lower case; null if it may read any table. */
  readonly sources: ReadonlySet<string> | null;
  /** The chains of joins (paths) that lead from written rows to the keys to re-run; null if each write needs a full run. */
  readonly keyed: KeyPaths | null;
  /** Whether it would rather run in full than pay for a search for its keys. */
  readonly prefersFullRun: boolean;
}

/** A key to re-run. `source` is the index of its table among those that contribute to every result row (`sources.ts`). */
export interface SourceKey {
  readonly source: number;
  readonly key: Key;
}

export interface RelevanceEvents<T> {
  /** Marks the query as stale for one key. @param written null if any row of the result may have changed. */
  mark(one: T, written: SourceKey | null): void;
  /** Reports the query's share of the CPU time of a long walk. */
  charge(one: T, ms: number): void;
}

interface Follower<T> {
  readonly query: T;
  readonly source: number;
}

/** A path (the chain of joins from a written table to the keys to re-run), and the queries that share it. */
interface SharedPath<T> {
  readonly path: KeyPath;
  /** Whether the written row's primary key has all that the path needs of it. */
  readonly needsOnlyKey: boolean;
  /** The queries, by the constant that they compare the path's filter column with; all are under "" if the path has no filter. */
  readonly followers: Map<string, Set<Follower<T>>>;
  /** Whether its last walk visited thousands of rows, for example for want of an index. */
  wasLong: boolean;
}

class Interest<T> {
  /** The queries that each write affects as a whole. */
  readonly whole = new Set<T>();
  /** By the path as JSON. */
  readonly paths = new Map<string, SharedPath<T>>();
  /** The keys of the written rows that have not been followed yet, and what those rows held before. */
  readonly keys = new Map<string, readonly Value[]>();
  former: Row[] = [];
}

export class Relevance<T extends QueryDependencies> {
  readonly #any = new Set<T>();
  readonly #byTable = new Map<string, Interest<T>>();
  /** For each query, the steps that unregister it. */
  readonly #undo = new Map<T, (() => void)[]>();
  readonly #runner: QueryRunner;
  readonly #walker: PathWalker;
  readonly #events: RelevanceEvents<T>;

  constructor(runner: QueryRunner, events: RelevanceEvents<T>) {
    this.#runner = runner;
    this.#walker = new PathWalker(runner);
    this.#events = events;
  }

  /** Call again when the query's dependencies have changed. */
  add(one: T): void {
    this.remove(one);
    const { sources, keyed } = one;
    const undo: (() => void)[] = [];
    this.#undo.set(one, undo);
    if (sources === null) {
      this.#any.add(one);
      undo.push(() => this.#any.delete(one));
      return;
    }
    for (const table of sources) {
      const paths = keyed?.paths.filter(({ path }) => path.steps[0].table === table) ?? [];
      const interest = this.#interestIn(table);
      if (paths.length > 0 && keyed?.untied.has(table) === false) {
        for (const followed of paths) undo.push(this.#follow(interest, one, followed));
        continue;
      }
      interest.whole.add(one);
      undo.push(() => interest.whole.delete(one));
    }
  }

  /** @returns a function that undoes it. */
  #follow({ paths }: Interest<T>, query: T, { path, source, values }: FollowedPath): () => void {
    const id = JSON.stringify(path);
    const needsOnlyKey = path.steps[0].columns.every((name) => path.writtenKey.includes(name));
    const shared = getOrAdd(paths, id, () => ({
      path,
      needsOnlyKey,
      followers: new Map(),
      wasLong: false,
    }));
    const { followers } = shared;
    const follower = { query, source };
    const selected = path.filter === null ? [""] : values;
    for (const value of selected)
      followers.set(value, (followers.get(value) ?? new Set()).add(follower));
    return () => {
      for (const value of selected) {
        followers.get(value)?.delete(follower);
        if (followers.get(value)?.size === 0) followers.delete(value);
      }
      if (followers.size > 0) return;
      paths.delete(id);
      // Writes to the tables of its guards may no longer be reported.
      this.#walker.discard(null);
    };
  }

  remove(one: T): void {
    for (const undo of this.#undo.get(one) ?? []) undo();
    this.#undo.delete(one);
  }

  #interestIn(table: string): Interest<T> {
    return getOrAdd(this.#byTable, table, () => new Interest());
  }

  /** The tables that any query reads, in lower case; null for all tables. */
  get tables(): readonly string[] | null {
    if (this.#any.size > 0) return null;
    return [...this.#byTable].flatMap(([table, { whole, paths }]) =>
      whole.size + paths.size > 0 ? [table] : [],
    );
  }

  /** For each table, the columns whose former values the paths need. */
  get formerColumns(): (readonly [table: string, columns: readonly string[]])[] {
    return [...this.#byTable].flatMap(([table, { paths }]) => {
      const needing = [...paths.values()].filter(({ needsOnlyKey }) => !needsOnlyKey);
      const columns = new Set(needing.flatMap(({ path }) => path.steps[0].columns));
      return columns.size === 0 ? [] : [[table, [...columns].sort()] as const];
    });
  }

  /** Call when any row of any table may have changed. The caller marks all queries. */
  discard(): void {
    this.#walker.discard(null);
  }

  /** Records a reported write. Queries that need a full run are marked at once, and the others by the next `settle`. */
  changed({ table: name, keys, former }: TableChange): void {
    const table = foldCase(name);
    this.#walker.discard(table);
    for (const one of this.#any) this.#events.mark(one, null);
    const interest = this.#byTable.get(table);
    if (interest === undefined) return;
    for (const one of interest.whole) this.#events.mark(one, null);
    if (interest.paths.size === 0) return;
    const waiting = Math.max(interest.keys.size, interest.former.length);
    const isListed = keys !== null && waiting + keys.length <= this.#runner.limits.rowsOfPath;
    for (const shared of interest.paths.values())
      if (!isListed || !canFollow(shared, keys, former)) this.#markAll(shared);
    if (!isListed) return;
    for (const key of keys) interest.keys.set(encodeNullableKey(key), key);
    for (const values of former?.rows ?? [])
      interest.former.push(rowOf(former?.columns ?? [], values));
  }

  /** Whether any written row has not been followed yet. */
  get isPending(): boolean {
    for (const { keys } of this.#byTable.values()) if (keys.size > 0) return true;
    return false;
  }

  /** Follows the written rows, and marks the queries that they lead to. Call within a snapshot. */
  settle(): void {
    for (const interest of this.#byTable.values()) {
      if (interest.keys.size === 0) continue;
      const [keys, former] = [[...interest.keys.values()], interest.former];
      interest.keys.clear();
      interest.former = [];
      for (const shared of interest.paths.values()) {
        if (isWorthWalking(shared)) this.#settle(shared, keys, former);
        else this.#markAll(shared);
      }
    }
  }

  #settle(
    shared: SharedPath<T>,
    keys: readonly (readonly Value[])[],
    former: readonly Row[],
  ): void {
    const runner = this.#runner;
    const [workedMs, visitsBefore] = [beginWork(), runner.visits];
    try {
      this.#walk(shared, keys, former);
    } catch {
      // The rows lead to too many others, or date from another schema. A query reports its own error, if it has one.
      this.#markAll(shared);
    }
    shared.wasLong = runner.visits - visitsBefore > runner.limits.rowsOfRun;
    // Sharing out the time of every walk would make each write cost more with each query.
    if (!shared.wasLong) return;
    const [ms, queries] = [workedMs(), new Set(queriesOf(shared))];
    for (const query of queries) this.#events.charge(query, ms / queries.size);
  }

  #walk(
    { path, needsOnlyKey, followers }: SharedPath<T>,
    keys: readonly (readonly Value[])[],
    former: readonly Row[],
  ): void {
    const { steps, writtenKey, filter } = path;
    const written = (): Row[] =>
      needsOnlyKey
        ? keys.map((key) => rowOf(writtenKey, key))
        : [...former, ...this.#walker.stored(steps[0], writtenKey, keys)];
    for (const { row, key } of this.#walker.walk(path, written)) {
      const value = filter === null ? "" : keyOf(row, [filter])[0];
      for (const { query, source } of followers.get(value) ?? [])
        this.#events.mark(query, { source, key: key as Key });
    }
  }

  #markAll(shared: SharedPath<T>): void {
    for (const query of queriesOf(shared)) this.#events.mark(query, null);
  }
}

function* queriesOf<T>({ followers }: SharedPath<T>): Generator<T> {
  for (const all of followers.values()) for (const { query } of all) yield query;
}

function isWorthWalking<T extends QueryDependencies>(shared: SharedPath<T>): boolean {
  return !shared.wasLong || queriesOf(shared).some(({ prefersFullRun }) => !prefersFullRun);
}

/** A report may date from before a change of the primary key, or from before these former values were asked for. */
function canFollow<T>(
  { path, needsOnlyKey }: SharedPath<T>,
  keys: readonly (readonly Value[])[],
  former: TableChange["former"],
): boolean {
  if (keys.some((key) => key.length !== path.writtenKey.length)) return false;
  if (needsOnlyKey || former?.rows.length === 0) return true;
  return path.steps[0].columns.every((column) => former?.columns.includes(column));
}
