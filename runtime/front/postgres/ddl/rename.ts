/** Implements ALTER … RENAME. As in PostgreSQL, constraints and sequences keep their names when their table or column is renamed. */
import type * as Pg from "libpg-query";
import { quoteName } from "../../../../core/sql/quoting.ts";
import { outlineCreate } from "../../../../core/sql/outline-create.ts";
import { SchemaDraft } from "../../../base/sqlite/schema-draft.ts";
import { changeSchemaSql } from "../../../engine/service/migration.ts";
import { objectsOf } from "../constraints.ts";
import { PgError } from "../errors.ts";
import { unsupported } from "../sql/tree.ts";
import { identifier } from "./column-types.ts";
import { claimColumn } from "./columns.ts";
import { moveComments, namesIn } from "./comments.ts";
import { type Draft, same, withoutIds } from "./draft.ts";
import { renameEnum } from "./enum-types.ts";
import { makeSerial, renameSequence, serialsOf } from "./serials.ts";
import { claimConstraint, constraintNamed, renameConstraint } from "./table-constraints.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import type { SchemaObject } from "../../../../core/schema/schema-source.ts";
import { namesReadBy } from "../../../base/sqlite/partial-copy.ts";
import { asidePrefix } from "../../../base/sqlite/schema-copy.ts";
import { parentsIn } from "../../../engine/store/schema/table-shapes.ts";

export function rename(draft: Draft, kind: string, statement: Pg.RenameStmt): void {
  const { relation, object, subname: part = "", newname: name = "", missing_ok } = statement;
  if (!/^(?:table|view|index|sequence|type|column|tabconstraint)$/.test(kind))
    throw unsupported(`ALTER ${kind.toUpperCase()}`);
  const subject = kind === "type" ? draft.unqualified(namesIn(object)) : draft.nameOf(relation);
  if (kind === "type") renameEnum(draft, subject, name);
  else if (!draft.kindOf(subject))
    return draft.skip(missing_ok, "42P01", `relation "${subject}" does not exist`);
  else if (kind === "column") {
    draft.column(subject, part);
    if (!same(part, name) || part === name) claimColumn(draft, subject, name);
    renameInTable(draft, subject, part, name);
    return moveComments(draft, subject, ["COLUMN", part], name);
  } else if (kind === "tabconstraint") {
    const constraint = constraintNamed(draft, subject, part);
    if (!constraint)
      throw new PgError("42704", `constraint "${part}" for table "${subject}" does not exist`);
    claimConstraint(draft, constraint, name);
    return renameConstraint(draft, constraint, name);
  } else renameRelation(draft, subject, name);
  moveComments(draft, subject, null, name);
}

function renameRelation(draft: Draft, former: string, name: string): void {
  const [kind, key, object] = [draft.kindOf(former), draft.key(former), draft.find(former)];
  if (!same(former, name) || former === name) draft.claim(name);
  if (kind === "table") return renameInTable(draft, former, null, name);
  if (key) return renameConstraint(draft, key, name);
  if (kind === "sequence") renameSequence(draft, former, name);
  if (object === undefined) return;
  const { sql, tokens } = object;
  const { at = 0, end = 0 } = tokens[outlineCreate(tokens).nameAt] ?? {};
  draft.put(former, sql.slice(0, at) + identifier(name) + sql.slice(end));
}

/** Lets SQLite rename it in a copy of the schema, which updates all references too. @param column null for the table itself */
function renameInTable(draft: Draft, table: string, column: string | null, name: string): void {
  draft.refuseBuiltIn(table);
  if (same(column ?? table, name)) {
    // SQLite refuses a name that differs only in case.
    const via = "pg_renamed";
    renameInTable(draft, table, column, via);
    return renameInTable(draft, column === null ? via : table, column && via, name);
  }
  draft.apply();
  const serials = serialsOf(draft, table);
  const near = objectsAround(draft.objects, table);
  using copy = new SchemaDraft(near.map(({ sql }) => sql));
  copy.run(
    `ALTER TABLE ${quoteName(table)} RENAME ${column === null ? "" : quoteName(column)} TO ${identifier(name)}`,
  );
  const renamed = new Map(copy.files().map(({ text }, i) => [near[i], text]));
  draft.objects = objectsOf(
    draft.objects.map((object) => renamed.get(object) ?? withoutIds(object)),
  );
  for (const { name: own, sequence, identity } of serials)
    makeSerial(
      draft,
      column === null ? name : table,
      same(column, own) ? name : own,
      sequence.name,
      identity,
    );
  // These CREATE statements record the former name in a `was` comment, so that the writer keeps the rows.
  draft.steps.push({ sql: changeSchemaSql, parameters: draft.statements });
  draft.unsent = null;
}

/** The objects that a rename may affect: all but the tables (and indexes) that no view, trigger or foreign key ties to it. */
function objectsAround(objects: readonly SchemaObject[], table: string): SchemaObject[] {
  const needed = new Set([
    foldCase(table),
    ...objects.flatMap(namesReadBy).map((name) => name.replace(asidePrefix, "")),
  ]);
  return objects.filter(
    (object) =>
      needed.has(foldCase(object.table)) ||
      (object.kind === "table" && parentsIn(object.sql).includes(foldCase(table))),
  );
}
