/**
 * Runs SQL text in a scratch database, which is then imported like any other. So the text may do all that SQLite does,
 * in any order, and nothing reaches the cluster unless all of it runs. It can reach no other file.
 *
 * It uses the store's SQLite, so the text means what it means to a node, on any version of Node.js.
 */
import Database from "better-sqlite3";
import { closing } from "../../../base/closing.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { columnsOf } from "../../../base/sqlite/table-info.ts";
import { isPunctuation, quoteName } from "../../../../core/sql/quoting.ts";
import { eachPart, firstWord, lexemes } from "../../../../core/sql/sql-text.ts";
import { type Input, wrongAt } from "../input.ts";
import { type SqlStatement, StatementSplitter } from "../../../../core/sql/sql-splitter.ts";
import { nameOf, wordsOf } from "../../../../core/sql/token-lists.ts";
import { explain } from "../../../base/sqlite/analysis/bytecode.ts";
import { tablesVisited } from "../../../base/sqlite/analysis/opened-tables.ts";
import { runWithStrings } from "./double-quotes.ts";

/** `.dump` creates virtual tables with `writable_schema`. Other pragmas do nothing. */
const allowedPragmas = new Set(
  "foreign_keys defer_foreign_keys recursive_triggers ignore_check_constraints writable_schema".split(
    " ",
  ),
);
/** Statements that are skipped, because they change no row. */
const skipped = new Set(["SELECT", "VALUES", "EXPLAIN", "ANALYZE", "REINDEX", "VACUUM"]);
/** No other statement reaches SQLite. */
const allowedVerbs = new Set(
  "INSERT REPLACE UPDATE DELETE WITH CREATE ALTER DROP BEGIN COMMIT END ROLLBACK SAVEPOINT RELEASE".split(
    " ",
  ),
);
const otherDialects = [
  [
    /PostgreSQL|^SET (?:client_encoding|search_path)|FROM stdin;|^\\c /im,
    "PostgreSQL",
    "Run it there, and import the output of pg_dump",
  ],
  [
    /MySQL|MariaDB|^\/\*!\d{5}|\bENGINE ?=|^USE [`\w]+;/im,
    "MySQL",
    "Save each table with mysql --batch, and import those files",
  ],
] as const;
const otherFiles = "an imported file cannot use other files; remove this statement";

/** @param node the cluster's tables. The text may insert into them without creating them. @throws CliError */
export async function runSqlText(input: Input, path: string, node: Db): Promise<void> {
  // `writable_schema` has no effect in the safe mode.
  using db = closing(new Database(path).unsafeMode());
  const script = new Script(db, node);
  let beganAt = 0;
  const run = ({ sql, line }: SqlStatement): void => {
    if (!db.inTransaction) beganAt = line;
    try {
      if (shouldRun(sql)) script.run(sql);
    } catch (error) {
      const hint = error instanceof Refusal ? "" : dialectHint(input);
      throw wrongAt(input.name, line, (error as Error).message + hint);
    }
  };
  db.exec("PRAGMA foreign_keys = OFF; PRAGMA synchronous = OFF; PRAGMA locking_mode = EXCLUSIVE");
  const splitter = new StatementSplitter();
  for await (const piece of input.text()) for (const one of splitter.split(piece)) run(one);
  for (const one of splitter.split(null)) run(one);
  if (db.inTransaction) {
    throw wrongAt(input.name, beganAt, "this transaction has no COMMIT; is the file cut short?");
  }
}

/** The statement may be valid, but an import does not run it. */
class Refusal extends Error {}

/** @returns false for a statement that is skipped. @throws if it is refused, or is none of SQLite's. */
function shouldRun(sql: string): boolean {
  const verb = firstWord(sql);
  if (sql.startsWith("."))
    throw new Refusal("commands of the sqlite3 shell are not run; remove this line");
  if (sql.includes("\0")) throw new Refusal("the statement contains a NUL character");
  if (allowedVerbs.has(verb)) return true;
  if (verb === "ATTACH" || verb === "DETACH" || (verb === "VACUUM" && /\bINTO\b/i.test(sql)))
    throw new Refusal(otherFiles);
  if (verb === "PRAGMA") {
    const words = wordsOf(sql);
    const name = nameOf(words[isPunctuation(words[2], ".") ? 3 : 1]);
    return allowedPragmas.has(foldCase(name ?? ""));
  }
  const first = lexemes(sql).find(({ text }) => text !== ";");
  if (skipped.has(verb) || first === undefined) return false;
  throw new Error(`near "${first.text.slice(0, 40)}": syntax error`);
}

/** Runs statements, and gives them an empty stand-in for each table of the cluster that they insert into. */
class Script {
  readonly #db: Db;
  readonly #node: Db;
  readonly #borrowed = new Set<string>();
  #mayHaveTriggers = false;

  constructor(db: Db, node: Db) {
    this.#db = db;
    this.#node = node;
  }

  run(sql: string): void {
    const verb = firstWord(sql);
    this.#mayHaveTriggers ||= verb === "CREATE" && hasWord(sql, /^trigger$/i);
    try {
      runWithStrings(this.#db, sql, (text) => this.#execute(text));
    } catch (error) {
      const [, table = ""] =
        /^no such table: (?:main\.)?(.*)$/s.exec((error as Error).message) ?? [];
      // ANALYZE, which is skipped, would have created it.
      if (table.startsWith("sqlite_stat")) return;
      const mayBorrow = table !== "" && verb !== "CREATE" && verb !== "ALTER" && verb !== "DROP";
      if (!mayBorrow || this.#borrowed.has(foldCase(table))) throw error;
      if (!borrow(this.#db, this.#node, table)) throw error;
      this.#borrowed.add(foldCase(table));
      this.run(sql);
    }
  }

  #execute(sql: string): void {
    if (this.#borrowed.size > 0) this.#refuseOtherUse(sql);
    // `prepare` refuses a second statement, which nothing has checked. `exec` frees its memory at once.
    if (/;\s*\S/.test(sql)) this.#db.prepare(sql).run();
    else this.#db.exec(sql);
  }

  /** A stand-in lacks the cluster's rows, so only an INSERT does to it what the text means. */
  #refuseOtherUse(sql: string): void {
    // Most of a large file is plain rows, whose bytecode would take longer to list than to run.
    const isPlain = firstWord(sql) === "INSERT" && !hasWord(sql, /^(select|in)$/i);
    if (isPlain && !this.#mayHaveTriggers) return;
    const visited = tablesVisited(this.#db, explain(this.#db, sql)());
    const table = visited.find((name) => this.#borrowed.has(foldCase(name)));
    if (table === undefined) return;
    throw new Refusal(
      `an import can only insert into the cluster's table ${table}; run this file with patina sql`,
    );
  }
}

function hasWord(sql: string, word: RegExp): boolean {
  let isFound = false;
  eachPart(sql, (text) => {
    isFound ||= word.test(text);
  });
  return isFound;
}

function dialectHint({ head }: Input): string {
  const text = head.toString("latin1");
  const [, system, advice] = otherDialects.find(([sign]) => sign.test(text)) ?? [];
  return system === undefined
    ? ""
    : `; this looks like SQL for ${system}, and only SQLite's is read. ${advice}`;
}

/** Creates a stand-in for a table of the cluster. It has no key, so that the node generates those that are left out. */
function borrow(db: Db, node: Db, table: string): boolean {
  const columns = columnsOf(node, table).map(({ name, dflt_value: value }) => {
    const fallback = value === null || /^[\w"]+$/.test(value) ? (value ?? "NULL") : `(${value}\n)`;
    return `${quoteName(name)} DEFAULT ${fallback}`;
  });
  if (columns.length > 0) db.exec(`CREATE TABLE ${quoteName(table)} (${columns.join(", ")})`);
  return columns.length > 0;
}
