/** Copies the rows of pg_dump's output into an import's scratch database, as the PostgreSQL front end would store them. */
import Database from "better-sqlite3";
import type * as Pg from "libpg-query";
import type { Value } from "../../../../core/crdt/value.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { PgError } from "../../../base/sqlite/pg-values/pg-error.ts";
import { toSqlExact } from "../../../base/sqlite/sql-value.ts";
import { allColumnsOf } from "../../../base/sqlite/table-info.ts";
import {
  as,
  constantText,
  only,
  open,
  strings,
  unsupported,
} from "../../../front/postgres/sql/tree.ts";
import { CopyReader } from "../../../front/postgres/types/copy.ts";
import { type Column, types } from "../../../front/postgres/types/types.ts";
import { sameName } from "../../schema/schema-model.ts";
import { type Input, wrongAt } from "../input.ts";
import { readerOf } from "../../../front/postgres/ddl/column-types.ts";
import { type DumpDefinitions, rootOf } from "./definitions.ts";
import { eachPiece, treeOf } from "./dump-text.ts";

interface Sink {
  readonly columns: readonly (Column & { readonly isGenerated: boolean })[];
  readonly reader: CopyReader;
  write(values: readonly Value[]): void;
}

/** @param model the cluster's tables, which a dump without a schema fills. @throws CliError */
export async function copyRows(
  input: Input,
  dump: DumpDefinitions,
  db: Db,
  model: Db,
): Promise<void> {
  let sink: Sink | null = null;
  let current = "";
  let table = "";
  const turnTo = (relation: Pg.RangeVar | undefined, names: string[] | undefined): void => {
    table = dump.nameOf(relation);
    const key = JSON.stringify([table, names]);
    if (key !== current) [current, sink] = [key, sinkOf(dump, db, model, relation, names)];
  };
  await eachPiece(input, (piece) => {
    const { kind, text, line } = piece;
    try {
      if (kind === "row" && sink === null) dump.leftOutData.add(table);
      if (kind === "row") sink?.write(sink.reader.decode({ line, data: Buffer.from(text) }));
      const tree = kind === "data" ? treeOf(input, piece) : undefined;
      if (tree === undefined) return;
      if ("CopyStmt" in tree) {
        const { relation, attlist } = only(tree.CopyStmt, "relation attlist is_from");
        turnTo(relation, attlist && strings(attlist));
        return;
      }
      const { relation, cols, selectStmt } = open(
        tree,
        "InsertStmt",
        "relation cols selectStmt override onConflictClause",
      );
      turnTo(
        relation,
        cols?.map((one) => as(one, "ResTarget")?.name ?? ""),
      );
      if (sink === null) {
        dump.leftOutData.add(table);
        return;
      }
      for (const row of open(selectStmt, "SelectStmt", "valuesLists limitOption op").valuesLists ??
        [])
        sink.write(valuesOf(sink, as(row, "List")?.items ?? []));
    } catch (error) {
      if (!(error instanceof PgError || error instanceof Database.SqliteError)) throw error;
      const { column, hint } = error instanceof PgError ? error.fields : {};
      const advice = column === undefined || hint === undefined ? "" : ` (${hint})`;
      throw wrongAt(input.name, line, `${error.message}${advice}. Nothing was written`, column);
    }
  });
}

/** Null if the table is left out. */
function sinkOf(
  dump: DumpDefinitions,
  db: Db,
  model: Db,
  relation: Pg.RangeVar | undefined,
  given: string[] | undefined,
): Sink | null {
  const defined = dump.tables.get(dump.nameOf(relation));
  const root = defined === undefined ? relation : rootOf(defined).relation;
  if (defined?.columns.length === 0 || !dump.isImported("table", root)) return null;
  const table = dump.nameOf(root);
  if (allColumnsOf(db, table).length === 0) {
    const find = "SELECT sql FROM sqlite_schema WHERE type = 'table' AND name = ? COLLATE NOCASE";
    const sql = model.prepare<[string], string>(find).pluck().get(table);
    if (sql === undefined)
      throw new PgError("42P01", `no such table: ${table}; dump the schema too`);
    db.exec(sql);
  }
  const stored = allColumnsOf(db, table);
  // The cluster's columns may be in another order than PostgreSQL's.
  const names = given ?? defined?.columns.map(({ name }) => name);
  if (names === undefined)
    throw new PgError(
      "42601",
      "the columns are not named; dump with --column-inserts, or without --inserts",
    );
  const columns = names.map((name) => {
    const declared = stored.find((one) => sameName(one.name, name))?.type;
    const isGenerated = defined?.columns.some((one) => one.name === name && one.generated) === true;
    return { name, type: declared === undefined ? types.text : readerOf(declared), isGenerated };
  });
  const written = columns
    .filter(({ isGenerated }) => !isGenerated)
    .map(({ name }) => quoteName(name));
  const insert = db.prepare(
    `INSERT INTO ${quoteName(table)} (${written.join()}) VALUES (${written.map(() => "?").join()})`,
  );
  return {
    columns,
    reader: new CopyReader({ format: "text" }, columns),
    write: (values) =>
      void insert.run(values.filter((_, i) => !columns[i]?.isGenerated).map(toSqlExact)),
  };
}

function valuesOf({ columns }: Sink, nodes: readonly Pg.Node[]): Value[] {
  if (nodes.length !== columns.length)
    throw new PgError("42601", `${nodes.length} values for ${columns.length} columns`);
  return columns.map(({ name, type, isGenerated }, i) => {
    const constant = as(nodes[i], "A_Const");
    if (isGenerated || constant?.isnull) return null;
    if (constant === undefined) throw unsupported("a value that is not a constant");
    try {
      return type.fromText(constant.bsval?.bsval?.slice(1) ?? constantText(nodes[i]) ?? "");
    } catch (error) {
      if (!(error instanceof PgError)) throw error;
      throw new PgError(error.code, error.message, { ...error.fields, column: name });
    }
  });
}
