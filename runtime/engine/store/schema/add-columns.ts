/** Adds columns to an existing table. */
import { allColumnsOf, virtualColumn } from "../../../base/sqlite/table-info.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { tokenize } from "../../../../core/sql/sql-tokens.ts";
import { wordsOf } from "../../../../core/sql/token-lists.ts";
import { literal } from "./aside-schema.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { constantOf, defaultClause } from "./expression-defaults.ts";
import { type Checks, definitionsOf } from "./schema-diff.ts";
import { editSchema } from "./schema-edits.ts";

/**
 * Adds the columns, retrying those that fail: a generated column may be declared before the columns it uses, but SQLite
 * needs those first. They arrive together if a node skipped a version of the schema files.
 * @throws SQLite's error for the first column that cannot be added.
 */
export function addColumns(db: Db, table: string, definitions: readonly string[]): void {
  let left = definitions;
  while (left.length > 0) {
    const early: string[] = [];
    let why: unknown = null;
    for (const definition of left) {
      try {
        addColumn(db, table, definition);
      } catch (error) {
        why ??= error;
        early.push(definition);
      }
    }
    if (early.length === left.length) throw why;
    left = early;
  }
}

/** Works around SQLite accepting only constant defaults when the table has rows. */
function addColumn(db: Db, table: string, definition: string): void {
  const add = (sql: string) => db.exec(`ALTER TABLE ${quoteName(table)} ADD COLUMN ${sql}`);
  try {
    add(definition);
  } catch (error) {
    const clause = defaultClause(definition);
    if (clause === null || !/non-constant default/.test((error as Error).message)) throw error;
    const { from, to, expression } = clause;
    const constant = constantOf(expression);
    const written = constant === undefined ? "" : `DEFAULT (${literal(db, constant)})`;
    add(definition.slice(0, from) + written + definition.slice(to));
    if (constant === undefined) redefine(db, table, [definition]);
  }
}

/** Gives the rows of a local table the defaults of these new columns, where SQLite has left NULL. */
export function fillVaryingDefaults(db: Db, table: string, definitions: readonly string[]): void {
  const assignments = definitions.flatMap((definition) => {
    const expression = defaultClause(definition)?.expression;
    if (expression === undefined || constantOf(expression) !== undefined) return [];
    return `${quoteName(nameIn(definition))} = (${expression}\n)`;
  });
  if (assignments.length > 0) db.exec(`UPDATE ${quoteName(table)} SET ${assignments.join(", ")}`);
}

/**
 * Replaces the definitions of columns, all at once because SQLite reads the whole schema again after each edit. The new
 * ones must not change how any existing row is stored.
 */
export function redefine(db: Db, table: string, definitions: readonly string[]): void {
  const left = new Map(definitions.map((definition) => [nameIn(definition), definition]));
  rewrite(db, table, (sql) => {
    let next = sql;
    for (const old of definitionsIn(sql).toReversed()) {
      const column = foldCase(old.column ?? "");
      const definition = left.get(column);
      if (definition === undefined) continue;
      left.delete(column);
      next = next.slice(0, old.at) + definition + next.slice(old.at + old.sql.length);
    }
    if (left.size > 0) throw new Error(`no such column: ${table}.${[...left.keys()].join()}`);
    return next;
  });
}

/** Drops and adds CHECK constraints and foreign keys in the table's definition. */
export function changeChecks(db: Db, table: string, { dropped, added }: Checks): void {
  rewrite(db, table, (sql) => {
    let next = sql;
    for (const text of dropped) {
      const definitions = definitionsIn(next);
      const at = definitions.findIndex((one) => one.text === text);
      const [before, gone] = [definitions[at - 1], definitions[at]];
      if (before === undefined || gone === undefined)
        throw new Error(`«${text}» was not found in the stored definition of ${table}`);
      next = next.slice(0, before.at + before.sql.length) + next.slice(gone.at + gone.sql.length);
    }
    const last = definitionsIn(next).at(-1);
    const end = last === undefined ? 0 : last.at + last.sql.length;
    return next.slice(0, end) + added.map((one) => `, ${one}`).join("") + next.slice(end);
  });
}

function definitionsIn(sql: string): ReturnType<typeof definitionsOf>["definitions"] {
  const tokens = wordsOf(sql);
  return definitionsOf({ sql, tokens }).definitions;
}

/** Edits only the schema text. Call inside a transaction. */
function rewrite(db: Db, table: string, edit: (sql: string) => string): void {
  const { name, sql } = db
    .prepare("SELECT name, sql FROM sqlite_schema WHERE type = 'table' AND lower(name) = lower(?)")
    .get(table) as { readonly name: string; readonly sql: string };
  const next = edit(sql);
  editSchema(db, () => {
    db.prepare("UPDATE sqlite_schema SET sql = ? WHERE type = 'table' AND name = ?").run(
      next,
      name,
    );
  });
  db.prepare(`SELECT * FROM ${quoteName(table)}`);
}

/** The folded name of the column being defined. */
function nameIn(definition: string): string {
  const [first] = tokenize(definition);
  if (first?.kind !== "name" && first?.kind !== "string")
    throw new Error("a column definition has no name");
  return foldCase(first.name);
}

/**
 * Evaluates the VIRTUAL columns for all rows. SQLite adds such a column without checking existing rows, but later
 * rejects any row for which it fails.
 * @throws SQLite's error for the first existing row that fails.
 */
export function workOutColumns(db: Db, table: string): void {
  const columns = allColumnsOf(db, table).filter(({ hidden }) => hidden === virtualColumn);
  if (columns.length === 0) return;
  const values = columns.map(({ name }) => `count(${quoteName(name)})`).join(", ");
  db.prepare(`SELECT ${values} FROM ${quoteName(table)}`).get();
}
