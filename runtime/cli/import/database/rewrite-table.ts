/** Rewrites an imported table's definition so that it meets the rules for replicated tables (docs/develop/tables.md). */
import { misspeltPolicies } from "../../../../core/schema/misspelt-policy.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { allColumnsOf, type Column, columnsOf, keyOf } from "../../../base/sqlite/table-info.ts";
import { definitionsOf } from "../../../engine/store/schema/schema-diff.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import { listAt, nameOf } from "../../../../core/sql/token-lists.ts";
import { sameName } from "../../schema/schema-model.ts";
import { hasRow } from "./source-file.ts";
import type { StatementEdit } from "./statement-edit.ts";

/** The name of the key that a table without a usable one gets. Its values are the rowids of the source. */
export function addedKeyOf(db: Db, table: string): string {
  const columns = allColumnsOf(db, table);
  let name = "rownum";
  while (columns.some((column) => sameName(column.name, name))) name += "_";
  return name;
}

/** @param isReferenced whether some foreign key refers to the table. */
export function rewriteTable(db: Db, edit: StatementEdit, isReferenced: boolean): void {
  if (/^[^(]*patina:\s*local\b/.test(edit.sql)) return;
  edit.backwards((at) => {
    if (edit.has(at, "AUTOINCREMENT")) {
      edit.replace(at, at + 1);
      edit.note("removed AUTOINCREMENT; new rows get keys that are unique across nodes");
    } else if (edit.has(at, "ON", "CONFLICT")) {
      const action = edit.nameAt(at + 2).toUpperCase();
      edit.replace(at, at + 3);
      if (action === "ABORT") return;
      edit.note(`removed ON CONFLICT ${action}; write INSERT OR ${action} in your statements`);
    }
  });
  if (keyOf(db, edit.name).length === 0) findKey(db, edit);
  else mendKey(db, edit, isReferenced);
  for (const { at: offset, text } of misspeltPolicies(edit.sql).toReversed()) {
    const at = edit.tokens.findIndex((token) => token.at === offset);
    if (at < 0) continue;
    edit.replace(endOfType(edit, at), endOfType(edit, at), " /* patina: lww */");
    edit.note(`marked the type ${text} of ${edit.nameAt(at)} as not a merge policy`);
  }
}

interface IndexColumn {
  readonly name: string;
  readonly coll: string;
}

/** The columns of each PRIMARY KEY (`pk`) or UNIQUE (`u`) constraint. A rowid key has no index. */
function indexesOf(db: Db, table: string, origin: "pk" | "u"): IndexColumn[][] {
  const parts = db
    .prepare(
      `SELECT l.seq, x.name, x.coll FROM pragma_index_list(?) AS l, pragma_index_xinfo(l.name) AS x
       WHERE l.origin = ? AND x.key ORDER BY l.seq DESC, x.seqno`,
    )
    .all(table, origin) as (IndexColumn & { readonly seq: number })[];
  return [...Map.groupBy(parts, ({ seq }) => seq).values()];
}

const listOf = (columns: readonly { readonly name: string }[]): string =>
  columns.map(({ name }) => quoteName(name)).join(", ");

/** A UNIQUE constraint becomes the key if there is a suitable one: equal inserts on two nodes then give one row. */
function findKey(db: Db, edit: StatementEdit): void {
  const columns = columnsOf(db, edit.name);
  const fits = ({ name, coll }: IndexColumn): boolean => {
    const column = columns.find((one) => one.name === name);
    if (column?.notnull !== 1 || !hasType(column) || !sameName(coll, "binary")) return false;
    // As the key, an INTEGER column would be the rowid, which holds only integers.
    const others = `${quoteName(edit.name)} WHERE typeof(${quoteName(name)}) <> 'integer'`;
    return !sameName(column.type, "integer") || !hasRow(db, others);
  };
  const unique = indexesOf(db, edit.name, "u").find((index) => index.every(fits));
  const at = edit.tokens.findIndex((_, i) => {
    return edit.has(i, "UNIQUE") && unique !== undefined && isOn(edit, i, unique);
  });
  if (unique === undefined || at < 0) {
    addKey(db, edit, "it has no primary key");
    return;
  }
  edit.replace(at, at + 1, "PRIMARY KEY");
  edit.note(`made UNIQUE (${unique.map(({ name }) => name).join(", ")}) the primary key`);
}

/** Whether the UNIQUE at token `at` is on exactly these columns. */
function isOn(edit: StatementEdit, at: number, columns: readonly IndexColumn[]): boolean {
  if (!edit.has(at + 1, "(")) {
    const [from, to] = definitionOf(edit, columns[0]?.name ?? "");
    return columns.length === 1 && from < at && at < to;
  }
  const listed = listAt(edit.tokens, at + 1).map(([name, ...more]) =>
    more.length === 0 ? nameOf(name) : null,
  );
  return (
    listed.length === columns.length &&
    columns.every(({ name }, i) => sameName(listed[i] ?? "", name))
  );
}

function mendKey(db: Db, edit: StatementEdit, isReferenced: boolean): void {
  const table = quoteName(edit.name);
  const [key = []] = indexesOf(db, edit.name, "pk");
  const columns = columnsOf(db, edit.name).filter(({ name }) => key.some((k) => k.name === name));
  const collated = key.filter(({ coll }) => !sameName(coll, "binary"));
  const withNull = columns.find(({ name }) =>
    hasRow(db, `${table} WHERE ${quoteName(name)} IS NULL`),
  );
  // Rows may refer to 'abc' as 'ABC', so a referenced key has to keep its collation.
  if (withNull !== undefined || (collated.length > 0 && isReferenced)) {
    const at = edit.find(0, "PRIMARY", "KEY");
    const hasOrder = edit.has(at + 2, "ASC") || edit.has(at + 2, "DESC");
    edit.replace(at, at + (hasOrder ? 3 : 2), "UNIQUE");
    const why =
      withNull === undefined ? `COLLATE ${collated[0]?.coll}` : `NULL in ${withNull.name}`;
    addKey(db, edit, `its primary key has ${why} and is now a UNIQUE constraint`);
    return;
  }
  for (const column of columns) {
    const { name } = column;
    if (column.notnull === 0) {
      const [, end] = definitionOf(edit, name);
      edit.replace(end, end, " NOT NULL");
      edit.note(`added NOT NULL to the key column ${name}`);
    }
    if (hasType(column)) continue;
    const holdsOnly = (type: string): boolean =>
      hasRow(db, table) && !hasRow(db, `${table} WHERE typeof(${quoteName(name)}) <> '${type}'`);
    // A BLOB column converts no value.
    const type = holdsOnly("text") ? "TEXT" : holdsOnly("integer") ? "INT" : "BLOB";
    const [at] = definitionOf(edit, name);
    edit.replace(at + 1, endOfType(edit, at), column.type === "" ? ` ${type}` : type);
    edit.note(`gave the key column ${name} the type ${type}`);
  }
  if (collated.length === 0) return;
  const removeCollations = (from: number, to: number): void => {
    for (let at = to - 1; at > from; at--) if (edit.has(at, "COLLATE")) edit.replace(at, at + 2);
  };
  const list = edit.find(0, "PRIMARY", "KEY") + 2;
  removeCollations(list, edit.afterParentheses(list));
  for (const { name } of columns) removeCollations(...definitionOf(edit, name));
  const known = collated.filter(({ coll }) => /^(nocase|rtrim)$/i.test(coll));
  const parts = key.map((k) => quoteName(k.name) + (known.includes(k) ? ` COLLATE ${k.coll}` : ""));
  const end = edit.afterParentheses(edit.find(0, "(")) - 1;
  if (known.length > 0) edit.replace(end, end, `, UNIQUE (${parts.join(", ")})`);
  edit.note(
    `moved COLLATE ${collated[0]?.coll} from the primary key to a UNIQUE constraint; write it in queries that compare ${listOf(collated)}`,
  );
}

function hasType({ type }: Column): boolean {
  return type !== "" && !sameName(type, "any");
}

function addKey(db: Db, edit: StatementEdit, why: string): void {
  const name = addedKeyOf(db, edit.name);
  const [, end] = definitionOf(edit, allColumnsOf(db, edit.name).at(-1)?.name ?? "");
  edit.replace(end, end, `, ${name} INTEGER PRIMARY KEY`);
  const at = edit.find(edit.afterParentheses(edit.find(0, "(")), "WITHOUT");
  if (edit.has(at - 1, ",")) edit.replace(at - 1, at + 2);
  else if (at >= 0) edit.replace(at, at + (edit.has(at + 2, ",") ? 3 : 2));
  edit.note(`added the column ${name} INTEGER PRIMARY KEY, because ${why}`);
}

/** The index of the first token of a column's definition, and the index after its last. */
function definitionOf(edit: StatementEdit, column: string): [number, number] {
  const { at = 0, sql = "" } =
    definitionsOf(edit).definitions.find((one) => sameName(one.column ?? "\0", column)) ?? {};
  const indexOf = (offset: number): number => edit.tokens.findIndex((token) => token.at >= offset);
  return [indexOf(at), indexOf(at + sql.length)];
}

const afterType =
  "CONSTRAINT PRIMARY NOT NULL UNIQUE CHECK DEFAULT COLLATE REFERENCES GENERATED AS".split(" ");

/** @param column the index of the column's name. */
function endOfType(edit: StatementEdit, column: number): number {
  let at = column + 1;
  while (edit.nameAt(at) !== "" && !afterType.some((word) => edit.has(at, word))) at++;
  return edit.afterParentheses(at);
}

/** Removes the foreign key that SQLite numbers `id`; it counts from the last. */
export function removeForeignKey(edit: StatementEdit, id: number): void {
  const at = referenceAt(edit, id);
  let end = edit.afterParentheses(at + 2);
  for (;;) {
    if (edit.has(end, "ON")) end += edit.has(end + 2, "SET") || edit.has(end + 2, "NO") ? 4 : 3;
    else if (edit.has(end, "MATCH") || edit.has(end, "INITIALLY")) end += 2;
    else if (edit.has(end, "DEFERRABLE") || edit.has(end, "NOT", "DEFERRABLE")) end++;
    else break;
  }
  const start = edit.tokens.findIndex((_, i) => {
    return edit.has(i, "FOREIGN", "KEY") && edit.afterParentheses(i + 2) === at;
  });
  edit.removeConstraint(start < 0 ? at : start, end);
}

/** Names the columns that a foreign key refers to, if it relies on a primary key that has changed. */
export function nameParentColumns(edit: StatementEdit, id: number, to: readonly string[]): void {
  const at = referenceAt(edit, id) + 2;
  if (!edit.has(at, "(")) edit.replace(at, at, ` (${to.map(quoteName).join(", ")})`);
}

function referenceAt(edit: StatementEdit, id: number): number {
  const all = edit.tokens.flatMap((_, at) => (edit.has(at, "REFERENCES") ? at : []));
  return all.at(-1 - id) as number;
}
