/** Applies PostgreSQL's DROP statements to a transaction's draft of the schema, including what CASCADE drops with them. */
import type * as Pg from "libpg-query";
import { type SchemaObject, targetOf } from "../../../../core/schema/schema-source.ts";
import { isPunctuation, isWord, quoteName } from "../../../../core/sql/quoting.ts";
import { wordsOf } from "../../../../core/sql/token-lists.ts";
import { columnsIn } from "../../../../core/sql/outline-expression.ts";
import { SchemaDraft } from "../../../base/sqlite/schema-draft.ts";
import { PgError } from "../errors.ts";
import type { Constraint } from "../constraints.ts";
import { unsupported } from "../sql/tree.ts";
import { moveComments, namesIn } from "./comments.ts";
import { type Draft, same } from "./draft.ts";
import { leaveSequence, serialsOf } from "./serials.ts";
import {
  dropConstraint,
  referencesTo,
  refuseDependents,
  renameConstraint,
} from "./table-constraints.ts";

const mentions = (sql: string, column: string): boolean =>
  columnsIn(wordsOf(sql)).some((name) => same(name, column));

function viewsOf(draft: Draft, relation: string): SchemaObject[] {
  const isSource = (i: number, { tokens }: SchemaObject): boolean =>
    !isPunctuation(tokens[i + 1], ".") &&
    !isPunctuation(tokens[i - 1], ".") &&
    !isWord(tokens[i - 1], "AS");
  return draft.objects.filter(
    (view) =>
      view.kind === "view" &&
      !same(view.name, relation) &&
      view.tokens.some(
        (token, i) => token.kind === "name" && same(token.name, relation) && isSource(i, view),
      ),
  );
}

/** The generated columns and the views that use a column. */
export function readersOf(
  draft: Draft,
  table: string,
  column: string,
): { name: string; isView: boolean }[] {
  const generated = draft
    .constraints(table)
    .flatMap((one) =>
      one.kind === "generated" && mentions(one.expression, column)
        ? { name: one.columns[0] ?? "", isView: false }
        : [],
    );
  if (viewsOf(draft, table).length === 0) return generated;
  // SQLite finds the uses when it renames the column.
  using copy = new SchemaDraft(draft.statements);
  copy.run(`ALTER TABLE ${quoteName(table)} RENAME ${quoteName(column)} TO pg_sought`);
  const views = copy
    .files()
    .filter(({ name, text }) => name.startsWith("view ") && text.includes("pg_sought"));
  return [
    ...generated,
    ...views.map(({ name }) => ({ name: name.slice("view ".length), isView: true })),
  ];
}

/** The constraints and indexes that use any of these columns. */
export function constraintsOn(
  draft: Draft,
  table: string,
  columns: readonly string[],
): Constraint[] {
  const uses = (one: Constraint, column: string): boolean =>
    one.kind === "index"
      ? mentions([...one.terms.map(({ text }) => text), one.where].join(), column)
      : one.kind !== "generated" && one.columns.some((name) => same(name, column));
  return draft.constraints(table).filter((one) => columns.some((column) => uses(one, column)));
}

export function dropColumn(draft: Draft, table: string, column: string, cascades: boolean): void {
  const readers = readersOf(draft, table, column);
  refuseDependents(`column ${column} of table ${table}`, readers, cascades);
  for (const { name, isView } of readers) {
    if (isView) dropRelation(draft, name, true);
    else dropColumn(draft, table, name, true);
  }
  for (const one of constraintsOn(draft, table, [column]).toReversed())
    dropConstraint(draft, one, cascades);
  if (draft.columns(table).length === 1)
    throw unsupported("a table without columns", "Drop the table, or add the new column first.");
  leaveSequence(draft, table, column, true);
  draft.editParts(table, (parts) => parts.filter((part) => !same(part.column, column)));
  moveComments(draft, table, ["COLUMN", column], null);
  draft.apply(table);
}

/** @param together the relations that the statement names */
function dropRelation(
  draft: Draft,
  name: string,
  cascades: boolean,
  together: readonly string[] = [],
): void {
  const kind = draft.find(name)?.kind;
  const [views, keys] = [viewsOf(draft, name), referencesTo(draft, name)];
  const others = [...views, ...keys].filter(
    ({ table }) => !together.some((one) => same(one, table)),
  );
  refuseDependents(`${kind} ${name}`, others, cascades);
  for (const key of keys.toReversed()) renameConstraint(draft, key, null);
  for (const serial of kind === "table" ? serialsOf(draft, name) : [])
    leaveSequence(draft, name, serial.name, true);
  for (const object of draft.objects.filter((one) => same(targetOf(one), name))) {
    draft.put(object.name, null);
    draft.putList("comments", object.name, []);
  }
  for (const view of views) dropRelation(draft, view.name, true);
}

export function drop(
  draft: Draft,
  kind: string,
  { objects = [], behavior, missing_ok }: Pg.DropStmt,
): void {
  if (!/^(?:table|view|index|sequence|type|extension)$/.test(kind))
    throw unsupported(`DROP ${kind.toUpperCase()}`);
  const cascades = behavior === "DROP_CASCADE";
  const names = (kind === "extension" ? [] : objects)
    .map((node) => draft.unqualified(namesIn(node)))
    .filter((name) => {
      const found = kind === "type" ? draft.enums.has(name) && kind : draft.kindOf(name);
      if (!found)
        draft.skip(
          missing_ok,
          /index|type/.test(kind) ? "42704" : "42P01",
          `${kind} "${name}" does not exist`,
        );
      else if (found !== kind)
        throw new PgError("42809", `"${name}" is not of the kind ${kind}`, {
          hint: `Use DROP ${found.toUpperCase()}.`,
        });
      return found;
    });
  for (const name of names) {
    if (kind === "index") {
      if (draft.key(name))
        throw new PgError("2BP01", `cannot drop index ${name} because a constraint requires it`, {
          hint: "Drop the constraint instead.",
        });
      const index = draft.constraints().find((one) => one.kind === "index" && same(one.name, name));
      if (index) dropConstraint(draft, index, cascades);
    } else if (kind === "sequence") {
      const columns = draft.sequence(name)?.columns ?? [];
      refuseDependents(`sequence ${name}`, columns, cascades && !columns[0]?.identity);
      for (const column of columns) leaveSequence(draft, column.table, column.name, true);
      draft.put(name, null);
    } else if (kind === "type") {
      const columns = [
        ...draft.enumColumns().filter((one) => one.name === name),
        ...draft.enumArrays(name),
      ];
      refuseDependents(
        `type ${name}`,
        columns.map(({ table, column }) => ({ name: `${table}.${column}` })),
        cascades,
      );
      for (const { table, column } of columns) dropColumn(draft, table, column, true);
      draft.enums.delete(name);
    } else dropRelation(draft, name, cascades, names);
    draft.putList("comments", name, []);
  }
  // Apply the drop now, so that a later table of the same name does not inherit the rows.
  if (kind === "table") for (const name of names) draft.apply(name);
}
