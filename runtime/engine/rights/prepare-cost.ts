/**
 * Estimates from a statement's words, without asking SQLite, whether it can be prepared within a few milliseconds.
 * Planning time grows quadratically, cubically or worse in some constructs: 30 joins in 1 kB took 1.2 s of CPU time,
 * 900 windows in 35 kB took 5.9 s, and nothing can interrupt it. So only statements with few of these may be prepared
 * on a shared thread. Overcounting, such as commas in function arguments, only costs a round trip to another process.
 */
import { upperCase } from "../../../core/sql/sql-tokens.ts";
import { foldCase } from "../../../core/schema/parse-schema.ts";
import type { Definition } from "../../base/sqlite/analysis/opened-tables.ts";
import { eachPart } from "../../../core/sql/sql-text.ts";

/** Names, terms and values are not counted; only the length limits them. */
const maxLength = 4096;
const maxTables = 5;
const maxQueries = 6;
const maxWindows = 3;
/** One window over 400 columns took 70 ms. */
const maxWindowedLength = 1000;
/** The limit on a query's length times its `copies`. */
const maxCopiedLength = 250_000;

/** Keywords that end a list of tables. */
const endsTables = new Set(["WHERE", "GROUP", "ORDER", "HAVING", "LIMIT", "SET", "VALUES"]);
const writes = new Set(["INSERT", "REPLACE", "UPDATE", "DELETE"]);

/** Counts of the constructs that are slow to plan. */
interface Size {
  tables: number;
  queries: number;
  windows: number;
  /**
   * SQLite copies a result column's expression for each use of its name, and for each position in ORDER BY or GROUP BY.
   * Nested queries multiply that, so this is the product of the most uses in each SELECT.
   */
  copies: number;
}

/** Counts the uses of each name in one SELECT. */
class Uses {
  readonly #counts = new Map<string, number>();
  most = 1;

  count(word: string): void {
    // Any term after BY may be a position.
    if (word === "," && !this.#counts.has("BY")) return;
    const key = word === "," ? "BY" : word;
    const count = (this.#counts.get(key) ?? 0) + 1;
    this.#counts.set(key, count);
    this.most = Math.max(this.most, count);
  }
}

/** A view counts as its SELECT, and a write includes the triggers that it fires. */
export class PrepareCost {
  readonly #views = new Map<string, readonly string[]>();
  readonly #triggers = new Map<string, string[]>();
  readonly #sizes = new Map<string, Size>();

  constructor(definitions: readonly Definition[]) {
    for (const { type, name, table, sql } of definitions) {
      const on = foldCase(table);
      if (type === "view") this.#views.set(foldCase(name), [sql]);
      else if (type === "trigger") this.#triggers.set(on, [...(this.#triggers.get(on) ?? []), sql]);
    }
  }

  isCheap(sql: string): boolean {
    if (sql.length > maxLength) return false;
    const size = this.#sizeOf(sql);
    if (size.windows > 0 && sql.length > maxWindowedLength) return false;
    if (size.queries > 0 && size.copies * sql.length > maxCopiedLength) return false;
    return size.tables <= maxTables && size.queries <= maxQueries && size.windows <= maxWindows;
  }

  #sizeOf(sql: string): Size {
    const size = { tables: 0, queries: 0, windows: 0, copies: 1 };
    const names: string[] = [];
    let inTables = false;
    let uses = new Uses();
    const allUses = [uses];
    /** The state outside each open parenthesis: a list of tables goes on after a subquery. */
    const outside: [boolean, Uses][] = [];
    let isWrite = false;
    const use = (name: string): void => {
      names.push(name);
      uses.count(upperCase(name));
    };
    const take = (text: string, at: number): void => {
      if (text === "(") outside.push([inTables, uses]);
      else if (text === ")") [inTables, uses] = outside.pop() ?? [inTables, uses];
      else if (text === "," && inTables) size.tables++;
      if (text === ",") uses.count(text);
      if (text === "(" || text === ")" || text === ",") return;
      // One build of SQLite has variables such as $a(…), inside which a quote does not start a string.
      if (/^[:@$#]/.test(text) && /[(:]/.test(sql.charAt(at + text.length))) size.tables = Infinity;
      const word = upperCase(text);
      if (word === "FROM" || word === "JOIN") {
        size.tables++;
        inTables = true;
      } else if (word === "SELECT") {
        size.queries++;
        allUses.push((uses = new Uses()));
        inTables = false;
      } else if (word === "OVER" || word === "WINDOW") size.windows++;
      // Each clause of an upsert is compiled as a statement of its own.
      else if (word === "CONFLICT") size.queries++;
      else if (endsTables.has(word)) inTables = false;
      else if (writes.has(word)) isWrite = true;
      use(text);
    };
    eachPart(sql, take, use);
    for (const { most } of allUses) size.copies *= most;
    for (const name of names) {
      add(size, this.#sizeOfNamed(this.#views, name));
      if (isWrite) add(size, this.#sizeOfNamed(this.#triggers, name));
    }
    return size;
  }

  /** The combined size of the definitions with this name. */
  #sizeOfNamed(definitions: ReadonlyMap<string, readonly string[]>, name: string): Size | null {
    if (definitions.size === 0) return null;
    const folded = foldCase(name);
    const texts = definitions.get(folded);
    if (texts === undefined) return null;
    const key = `${definitions === this.#views ? "view" : "trigger"} ${folded}`;
    const known = this.#sizes.get(key);
    if (known !== undefined) return known;
    const size = { tables: 0, queries: 0, windows: 0, copies: 1 };
    // Cache first to stop recursion: a definition names itself, and a trigger may write to its own table.
    this.#sizes.set(key, size);
    for (const text of texts) add(size, this.#sizeOf(text));
    return size;
  }
}

function add(size: Size, more: Size | null): void {
  if (more === null) return;
  size.tables += more.tables;
  size.queries += more.queries;
  size.windows += more.windows;
  size.copies *= more.copies;
}
