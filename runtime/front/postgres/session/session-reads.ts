/**
 * Records what a session has read, and when, because a migration tool may decide from any query which migrations to run. A read is
 * outdated if another node's migration has arrived since, and other nodes have changed one of the tables read (TU12).
 */
import type { Statement } from "../../../engine/service/node-service.ts";
import { sizeOfStatements } from "../../../engine/service/query-rules.ts";
import { plainValue } from "../../../engine/service/request-fingerprint.ts";
import { isHistoryTable } from "../../../engine/service/migration-lock/history-tables.ts";

/** Beyond these limits, queries are tracked only by table, so running one again does not replace its earlier, outdated run. */
const maxQueries = 256;
const maxQueryBytes = 2048;

export interface Read {
  /** The tables that the query read, in lower case. Null if they are not known, or are system catalogs. */
  readonly tables: readonly string[] | null;
  /** When the query ran (`machineMs`). `migrations` is how many migrations of other nodes had arrived by then. */
  readonly atMs: number;
  migrations: number;
}

/** Whether other nodes have changed the table's rows on this node since a `machineMs` time. */
export type HasChanged = (table: string, sinceMs: number) => boolean;

export class SessionReads {
  /** The last run of each query. */
  readonly #queries = new Map<string, Read>();
  /** For queries that exceed the limits of `#queries`: the earliest one on each table. The key is "" if the table is unknown. */
  readonly #unlisted = new Map<string, Read>();
  /** By table, the last query. */
  readonly #last = new Map<string, Read>();
  /** By table, a query that found it missing, or a read inherited from an earlier session. Reading the table removes the entry. */
  readonly #missed = new Map<string, Read>();

  get tables(): string[] {
    return [...this.#last.keys()];
  }

  /** The last read of each table. If there is none, "" holds a read of the system catalogs, which may have sought a table. */
  get latest(): Map<string, Read> {
    const ofCatalogs = this.#queries.values().find(({ tables }) => tables === null);
    const latest = new Map([...this.#missed, ...this.#last]);
    return latest.size === 0 && ofCatalogs !== undefined ? new Map([["", ofCatalogs]]) : latest;
  }

  ran(query: Statement, read: Read): void {
    for (const table of read.tables ?? []) {
      this.#last.set(table, read);
      this.#missed.delete(table);
      this.#missed.delete("");
    }
    if (sizeOfStatements([query]) <= maxQueryBytes) {
      const key = query.sql + JSON.stringify(Object.values(query.parameters).map(plainValue));
      if (this.#queries.size < maxQueries || this.#queries.has(key))
        return void this.#queries.set(key, read);
    }
    for (const table of read.tables ?? [""])
      if (!this.#unlisted.has(table)) this.#unlisted.set(table, read);
  }

  /** A tool may conclude from a missing table that no migration has run. */
  missed(table: string, read: Read): void {
    if (this.#missed.size < maxQueries) this.#missed.set(table, read);
  }

  /** Whether `review` can find anything. */
  mayBeOutdated(migrations: number): boolean {
    if (this.#last.keys().some(isHistoryTable)) return true;
    return [this.#queries, this.#unlisted, this.#last, this.#missed].some((reads) =>
      reads.values().some((read) => read.migrations !== migrations),
    );
  }

  /**
   * Discards the outdated queries.
   * @returns whether there were any, and the tables whose last read is outdated. These stay so until they are read again
   */
  review(migrations: number, hasChanged: HasChanged): { hadOutdated: boolean; tables: string[] } {
    /** Also stamps a read that is still current, so that it is not checked again until the next migration arrives. */
    const isOutdated = (read: Read): boolean => {
      // Some tools record a migration after its commit, so the record may arrive by itself.
      if (read.migrations === migrations && !read.tables?.some(isHistoryTable)) return false;
      if (read.tables?.some((table) => hasChanged(table, read.atMs)) ?? true) return true;
      read.migrations = migrations;
      return false;
    };
    let hadOutdated = false;
    for (const reads of [this.#queries, this.#unlisted, this.#missed])
      for (const [key, read] of reads) {
        if (!isOutdated(read)) continue;
        reads.delete(key);
        hadOutdated = true;
      }
    const tables = [...this.#last].flatMap(([table, read]) =>
      isOutdated(read) && hasChanged(table, read.atMs) ? table : [],
    );
    return { hadOutdated, tables };
  }
}
