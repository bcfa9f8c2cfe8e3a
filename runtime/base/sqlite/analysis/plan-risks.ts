/**
 * Detects statements that SQLite may re-plan for other parameter values. It does so when a value decides which index is
 * useful: with LIKE and GLOB, partial indexes, LIMIT, and value statistics (sqlite.org/c3ref/prepare.html). The cost of
 * such a program is known only for the current values. A false positive costs time; a false negative could block a
 * thread.
 */
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import type { Preparer } from "./bytecode.ts";

const parameter = /[?:@$]/;
/** Matches both the operators and the functions. A literal LIMIT is the same in every run. */
const planning = /\b(?:like|glob)\b/i;
const limiting = /\b(?:limit|offset)\b/i;
const planningView = /\b(?:like|glob|limit)\b/i;
const partial = /\bwhere\b/i;
/** A name with these characters can be quoted in several ways, so a text search could miss it. */
const quotes = /["'`\]]/;
/** SQLite's table of sampled index values. A node's own ANALYZE does not fill it. */
const samples = "sqlite_stat4";

interface SchemaRow {
  readonly type: string;
  readonly name: string;
  readonly table: string;
  readonly sql: string;
}

export class PlanRisks {
  /** Tables and views that make a statement risky if it names them, in lower case. */
  readonly #names = new Set<string>();
  /** Whether every statement with a parameter is risky. */
  readonly #everywhere: boolean;

  /** @param connection must have a read transaction open. */
  constructor(connection: Preparer) {
    const rows = connection
      .prepare("SELECT type, name, tbl_name AS 'table', ifnull(sql, '') AS sql FROM sqlite_schema")
      .all() as SchemaRow[];
    const views = rows.filter(({ type }) => type === "view");
    for (const { type, table, sql } of rows) {
      if (type === "index" && partial.test(sql)) this.#names.add(foldCase(table));
    }
    for (const { name, sql } of views) if (planningView.test(sql)) this.#names.add(foldCase(name));
    // A view that uses a risky table or view is risky too.
    for (let before = -1; before < this.#names.size; ) {
      before = this.#names.size;
      for (const { name, sql } of views) if (this.#mentions(sql)) this.#names.add(foldCase(name));
    }
    const oddNames = [...this.#names].some((name) => quotes.test(name));
    this.#everywhere =
      oddNames || (rows.some(({ name }) => name === samples) && hasRows(connection, samples));
  }

  mayChange(sql: string): boolean {
    if (!parameter.test(sql)) return false;
    if (this.#everywhere || planning.test(sql) || this.#mentions(sql)) return true;
    const limit = sql.search(limiting);
    return limit >= 0 && parameter.test(sql.slice(limit));
  }

  #mentions(sql: string): boolean {
    const text = foldCase(sql);
    for (const name of this.#names) if (text.includes(name)) return true;
    return false;
  }
}

function hasRows(connection: Preparer, table: string): boolean {
  return connection.prepare(`SELECT 1 FROM ${table} LIMIT 1`).all().length > 0;
}
