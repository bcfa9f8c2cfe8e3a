/**
 * Keeps the catalog in memory equal to its tables. The store reports which rows changed; they are read again by key.
 * All rows of one turn come from one snapshot and change at once, so that the catalog shows only states that the
 * database has had (OR01).
 */
import { isDeepStrictEqual } from "node:util";
import { groupKey } from "../../../../core/agreement/checkpoint.ts";
import type { Logger } from "../../observe/logger.ts";
import type { NodeService, TableChange } from "../../service/node-service.ts";
import { TimeSlice } from "../../../base/process/time-slice.ts";
import type { CatalogState } from "./catalog-state.ts";
import type { TableReader } from "./table-reader.ts";

const tables = new Set(["catalog_nodes", "catalog_instances", "catalog_checks", "catalog_keys"]);
const retryMs = 1000;
/** If a snapshot's commits are not reported within this time, all rows are read. */
const reportWaitMs = 1000;

/** A table and a primary key. */
type Stale = readonly [table: string, first: string, second?: string];
/** Puts what was read into the state. */
type Update = () => void;

export class TableFollower {
  readonly #state: CatalogState;
  readonly #reader: TableReader;
  readonly #log: Logger;
  readonly #unsubscribe: () => void;
  /** A queue without duplicates. */
  #stale = new Map<string, Stale>();
  /** Rows that have changed outside the file. */
  #noted = new Map<string, Stale>();
  #isAllStale = true;
  /** The last commit whose changed rows have all been reported. */
  #reported = 0;
  /** Set while a turn waits for reports. */
  #awaited: { readonly commit: number; readonly go: () => void } | null = null;
  /** The last turn, and whether it has yet to begin. */
  #reading: Promise<void> = Promise.resolve();
  #isDue = false;
  #retry: NodeJS.Timeout | undefined;
  #isClosed = false;
  /** Why the tables cannot be read; null if they can. The state then stays as it was. */
  failure: string | null = null;

