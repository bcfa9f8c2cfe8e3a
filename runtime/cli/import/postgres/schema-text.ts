/** Writes an imported PostgreSQL dump's tables, indexes and views in SQLite's SQL, and notes whatever loses its meaning. */
import type * as Pg from "libpg-query";
import { as } from "../../../front/postgres/sql/tree.ts";
import { columnType, identifier } from "../../../front/postgres/ddl/column-types.ts";
import type { Table } from "../../../front/postgres/ddl/definitions.ts";
import type { Scope } from "../../../front/postgres/ddl/expressions.ts";
import type { Term } from "../../../front/postgres/ddl/term.ts";
import {
  columnText,
  constraintText,
  indexText,
  named,
} from "../../../front/postgres/ddl/table-text.ts";
import { type DumpDefinitions, rootOf } from "./definitions.ts";
import { declareSequences } from "./sequences.ts";
import { type Relations, viewText } from "../../../front/postgres/ddl/views.ts";

export function statementsOf(dump: DumpDefinitions): string[] {
  const relations: Relations = new Map();
  const statements = declareSequences(dump);
  for (const table of dump.tables.values()) {
    if (table.partitionOf !== undefined) notePartition(dump, table);
    else if (table.columns.length === 0)
      dump.leaveOut(`table ${table.name}`, "it has no columns of its own");
    else if (dump.isImported("table", table.relation))
      statements.push(dump.about(table.name, () => tableText(dump, relations, table)));
  }
  for (const index of dump.indexes) {
    const [name = "", table] = [index.idxname, dump.nameOf(index.relation)];
    const columns = relations.get(table);
    const what = `${index.unique ? "unique " : ""}index ${name}`;
    if (columns !== undefined)
      statements.push(
        ...dump.about(table, () =>
          dump.attempt(what, () => indexText({ dump, place: "index", columns }, index)),
        ),
      );
    else if (dump.tables.get(table)?.partitionOf && !dump.attached.has(name))
      dump.leaveOut(what, "only one partition has it");
  }
  for (const [name, view] of dump.views) {
    statements.push(...dump.attempt(`view ${name}`, () => viewText(dump, relations, view)));
    if (hasCheckOption(view))
      dump.about(name, () => dump.leaveOut(`CHECK OPTION of view ${name}`, "views are read-only"));
  }
  return statements;
}

function hasCheckOption({
  withCheckOption = "NO_CHECK_OPTION",
  options = [],
}: Pg.ViewStmt): boolean {
  return (
    withCheckOption !== "NO_CHECK_OPTION" ||
    options.some((one) => as(one, "DefElem")?.defname === "check_option")
  );
}

function notePartition(dump: DumpDefinitions, partition: Table): void {
  const root = rootOf(partition);
  dump.notes.add(`${root.name}: is one table, with the rows of all its partitions`);
  for (const { conname = "" } of partition.constraints) {
    if (
      conname &&
      !dump.attached.has(conname) &&
      !root.constraints.some((one) => one.conname === conname)
    )
      dump.leaveOut(`constraint ${conname}`, "only one partition has it");
  }
}

/** Adds the table to `relations`. */
function tableText(dump: DumpDefinitions, relations: Relations, table: Table): string {
  const columns = new Map<string, Term>();
  const scope: Scope = { dump, place: "row", columns };
  for (const { name, type } of table.columns)
    columns.set(name, { ...columnType(dump, type), sql: identifier(name) });
  relations.set(table.name, columns);
  const lines = table.columns.flatMap((column) => {
    const text = dump.attempt(`generated column ${table.name}.${column.name}`, () =>
      columnText(scope, table.name, column),
    );
    if (text.length === 0) columns.delete(column.name);
    return text;
  });
  for (const one of table.constraints) {
    const what = `${one.conname ? `constraint ${one.conname}` : "a constraint"} of ${table.name}`;
    lines.push(...dump.attempt(what, () => named(one) + constraintText(scope, one, what)));
  }
  return `CREATE TABLE ${identifier(table.name)} (\n  ${lines.join(",\n  ")}\n)`;
}
