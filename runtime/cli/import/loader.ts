/**
 * Writes the rows of an import through a node's API. The next batch is read while the node works on one, but only one is sent at a
 * time: rows may depend on earlier ones, and after an error exactly the rows before it are written.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { type PatinaClient, PatinaError, type Transacted } from "../../client/client.ts";
import { CliError, exitCodes } from "../common/exit-codes.ts";
import { type ExistingTables, existingTables } from "./existing-tables.ts";
import { type Batch, hashOf, type Journal } from "./journal.ts";
import type { Group, Item, OnConflict, Source } from "./source.ts";
import { bytesOf, type Manner, type Part, partsOf, tableOf } from "./statements.ts";

/** Larger batches gain little, and keep other writers waiting. */
const batchBytes = 512 * 1024;
const overloadTries = 30;

export interface Tally {
  /** Rows written, by table. */
  readonly tables: Map<string, number>;
  /** The number of rows that were not written because they, or their keys, exist. */
  existing: number;
  /** Rows and statements that the journal shows as written by an earlier run. */
  earlier: number;
  /** The last item known to be written. */
  last: Item | null;
}

export interface Loading {
  readonly client: PatinaClient;
  readonly journal: Journal | null;
  readonly onConflict: OnConflict;
  /** The value of `--key`. */
  readonly key: string | undefined;
  readonly tally: Tally;
  readonly placeOf: (item: Item) => string;
  /** Called for each group (rows that must share a transaction), even one that an earlier run has written. */
  readonly onRead?: (group: Group) => void;
  readonly onBatch: (written: readonly Group[]) => void;
  readonly note: (text: string) => void;
  readonly signal: AbortSignal | undefined;
}

export class Loader {
  readonly #job: Loading;
  #manner: Manner;
  #limit = batchBytes;
  #source: Source | null = null;
  #tables: ExistingTables = () => undefined;

  constructor(job: Loading) {
    this.#job = job;
    this.#manner = job.onConflict === "fail" ? "insert" : job.onConflict;
  }

