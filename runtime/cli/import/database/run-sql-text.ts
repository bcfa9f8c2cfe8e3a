/**
 * Runs SQL text in a scratch database, which is then imported like any other. So the text may do all that SQLite does,
 * in any order, and nothing reaches the cluster unless all of it runs. It can reach no other file.
 *
 * It uses Node.js's SQLite, because the store's has no authorizer, and refuses the double-quoted strings of old scripts.
 */
import { constants, DatabaseSync } from "node:sqlite";
import Database from "better-sqlite3";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { columnsOf } from "../../../base/sqlite/table-info.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import { firstWord } from "../../../../core/sql/sql-text.ts";
import { type Input, wrongAt } from "../input.ts";
import { type SqlStatement, StatementSplitter } from "../../../../core/sql/sql-splitter.ts";

/** `.dump` creates virtual tables with `writable_schema`, and those read the last two. Other pragmas do nothing. */
const allowedPragmas = new Set(
  "locking_mode foreign_keys defer_foreign_keys recursive_triggers ignore_check_constraints writable_schema data_version page_size".split(
    " ",
  ),
);
/** These change no row. */
const skipped = new Set(["SELECT", "VALUES", "EXPLAIN", "ANALYZE", "REINDEX"]);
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
  const options = {
    enableForeignKeyConstraints: false,
    enableDoubleQuotedStringLiterals: true,
    defensive: false,
  };
  const db = new DatabaseSync(path, options);
  const borrowed = new Set<string>();
  let refusal: string | null = null;
  let beganAt = 0;
  let isPartlyCommitted = false;
  const authorize = (action: number, subject: string | null): number => {
    const name = foldCase(subject ?? "");
    if (action === constants.SQLITE_PRAGMA && !allowedPragmas.has(name)) {
      return constants.SQLITE_IGNORE;
    }
    const changes = action === constants.SQLITE_UPDATE || action === constants.SQLITE_DELETE;
    if (action === constants.SQLITE_ATTACH) refusal = otherFiles;
    else if ((changes || action === constants.SQLITE_READ) && borrowed.has(name)) {
      refusal = `an import can only insert into the cluster's table ${subject}; run this file with patina sql`;
    } else return constants.SQLITE_OK;
    return constants.SQLITE_DENY;
  };
  const run = (statement: SqlStatement): void => {
    const { sql, line } = statement;
    const fail = (why: string): Error => wrongAt(input.name, line, why);
    const verb = firstWord(sql);
    if (sql.startsWith("."))
      throw fail("commands of the sqlite3 shell are not run; remove this line");
    if (sql.includes("\0")) throw fail("the statement contains a NUL character");
    if (verb === "VACUUM" && /\bINTO\b/i.test(sql)) throw fail(otherFiles);
    if (verb === "VACUUM" || skipped.has(verb)) return;
    if (!db.isTransaction) [beganAt, isPartlyCommitted] = [line, false];
    if (isPartlyCommitted && (verb === "ROLLBACK" || verb === "RELEASE"))
      throw fail(`${verb} after this transaction's ALTER TABLE needs a newer Node.js`);
    try {
      if (verb === "ALTER") isPartlyCommitted = alter(db, path, sql) || isPartlyCommitted;
      else db.exec(sql);
    } catch (error) {
      const { message } = error as Error;
      const [, table = ""] = /^no such table: (?:main\.)?(.*)$/s.exec(message) ?? [];
      // ANALYZE, which is skipped, would have created it.
      if (table.startsWith("sqlite_stat")) return;
      const mayBorrow = table !== "" && verb !== "CREATE" && verb !== "ALTER" && verb !== "DROP";
      if (!mayBorrow || borrowed.has(foldCase(table)) || !borrow(db, node, table)) {
        throw fail(refusal ?? message + dialectHint(input));
      }
      borrowed.add(foldCase(table));
      run(statement);
    }
  };
  try {
    db.exec("PRAGMA synchronous = OFF; PRAGMA locking_mode = EXCLUSIVE");
    db.setAuthorizer(authorize);
    const splitter = new StatementSplitter();
    for await (const piece of input.text()) for (const one of splitter.split(piece)) run(one);
    for (const one of splitter.split(null)) run(one);
    if (db.isTransaction) {
      throw wrongAt(input.name, beganAt, "this transaction has no COMMIT; is the file cut short?");
    }
  } finally {
    db.close();
  }
}

/**
 * The SQLite of an older Node.js lacks forms of ALTER TABLE, so the store's has the last word.
 * @returns whether that took a commit
 */
function alter(db: DatabaseSync, path: string, sql: string): boolean {
  try {
    db.exec(sql);
    return false;
  } catch (error) {
    // Another connection would not see temporary objects.
    const hasTemporary = db.prepare("SELECT 1 FROM sqlite_temp_schema").get() !== undefined;
    if (hasTemporary || !(error as Error).message.endsWith("syntax error")) throw error;
  }
  const { isTransaction } = db;
  // A read ends the exclusive lock.
  db.exec(
    `${isTransaction ? "COMMIT;" : ""} PRAGMA locking_mode = NORMAL; SELECT 1 FROM sqlite_schema`,
  );
  const newer = new Database(path);
  try {
    newer.prepare(sql).run();
  } finally {
    newer.close();
  }
  db.exec(`PRAGMA locking_mode = EXCLUSIVE; ${isTransaction ? "BEGIN" : ""}`);
  return true;
}

function dialectHint({ head }: Input): string {
  const text = head.toString("latin1");
  const [, system, advice] = otherDialects.find(([sign]) => sign.test(text)) ?? [];
  return system === undefined
    ? ""
    : `; this looks like SQL for ${system}, and only SQLite's is read. ${advice}`;
}

/** Creates a stand-in for a table of the cluster. It has no key, so that the node generates those that are left out. */
function borrow(db: DatabaseSync, node: Db, table: string): boolean {
  const columns = columnsOf(node, table).map(({ name, dflt_value: value }) => {
    const fallback = value === null || /^[\w"]+$/.test(value) ? (value ?? "NULL") : `(${value}\n)`;
    return `${quoteName(name)} DEFAULT ${fallback}`;
  });
  if (columns.length > 0) db.exec(`CREATE TABLE ${quoteName(table)} (${columns.join(", ")})`);
  return columns.length > 0;
}