  /** @param reader for the follower alone, which closes it */
  constructor(
    node: Pick<NodeService, "onChange">,
    reader: TableReader,
    state: CatalogState,
    log: Logger,
  ) {
    this.#state = state;
    this.#reader = reader;
    this.#log = log;
    this.#unsubscribe = node.onChange((changes, _, commit) => this.#changed(changes, commit), {
      tables,
      exact: true,
    });
    this.#start();
  }

  /** Resolves when every change reported so far is in the state. */
  async settled(): Promise<void> {
    await this.#reading;
  }

  /** Reads all rows again, including those whose change has not been reported yet. */
  reread(): void {
    this.#changed(null);
  }

  /** Call when the reader gives other values for these rows, although no commit has changed them. */
  refresh(rows: readonly Stale[]): void {
    for (const row of rows) mark(this.#noted, row);
    this.#start();
  }

  close(): void {
    this.#isClosed = true;
    this.#unsubscribe();
    clearTimeout(this.#retry);
    this.#awaited?.go();
    this.#reader.close();
  }

  #changed(changes: readonly TableChange[] | null, commit: number | null = null): void {
    if (changes === null) this.#isAllStale = true;
    for (const { table, keys } of changes ?? []) {
      if (keys === null) this.#isAllStale = true;
      for (const key of keys ?? []) mark(this.#stale, [table, ...(key as [string, string?])]);
    }
    this.#reported = commit ?? this.#reported;
    if (this.#reported >= (this.#awaited?.commit ?? Infinity)) this.#awaited?.go();
    if (changes?.length !== 0) this.#start();
  }

  #start(): void {
    if (this.#isDue) return;
    this.#isDue = true;
    this.#reading = this.#reading.then(() => this.#turn());
  }

  async #turn(): Promise<void> {
    this.#isDue = false;
    if (this.#isClosed) return;
    try {
      const updates = await this.#reader.longSnapshot((commit) => this.#read(commit));
      for (const update of updates) update();
      this.#state.publish();
      this.failure = null;
    } catch (error) {
      this.#isAllStale = true;
      const why = (error as Error).message;
      if (why !== this.failure) this.#log.error({ why }, "could not read the catalog's tables");
      this.failure = why;
      this.#retry = setTimeout(() => this.#start(), retryMs);
    }
  }

  async #read(commit: number): Promise<Update[]> {
    let rows = [...this.#stale.values()];
    let readsAll = this.#isAllStale;
    this.#stale = new Map();
    this.#isAllStale = false;
    // A stalled writer reports nothing, and noted rows must not wait for it.
    if (!readsAll && rows.length > 0 && commit > this.#reported) {
      await this.#reportsUpTo(commit);
      // These stay stale, since some may belong to commits after the snapshot.
      rows = [...rows, ...this.#stale.values()];
      readsAll = this.#isAllStale || commit > this.#reported;
    }
    if (this.#isClosed) return [];
    const slice = new TimeSlice();
    const updates: Update[] = [];
    const noted = this.#noted.values();
    this.#noted = new Map();
    for (const row of [...(readsAll ? this.#allRows() : rows), ...noted]) {
      updates.push(...this.#updatesOf(row));
      if (slice.isOver) await slice.next();
      if (this.#isClosed) return [];
    }
    return updates;
  }

  async #reportsUpTo(commit: number): Promise<void> {
    const { promise, resolve: go } = Promise.withResolvers<void>();
    const timer = setTimeout(go, reportWaitMs);
    this.#awaited = { commit, go };
    await promise;
    clearTimeout(timer);
    this.#awaited = null;
  }

  /** The rows in the tables and those in memory, which may have been deleted. */
  #allRows(): Iterable<Stale> {
    const all = new Map<string, Stale>();
    const rows = this.#reader.all<{ t: string; a: string; b: string | null }>(
      `SELECT 'catalog_nodes' AS t, name AS a, NULL AS b FROM catalog_nodes
       UNION ALL SELECT 'catalog_instances', node, id FROM catalog_instances
       UNION ALL SELECT DISTINCT 'catalog_instances', node, instance FROM catalog_checks
       UNION ALL SELECT 'catalog_keys', key, NULL FROM catalog_keys`,
    );
    for (const { t, a, b } of rows) mark(all, b === null ? [t, a] : [t, a, b]);
    for (const { name, instances, checksOf } of this.#state.nodes.values()) {
      mark(all, ["catalog_nodes", name]);
      for (const id of [...instances.keys(), ...checksOf.keys()])
        mark(all, ["catalog_instances", name, id]);
    }
    for (const key of [groupKey, ...this.#state.reserved.keys(), ...this.#state.keys.keys()])
      mark(all, ["catalog_keys", key]);
    return all.values();
  }

  /** Rows that are unchanged give none: updates cannot be spread over slices, so they should be few. */
  #updatesOf([table, first, second = ""]: Stale): Update[] {
    if (table === "catalog_keys") {
      const record = this.#reader.key(first);
      const isKnown = record !== null && isSame(this.#state.keys.get(first), record);
      return isKnown ? [] : [() => this.#state.setKey(first, record)];
    }
    if (table !== "catalog_checks") return this.#updatesWithChecks(first, second);
    const before = this.#state.nodes.get(first)?.checks.get(second)?.instance;
    const instances = new Set([before, this.#reader.check(first, second)?.instance]);
    return [...instances].flatMap((id) =>
      id === undefined ? [] : this.#updatesWithChecks(first, id),
    );
  }

  /** @param id "" for the node itself */
  #updatesWithChecks(node: string, id: string): Update[] {
    const checks = this.#reader.checks(node, id);
    if (id === "") {
      const record = this.#reader.node(node);
      return [() => this.#state.setNode(node, record, checks)];
    }
    const record = this.#reader.instance(node, id);
    const entry = this.#state.nodes.get(node);
    const known = entry?.checksOf.get(id) ?? [];
    const isKnown =
      isSame(entry?.instances.get(id), record) &&
      known.length === checks.length &&
      checks.every((check, i) => isSame(known[i], check));
    return isKnown ? [] : [() => this.#state.setInstance(node, id, record, checks)];
  }
}

function mark(rows: Map<string, Stale>, row: Stale): void {
  rows.set(JSON.stringify(row), row);
}

/** @param known has its indexes besides the row's columns */
function isSame(known: object | undefined, row: object | null): boolean {
  if (known === undefined || row === null) return known === undefined && row === null;
  return isDeepStrictEqual(known, { ...known, ...row });
}