  /** @throws CliError, PatinaError */
  async load(source: Source): Promise<void> {
    const { client, key, journal, signal } = this.#job;
    this.#source = source;
    if (this.#manner !== "insert") this.#tables = await existingTables(client, key);
    let writing = Promise.resolve();
    let batch: Group[] = [];
    let bytes = 0;
    const send = async (): Promise<void> => {
      const groups = batch;
      [batch, bytes] = [[], 0];
      await writing;
      if (signal?.aborted === true) throw new CliError(exitCodes.interrupted, "interrupted");
      if (groups.length === 0) return;
      const earlier = journal?.earlier.shift();
      writing = earlier === undefined ? this.#write(groups) : this.#resume(groups, earlier);
      // The next `send` throws it.
      writing.catch(() => {});
    };
    try {
      for await (const groups of source.read()) {
        for (const group of groups) {
          if (group.length === 0) continue;
          this.#job.onRead?.(group);
          batch.push(group);
          bytes += bytesOf(group);
          const length = journal?.earlier[0]?.groups;
          if (length === undefined ? bytes >= this.#limit : batch.length >= length) await send();
        }
        // A source that never waits would keep the request from being sent.
        await new Promise(setImmediate);
      }
    } catch (error) {
      // The rows before a wrong one are written, unless they are only a part of an earlier batch.
      if ((journal?.earlier.length ?? 0) === 0) await send();
      await writing;
      throw error;
    }
    await send();
    await writing;
    journal?.add("finished");
  }

  /** Compares these groups with an earlier run's batch: skips them if it was written, and resends them if its outcome is unknown. */
  async #resume(groups: readonly Group[], earlier: Batch): Promise<void> {
    const { tally, placeOf, note } = this.#job;
    const journal = this.#job.journal as Journal;
    const place = placeOf(groups[0]?.[0] as Item);
    if (hashOf(groups) !== earlier.hash) {
      if (!journal.wasFinished || journal.isOfSameContent || tally.last !== null) {
        throw new CliError(
          exitCodes.failure,
          `${place}: the rows from here on differ from those that an earlier run imported. ` +
            "To add all rows of this file as new ones, use --again; to replace the earlier rows, delete them first",
        );
      }
      journal.discard();
      note("other rows were imported from here before; these are added to them");
      await this.#write(groups);
    } else if (earlier.isWritten === true) {
      for (const group of groups) tally.earlier += group.length;
      tally.last = groups.at(-1)?.at(-1) ?? null;
      this.#job.onBatch([]);
    } else {
      journal.checkCanResend(earlier, place);
      await this.#write(groups, earlier.key);
    }
  }

  /** Halves a batch that is refused, until the group at fault is found and all before it are written. */
  async #write(groups: readonly Group[], key?: string): Promise<void> {
    const pragmas = this.#source?.pragmas?.().map((sql) => ({ sql, values: [], items: [] })) ?? [];
    const parts: Part[] = [...pragmas, ...partsOf(groups, this.#manner, this.#tables)];
    const error = await this.#attempt(groups, parts, key);
    if (error === null) return;
    const [item] = parts[error.statement ?? -1]?.items ?? [];
    const hasKey = item !== undefined && "target" in item && item.target.key.length > 0;
    if (this.#manner === "insert" && hasKey && (isDuplicate(error) || isOfValues(error))) {
      this.#manner = "fail";
      return await this.#write(groups);
    }
    const [group = []] = groups;
    if (groups.length === 1) throw this.#refusal(item ?? (group[0] as Item), group.length, error);
    if (error.status === 413) this.#limit = Math.max(1024, this.#limit / 2);
    const half = groups.length >> 1;
    await this.#write(groups.slice(0, half));
    await this.#write(groups.slice(half));
  }

  /** @returns the error if the rows themselves are refused. */
  async #attempt(
    groups: readonly Group[],
    parts: readonly Part[],
    earlierKey: string | undefined,
  ): Promise<PatinaError | null> {
    const { journal, tally } = this.#job;
    let results: Transacted["results"] = [];
    try {
      ({ results } = await this.#transact(parts, earlierKey ?? journal?.begin(groups)));
    } catch (error) {
      if (!(error instanceof PatinaError)) throw error;
      // `key_reused`: an earlier run has written these rows, by other statements.
      if (error.code !== "key_reused") {
        const isRefused = error.code === "sql" || error.code === "refused" || error.status === 413;
        if (isRefused || (!error.mayHaveRun && earlierKey === undefined)) journal?.add("refused");
        if (isRefused) return error;
        throw error;
      }
    }
    journal?.add("written");
    for (const [i, { items, isSecond }] of parts.entries()) {
      const [first] = items;
      if (first === undefined || !("target" in first)) continue;
      const written = results[i]?.rows_affected ?? items.length;
      tally.tables.set(tableOf(first), (tally.tables.get(tableOf(first)) ?? 0) + written);
      tally.existing += (isSecond === true ? 0 : items.length) - written;
    }
    tally.last = groups.at(-1)?.at(-1) ?? null;
    this.#job.onBatch(groups);
    return null;
  }

  /** The client retries for a moment. A bulk load is more patient with a node that is busy. */
  async #transact(parts: readonly Part[], key: string | undefined): Promise<Transacted> {
    const statements = parts.map(({ sql, values }) => [sql, values] as const);
    const options = key === undefined ? {} : { idempotencyKey: key };
    for (let tries = 1; ; tries++) {
      try {
        return await this.#job.client.transaction(statements, options);
      } catch (error) {
        const isBusy =
          error instanceof PatinaError &&
          !error.mayHaveRun &&
          (error.code === "overloaded" || error.code === "schema_changed");
        if (!isBusy || tries === overloadTries || this.#job.signal?.aborted === true) throw error;
        await sleep(1000);
      }
    }
  }

  #refusal(item: Item, together: number, error: PatinaError): CliError {
    const columns = "target" in item ? item.target.columns : [];
    // SQLite names the columns in its message, as `table.column` or inside a CHECK.
    const detail = error.message.split("failed: ")[1] ?? error.message.split(" column ")[1] ?? "";
    const words = new Set(detail.split(/[^\p{L}\p{N}_]+/u));
    const named = columns.filter((name) => words.has(name) || detail.endsWith(`.${name}`));
    const place = this.#job.placeOf(item);
    const where =
      together > 1
        ? `${place} or a row that must be written with it`
        : `${place}${named.length === 0 ? "" : `, column ${named.join(", ")}`}`;
    const hint =
      isDuplicate(error) && "target" in item && this.#job.onConflict === "fail"
        ? "the table has another row with this value; --on-conflict skip keeps that row, --on-conflict update overwrites it"
        : (this.#hintForLacking(item, named, error) ?? error.hint);
    return new CliError(
      exitCodes.failure,
      `${where}: ${error.message}${hint === null ? "" : ` (${hint})`}`,
    );
  }

  /** @param named the columns of the file that the error names */
  #hintForLacking(item: Item, named: readonly string[], error: PatinaError): string | null {
    if (!("target" in item) || named.length > 0 || error.sqlite !== notNull) return null;
    return this.#job.onConflict === "fail"
      ? "the file lacks this column; to change rows that exist, use --on-conflict update"
      : "the table has no row with this key, and a new row needs this column";
  }
}

const notNull = "SQLITE_CONSTRAINT_NOTNULL";

/** Whether a NOT NULL or CHECK failed. SQLite reports these before a duplicate key, so the row may exist all the same. */
function isOfValues({ sqlite }: PatinaError): boolean {
  return sqlite === notNull || sqlite === "SQLITE_CONSTRAINT_CHECK";
}

function isDuplicate({ sqlite }: PatinaError): boolean {
  return sqlite === "SQLITE_CONSTRAINT_PRIMARYKEY" || sqlite === "SQLITE_CONSTRAINT_UNIQUE";
}
