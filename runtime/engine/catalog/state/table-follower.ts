/**
 * Keeps the in-memory `CatalogState` current with the catalog's tables. The store reports which rows changed; they are read again
 * by key. All rows of one turn (one pass of reading) come from one snapshot and change at once, so that the catalog shows only
 * states that the database has had (OR01).
 */
import type { Logger } from "../../observe/logger.ts";
import type { NodeService, TableChange } from "../../service/node-service.ts";
import { TimeSlice } from "../../../base/process/time-slice.ts";
import { type CatalogState, noUpdate, type Update } from "./catalog-state.ts";
import { readChanged, readWhole } from "./read-update.ts";
import { StaleRows } from "./stale-rows.ts";
import type { TableReader } from "./table-reader.ts";

const tables = new Set(["catalog_nodes", "catalog_instances", "catalog_checks", "catalog_keys"]);
const retryMs = 1000;
/** If a snapshot's commits are not reported within this time, any row may have changed. */
const reportWaitMs = 1000;

export class TableFollower {
  readonly #state: CatalogState;
  readonly #reader: TableReader;
  readonly #log: Logger;
  readonly #unsubscribe: () => void;
  #stale = new StaleRows();
  /** Rows that have changed only through notes, which announce changes that the file lacks (`core/stall`). */
  #noted = new StaleRows();
  #isAllStale = true;
  /** The last commit whose changed rows have all been reported. */
  #reported = 0;
  /** Set while a turn waits for reports. */
  #awaited: { readonly commit: number; readonly go: () => void } | null = null;
  /** Resolves when the most recently scheduled turn ends. `#isDue` is true until that turn begins. */
  #reading: Promise<void> = Promise.resolve();
  #isDue = false;
  /** Whether every reported change has been applied to the state. */
  #isIdle = false;
  #retry: NodeJS.Timeout | undefined;
  #isClosed = false;
  /** Why the tables cannot be read; null if they can. The state then stays as it was. */
  failure: string | null = null;

  /** The follower takes over the state's reader, and closes it in `close`. */
  constructor(node: Pick<NodeService, "onChange">, state: CatalogState, log: Logger) {
    this.#state = state;
    this.#reader = state.file.reader;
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

  /** Takes any row to have changed, including those whose change has not been reported yet. */
  reread(): void {
    this.#changed(null);
  }

  /** Call when the reader gives other values for these rows, although no commit has changed them. */
  refresh(rows: readonly (readonly [table: string, ...key: string[]])[]): void {
    for (const [table, ...key] of rows) this.#noted.add(table, key);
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
    for (const { table, keys, fates } of changes ?? []) {
      if (keys === null) this.#isAllStale = true;
      keys?.forEach((key, i) => this.#stale.add(table, key as string[], fates?.[i] === "insert"));
    }
    this.#reported = commit ?? this.#reported;
    if (this.#reported >= (this.#awaited?.commit ?? Infinity)) this.#awaited?.go();
    if (changes?.length !== 0) this.#start();
    else if (this.#isIdle && commit !== null) this.#caughtUpTo(commit);
  }

  #caughtUpTo(commit: number): void {
    const { file } = this.#state;
    file.reportedCommit = file.publishedCommit = Math.max(file.reportedCommit, commit);
  }

  #start(): void {
    const { file } = this.#state;
    file.reportedCommit = file.publishedCommit = -1;
    this.#isIdle = false;
    if (this.#isDue) return;
    this.#isDue = true;
    this.#reading = this.#reading.then(() => this.#turn());
  }

  async #turn(): Promise<void> {
    this.#isDue = false;
    if (this.#isClosed) return;
    try {
      // The update is put in before the snapshot ends, so that nothing newer is read in between.
      await this.#reader.longSnapshot(async () => {
        const update = await this.#read(this.#reader.commit);
        if (this.#isClosed) return;
        this.#state.apply(update);
        this.failure = null;
        this.#isIdle = !this.#isDue;
        if (this.#isIdle) this.#caughtUpTo(this.#reported);
      });
    } catch (error) {
      this.#isAllStale = true;
      const why = (error as Error).message;
      if (why !== this.failure) this.#log.error({ why }, "could not read the catalog's tables");
      this.failure = why;
      this.#retry = setTimeout(() => this.#start(), retryMs);
    }
  }

  /** Reads the stale rows from the snapshot at `commit`. It first waits to learn which rows the commits up to that one changed. */
  async #read(commit: number): Promise<Update> {
    const rows = this.#stale;
    let isWhole = this.#isAllStale;
    this.#stale = new StaleRows();
    this.#isAllStale = false;
    // A stalled writer reports nothing, and noted rows must not wait for it.
    if (!isWhole && !rows.isEmpty && commit > this.#reported) {
      await this.#reportsUpTo(commit);
      // These stay stale, since some may belong to commits after the snapshot.
      rows.addAll(this.#stale);
      isWhole = this.#isAllStale || commit > this.#reported;
    }
    const hasAllReports = isWhole || commit <= this.#reported;
    rows.addAll(this.#noted);
    this.#noted = new StaleRows();
    const update = noUpdate(isWhole);
    const slice = new TimeSlice();
    const steps = this.#steps(rows, update, hasAllReports ? commit : -1);
    while (!this.#isClosed && steps.next().done !== true) if (slice.isOver) await slice.next();
    return update;
  }

  /** @param reportedCommit the last commit of which `rows` has all changes, or -1 if the snapshot is ahead of the reports */
  *#steps(rows: StaleRows, update: Update, reportedCommit: number): Generator<void> {
    const state = this.#state;
    for (const row of rows.rows()) yield state.file.reported(...row);
    if (update.isWhole) state.file.reportedAll();
    state.file.reportedCommit = reportedCommit;
    yield* update.isWhole ? readWhole(state, update) : readChanged(state, rows, update);
  }

  async #reportsUpTo(commit: number): Promise<void> {
    const { promise, resolve: go } = Promise.withResolvers<void>();
    const timer = setTimeout(go, reportWaitMs);
    this.#awaited = { commit, go };
    await promise;
    clearTimeout(timer);
    this.#awaited = null;
  }
}
