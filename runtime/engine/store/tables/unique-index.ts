/** The UNIQUE constraints and indexes of a replicated table, other than its primary key. */
import { quoteName } from "../../../../core/sql/quoting.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import type { TableSchema } from "../../../../core/crdt/schema.ts";
import { textOf, wordsOf } from "../../../../core/sql/token-lists.ts";
import { outlineTable } from "../../../../core/sql/outline-table.ts";
import { columnsIn } from "../../../../core/sql/outline-expression.ts";
import { outlineIndex } from "../../../../core/sql/outline-create.ts";
import type { Db } from "../../../base/sqlite/db.ts";

export interface UniqueIndex {
  readonly name: string;
  /** The stored columns that the index depends on; in index order for a plain index. */
  readonly columns: readonly string[];
  /** The collation of each column of a plain index: BINARY, NOCASE or RTRIM. */
  readonly collations: readonly string[];
  /** Whether it has expressions, generated columns or a WHERE, so that only SQLite can detect conflicts in it. */
  readonly workedOut: boolean;
}

interface IndexRow {
  readonly name: string;
  readonly unique: number;
  readonly origin: "c" | "u" | "pk";
  readonly partial: number;
}

interface IndexColumn {
  readonly cid: number;
  readonly name: string | null;
  readonly coll: string;
  readonly key: number;
}

export function uniqueIndexesOf(db: Db, schema: TableSchema): UniqueIndex[] {
  const { name: table } = schema;
  const stored = new Set(schema.columns.map(({ name }) => name));
  const indexes = db.prepare("SELECT * FROM pragma_index_list(?)").all(table) as IndexRow[];
  return indexes
    .filter(({ unique, origin }) => unique === 1 && origin !== "pk")
    .map(({ name, partial }) => {
      const columns = db.prepare("SELECT * FROM pragma_index_xinfo(?)").all(name) as IndexColumn[];
      const keys = columns.filter(({ key }) => key === 1);
      const names = keys.flatMap((column) => column.name ?? []);
      const collations = keys.map(({ coll }) => coll);
      const isPlain = partial === 0 && keys.every((column) => stored.has(column.name ?? ""));
      if (isPlain) return { name, columns: names, collations, workedOut: false };
      const read = columnsRead(db, schema, [...names, ...namesInIndex(db, name)]);
      return { name, columns: read, collations, workedOut: true };
    })
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}

/** As SQL: the condition for a row to be in the index, and values that are equal for rows that conflict in it. */
export function indexedBy(db: Db, index: UniqueIndex): { terms: string[]; where: string } {
  const sql = statementOf(db, "index", index.name);
  const outline = outlineIndex(wordsOf(sql));
  const written = outline.terms.map(({ value }) => textOf(sql, value));
  const keys = db.prepare("SELECT * FROM pragma_index_xinfo(?) WHERE key").all(index.name);
  const terms = (keys as IndexColumn[]).map(({ name, coll }, i) => {
    const fold = { nocase: "lower", rtrim: "rtrim" }[foldCase(coll)] ?? "";
    return `${fold}(${name === null ? written[i] : quoteName(name)})`;
  });
  return { terms, where: textOf(sql, outline.where) || "1" };
}

/** The stored columns among `names`, plus those that the generated ones among them are computed from. */
function columnsRead(db: Db, schema: TableSchema, names: readonly string[]): string[] {
  const generated = generatedColumns(db, schema.name);
  const read = new Set(names.map(foldCase));
  for (const name of read) for (const other of generated.get(name) ?? []) read.add(foldCase(other));
  return schema.columns.map(({ name }) => name).filter((name) => read.has(foldCase(name)));
}

/** The names in each column's generating expression, by case-folded column name. */
function generatedColumns(db: Db, table: string): ReadonlyMap<string, readonly string[]> {
  const sql = statementOf(db, "table", table);
  return new Map(
    outlineTable(wordsOf(sql)).definitions.map(({ column, clauses }) => [
      foldCase(column ?? ""),
      columnsIn(clauses.find(({ kind }) => kind === "AS")?.body ?? []),
    ]),
  );
}

function namesInIndex(db: Db, index: string): string[] {
  const { terms, where } = outlineIndex(wordsOf(statementOf(db, "index", index)));
  return [...terms.map(({ value }) => value), where].flatMap(columnsIn);
}

/** The CREATE statement of a table or index; empty for an index that SQLite created for a constraint. */
export function statementOf(db: Db, type: "table" | "index", name: string): string {
  const sql = db.prepare("SELECT sql FROM sqlite_schema WHERE type = ? AND name = ?").pluck();
  return (sql.get(type, name) as string | null) ?? "";
}
