/**
 * Keeps the query planner's statistics for user tables current: row counts and index selectivity
 * (sqlite.org/lang_analyze.html). A table is analysed again once it has grown or shrunk a lot. Only a few thousand
 * entries per index are read, which takes milliseconds at any size. The store's own tables get no statistics: its
 * statements use keys, and their plans must not change.
 */
import { hasRowid } from "../../../base/sqlite/table-info.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import type { Db, StatementCache } from "../../../base/sqlite/db.ts";
import type { Engine } from "./engine.ts";
import { rowidName } from "../tables/rowid-clocks.ts";

/** A table is analysed again when its row count has grown or shrunk by this factor. */
const another = 4;
/** Entries read per index. With a limit SQLite keeps no value samples, which would make it replan for each value. */
const entries = 4000;
/** The minimum time between two analyses, since each makes readers reconnect. */
const pauseMs = 60_000;

export class Statistics {
  readonly #engine: Engine;
  #nextMs = 0;

  constructor(engine: Engine) {
    this.#engine = engine;
  }

  /** @returns whether any table was due and has been analysed. */
  run(nowMs: number): boolean {
    if (nowMs < this.#nextMs) return false;
    const { db } = this.#engine;
    const due = this.#dueTables();
    if (due.length === 0) return false;
    this.#nextMs = nowMs + pauseMs;
    this.#engine.inTransaction(() => {
      const usual = db.pragma("analysis_limit", { simple: true }) as number;
      db.pragma(`analysis_limit = ${entries}`);
      for (const table of due) this.#analyse(table);
      db.pragma(`analysis_limit = ${usual}`);
      // Other connections reload statistics only after a schema change.
      db.exec("CREATE VIEW patina_looked AS SELECT 1; DROP VIEW patina_looked");
    });
    return true;
  }

  #analyse(table: string): void {
    const { db, plans } = this.#engine;
    const rows = plans.get(table)?.sum.rows;
    const hasIndex = db.prepare("SELECT 1 FROM pragma_index_list(?)").get(table) !== undefined;
    if (rows === undefined || hasIndex) {
      db.exec(`ANALYZE main.${quoteName(table)}`);
      return;
    }
    // For a table without an index, store the row count directly: SQLite would read the whole table to count. This
    // statement creates and loads `sqlite_stat1`.
    const load = "ANALYZE main.sqlite_schema";
    db.exec(load);
    db.prepare("DELETE FROM sqlite_stat1 WHERE tbl = ?").run(table);
    if (rows > 0)
      db.prepare("INSERT INTO sqlite_stat1 VALUES (?, NULL, ?)").run(table, String(rows));
    db.exec(load);
  }

  #dueTables(): string[] {
    const known = knownRows(this.#engine.statements);
    return this.#tableSizes().flatMap(({ name, rows }) => {
      const before = known.get(name);
      const isDue =
        before === undefined
          ? rows >= this.#engine.thresholds.analyzeFromRows
          : rows > before * another || rows < before / another;
      return isDue ? [name] : [];
    });
  }

  /** The row count of each table. The store keeps no count for local tables, so their last rowid is the estimate. */
  #tableSizes(): { readonly name: string; readonly rows: number }[] {
    const { db, plans, statements } = this.#engine;
    const local = statements
      .pluck("SELECT name FROM patina_object WHERE kind = 'table' AND local = 1")
      .all() as string[];
    return [
      ...[...plans.values()].map(({ schema, sum }) => ({ name: schema.name, rows: sum.rows })),
      ...local.map((name) => ({ name, rows: lastRowid(db, name) })),
    ];
  }
}

function lastRowid(db: Db, table: string): number {
  if (!hasRowid(db, table)) return 0;
  const last = db
    .prepare(`SELECT max(${rowidName}) FROM ${quoteName(table)}`)
    .pluck()
    .get();
  return Number(last ?? 0);
}

/** Each table's row count at its last analysis. */
function knownRows(statements: StatementCache): ReadonlyMap<string, number> {
  // A query of `sqlite_schema` would read all of it.
  const has = statements.pluck("SELECT 1 FROM pragma_table_info('sqlite_stat1', 'main')").get();
  if (has === undefined) return new Map();
  const rows = statements
    .get("SELECT tbl, max(CAST(stat AS INTEGER)) FROM sqlite_stat1 GROUP BY tbl")
    .raw()
    .all() as [string, number][];
  return new Map(rows);
}
