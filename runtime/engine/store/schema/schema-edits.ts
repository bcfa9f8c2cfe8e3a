/** Changes the schema by editing `sqlite_schema` directly, as described in sqlite.org/lang_altertable.html, section 7. */
import Database from "better-sqlite3";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { tokenize } from "../../../../core/sql/sql-tokens.ts";
import { closing } from "../../../base/closing.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { whileSchemaWritable } from "../file/writable-schema.ts";
import { isTable } from "../tables/rowid-clocks.ts";

/** Call inside a transaction. @param edit updates `sqlite_schema` */
export function editSchema(db: Db, edit: () => void): void {
  const version = db.pragma("schema_version", { simple: true }) as number;
  whileSchemaWritable(db, () => {
    edit();
    db.pragma(`schema_version = ${version + 1}`);
  });
}

/** A row of `sqlite_schema`. */
interface Entry {
  readonly db: "main" | "temp";
  readonly rowid: number;
  readonly type: string;
  readonly name: string;
  readonly owner: string;
  /** Null for the index of a constraint. */
  readonly sql: string | null;
}

function entriesWhere(db: Db, condition: string): Entry[] {
  return ["main", "temp"].flatMap((name) => {
    const columns = `'${name}' AS db, rowid, type, name, tbl_name AS owner, sql`;
    const select = `SELECT ${columns} FROM ${name}.sqlite_schema WHERE ${condition} ORDER BY rowid`;
    return db.prepare<[], Entry>(select).all();
  });
}

/**
 * Renames tables or columns quickly. For each ALTER TABLE … RENAME, SQLite parses the whole schema several times, including all
 * triggers. So `rename` runs on an empty copy of only the objects that may mention the tables, and their new SQL is written back.
 * Call inside a transaction, after `dropReaders`.
 */
export function renameOnCopy(db: Db, tables: readonly string[], rename: (copy: Db) => void): void {
  const entries = entriesAround(db, tables);
  using copy = closing(new Database(":memory:"));
  copy.pragma("foreign_keys = OFF");
  createAll(copy, entries);
  const before = entriesWhere(copy, "true");
  rename(copy);
  const after = entriesWhere(copy, "true");
  const keyOf = (entry: Entry): string => `${entry.db} ${entry.type} ${entry.name}`;
  const renamed = new Map(before.map((entry, i) => [keyOf(entry), after[i] as Entry]));
  writeBack(
    db,
    entries.map((entry) => [entry, renamed.get(keyOf(entry)) ?? entry]),
  );
}

/** The given tables, every object that may mention them, and the further tables without which those cannot be created. */
function entriesAround(db: Db, tables: readonly string[]): Entry[] {
  // However a name is quoted, its longest word stands alone in the text.
  const words = tables.map((name) =>
    name.split(/\W/).reduce((a, b) => (b.length > a.length ? b : a)),
  );
  const pattern = new RegExp(`\\b(?:${words.join("|")})\\b`, "i");
  const all = entriesWhere(db, "type <> 'view' AND name NOT GLOB 'sqlite_s*'");
  const naming = new Set(all.filter(({ sql, owner }) => pattern.test(sql ?? `ON ${owner}`)));
  const needed = new Set<string>();
  for (const { type, owner, sql } of naming) {
    needed.add(foldCase(owner));
    for (const token of type === "trigger" ? tokenize(sql ?? "") : [])
      if ("name" in token) needed.add(foldCase(token.name));
  }
  return all.filter(
    (entry) => naming.has(entry) || (entry.type === "table" && needed.has(foldCase(entry.name))),
  );
}

function createAll(copy: Db, entries: readonly Entry[]): void {
  // A virtual table creates its shadow tables itself.
  const rank = ({ type, sql }: Entry): number =>
    type !== "table" ? 2 : sql?.startsWith("CREATE VIRTUAL") ? 0 : 1;
  for (const { db, type, name, sql } of entries.toSorted((a, b) => rank(a) - rank(b))) {
    if (sql === null || (type === "table" && isTable(copy, name))) continue;
    copy.exec(db === "temp" && type !== "index" ? sql.replace("CREATE", "CREATE TEMP") : sql);
  }
}

function writeBack(db: Db, pairs: readonly (readonly [from: Entry, to: Entry])[]): void {
  if (isTable(db, "sqlite_sequence")) {
    const names = new Map(pairs.map(([from, to]) => [from.owner, to.owner]));
    const counters = db.prepare<[], { rowid: number; name: string }>(
      "SELECT rowid, name FROM main.sqlite_sequence",
    );
    const move = db.prepare("UPDATE main.sqlite_sequence SET name = ? WHERE rowid = ?");
    for (const { rowid, name } of counters.all()) move.run(names.get(name) ?? name, rowid);
  }
  editSchema(db, () => {
    for (const [from, { name, owner, sql }] of pairs) {
      if (from.name === name && from.sql === sql) continue;
      const update = `UPDATE ${from.db}.sqlite_schema SET name = ?, tbl_name = ?, sql = ? WHERE rowid = ?`;
      db.prepare(update).run(name, owner, sql, from.rowid);
    }
  });
}
