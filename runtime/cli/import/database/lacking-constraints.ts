/** Finds the constraints of an imported table that the cluster's table of that name lacks. An import never alters that table. */
import { isSerialType } from "../../../../core/schema/sequences.ts";
import { outlineTable } from "../../../../core/sql/outline-table.ts";
import { textOf, unwrapped, wordsOf } from "../../../../core/sql/token-lists.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import {
  allColumnsOf,
  type Column,
  type ForeignKey,
  foreignKeysOf,
  keyOf,
} from "../../../base/sqlite/table-info.ts";
import { checkExpressions } from "../../../base/sqlite/text/check-expressions.ts";
import { sameName } from "../../schema/schema-model.ts";
import { isSameSql } from "./same-sql.ts";

interface Tables {
  readonly source: Db;
  /** The cluster's schema, with the objects that the import adds. */
  readonly model: Db;
  readonly table: string;
}

/** @returns a phrase for each thing that restricts or writes the source's rows, but not the cluster's */
export function lackingConstraints(source: Db, model: Db, table: string): string[] {
  const tables = { source, model, table };
  return [
    ...lackingInColumns(tables),
    ...lackingUniques(tables),
    ...lackingChecks(tables),
    ...lackingForeignKeys(tables),
    ...(isStrict(source, table) && !isStrict(model, table) ? ["STRICT"] : []),
  ];
}

function statementOf(db: Db, table: string): string {
  const sql = "SELECT sql FROM sqlite_schema WHERE type <> 'trigger' AND name = ? COLLATE NOCASE";
  return db.prepare<[string], string>(sql).pluck().get(table) ?? "";
}

function isStrict(db: Db, table: string): boolean {
  const sql = "SELECT strict FROM pragma_table_list(?) WHERE schema = 'main'";
  return db.prepare(sql).pluck().get(table) === 1;
}

function lackingInColumns({ source, model, table }: Tables): string[] {
  // SQLite also reports the NOT NULL that a key implies, which is gone if the import has replaced that key.
  const required = outlineTable(wordsOf(statementOf(source, table)))
    .definitions.filter(({ clauses }) => clauses.some(({ kind }) => kind === "NOT NULL"))
    .map(({ column }) => column);
  const twins = allColumnsOf(model, table);
  return allColumnsOf(source, table).flatMap((column) => {
    const { name } = column;
    const twin = twins.find((one) => sameName(one.name, name));
    if (column.hidden !== 0 && (twin?.hidden ?? 0) === 0) return [`the generated column ${name}`];
    // Only --ignore lets the import go on without a column.
    if (twin === undefined) return [];
    const acceptsNull = twin.notnull === 0 && twin.pk === 0;
    const isFilled = hasDefault(twin) || twin.hidden !== 0;
    return [
      ...(required.includes(name) && acceptsNull ? [`NOT NULL (${name})`] : []),
      ...(hasDefault(column) && !isFilled ? [`the default (${name})`] : []),
    ];
  });
}

function hasDefault({ dflt_value: value, type }: Column): boolean {
  return (value !== null && !sameName(value, "null")) || isSerialType(type);
}

/** Columns whose values no two rows share. The name of an expression is null. */
type Unique = readonly { readonly name: string | null; readonly coll: string }[];

/** @param withIndexes whether CREATE UNIQUE INDEX counts, besides the table's own constraints */
function uniquesOf(db: Db, table: string, withIndexes: boolean): Unique[] {
  const parts = db
    .prepare<[string], Unique[number] & { readonly seq: number; readonly origin: string }>(
      `SELECT l.seq, l.origin, x.name, x.coll FROM pragma_index_list(?) AS l, pragma_index_xinfo(l.name) AS x
       WHERE l."unique" AND NOT l.partial AND x.key ORDER BY l.seq DESC, x.seqno`,
    )
    .all(table)
    .filter(({ origin }) => withIndexes || origin !== "c");
  const indexes = [...Map.groupBy(parts, ({ seq }) => seq).values()];
  const key = keyOf(db, table);
  // A rowid key has no index.
  if (key.length === 0 || parts.some(({ origin }) => origin === "pk")) return indexes;
  return [key.map((name) => ({ name, coll: "BINARY" })), ...indexes];
}

/** Whether `present` guarantees `wanted`. Uniqueness of fewer columns is stricter, and so is any collation but BINARY. */
function implies(present: Unique, wanted: Unique): boolean {
  return present.every(({ name, coll }) =>
    wanted.some(
      (one) =>
        name !== null &&
        sameName(one.name ?? "", name) &&
        (sameName(one.coll, "binary") || sameName(one.coll, coll)),
    ),
  );
}

function lackingUniques({ source, model, table }: Tables): string[] {
  const present = uniquesOf(model, table, true);
  return uniquesOf(source, table, false)
    .filter((wanted) => !present.some((one) => implies(one, wanted)))
    .map((columns) => {
      const parts = columns.map(({ name, coll }) =>
        sameName(coll, "binary") ? name : `${name} COLLATE ${coll}`,
      );
      return `UNIQUE (${parts.join(", ")})`;
    });
}

function lackingChecks({ source, model, table }: Tables): string[] {
  const conditionsOf = (db: Db): string[] =>
    checkExpressions(statementOf(db, table)).map(({ sql }) => textOf(sql, unwrapped(wordsOf(sql))));
  const present = conditionsOf(model);
  return conditionsOf(source)
    .filter((wanted) => !present.some((one) => isSameSql(wanted, one)))
    .map((condition) => `CHECK (${condition})`);
}

function lackingForeignKeys({ source, model, table }: Tables): string[] {
  const present = foreignKeysOf(model, table);
  return (
    foreignKeysOf(source, table)
      // A key that can refer to nothing, here or there, protects no row.
      .filter((wanted) => hasParent(source, wanted) || hasParent(model, wanted))
      .filter((wanted) => !present.some((one) => isSameReference(wanted, one)))
      .map(({ from, parent, onDelete, onUpdate }) => {
        const actions = Object.entries({ DELETE: onDelete, UPDATE: onUpdate })
          .filter(([, action]) => action !== "NO ACTION")
          .map(([event, action]) => ` ON ${event} ${action}`);
        return `FOREIGN KEY (${from.join(", ")}) REFERENCES ${parent}${actions.join("")}`;
      })
  );
}

function hasParent(db: Db, { parent, to }: ForeignKey): boolean {
  // `to` is empty if the source lacks the parent, whose primary key is then meant.
  const columns = to.length === 0 ? keyOf(db, parent) : to;
  const wanted = columns.map((name) => ({ name, coll: "BINARY" }));
  return uniquesOf(db, parent, true).some(
    (one) => one.length === wanted.length && implies(one, wanted),
  );
}

function isSameReference(wanted: ForeignKey, present: ForeignKey): boolean {
  // RESTRICT and NO ACTION differ only in when they refuse.
  const effectOf = (action: string): string => (action === "RESTRICT" ? "NO ACTION" : action);
  const hasPair = (from: string, to: string | undefined): boolean =>
    present.from.some(
      (one, i) => sameName(one, from) && (to === undefined || sameName(present.to[i] ?? "", to)),
    );
  return (
    sameName(wanted.parent, present.parent) &&
    wanted.from.length === present.from.length &&
    wanted.from.every((from, i) => hasPair(from, wanted.to[i])) &&
    effectOf(wanted.onDelete) === effectOf(present.onDelete) &&
    effectOf(wanted.onUpdate) === effectOf(present.onUpdate)
  );
}
