/** A follower of a table's updates that keeps a copy of the rows, as a cache does. */
import type Database from "better-sqlite3";
import { cellsOf } from "../../../runtime/engine/live/process/scheduling/query-runner.ts";
import type { RowUpdate, UpdateSink } from "../../../runtime/engine/service/live.ts";
import type { ServiceError } from "../../../runtime/engine/service/node-service.ts";
import { quoteName } from "../../../core/sql/quoting.ts";

export class TableFollower implements UpdateSink {
  readonly table: string;
  readonly #reader: Database.Database;
  readonly #select: string;
  readonly #keyWidth: number;
  readonly #told = new Set<string>();
  #rows: ReadonlyMap<string, string>;
  ended: ServiceError | null = null;

  constructor(reader: Database.Database, table: string) {
    this.table = table;
    this.#reader = reader;
    const names = (where: string): string[] => {
      const sql = `SELECT name FROM pragma_table_xinfo(?) WHERE ${where} ORDER BY pk`;
      return (reader.prepare(sql).pluck().all(table) as string[]).map(quoteName);
    };
    const key = names("pk > 0");
    this.#keyWidth = key.length;
    const columns = [...key, ...names("pk = 0 AND hidden = 0")];
    this.#select = `SELECT ${columns.join(", ")} FROM ${quoteName(table)}`;
    this.#rows = this.#read();
  }

  take(updates: readonly RowUpdate[]): void {
    for (const { key } of updates) this.#told.add(key);
  }

  end(why: ServiceError): void {
    this.ended = why;
  }

  /** @throws Error if the stream is still open, though the table, a column or a row has changed unreported. */
  check(): void {
    if (this.ended !== null) return;
    const now = this.#read();
    for (const key of new Set([...now.keys(), ...this.#rows.keys()])) {
      if (now.get(key) === this.#rows.get(key) || this.#told.has(key)) continue;
      throw new Error(`row ${key} of ${this.table} has changed, and no update says so`);
    }
    this.#rows = now;
    this.#told.clear();
  }

  #read(): ReadonlyMap<string, string> {
    const rows = this.#reader.prepare(this.#select).raw().safeIntegers().all() as unknown[][];
    return new Map(rows.map((row) => [cellsOf(row.slice(0, this.#keyWidth)), cellsOf(row)]));
  }
}
