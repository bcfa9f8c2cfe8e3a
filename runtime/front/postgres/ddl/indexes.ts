/** Implements PostgreSQL's CREATE INDEX. A non-unique index changes no result, so it is accepted even if SQLite cannot build it. */
import type * as Pg from "libpg-query";
import { constraintsOf, objectsOf } from "../constraints.ts";
import { PgError } from "../errors.ts";
import { emptyIndexCondition } from "../schema-marks.ts";
import { as, strings, walk } from "../sql/tree.ts";
import type { Draft } from "./draft.ts";
import { validate } from "./table-constraints.ts";
import { indexText } from "./table-text.ts";

const methods = ["btree", "hash", "brin", "gin", "gist", "spgist"];

export function createIndex(draft: Draft, index: Pg.IndexStmt): void {
  const table = draft.table(draft.nameOf(index.relation)).name;
  if (!methods.includes(index.accessMethod ?? ""))
    throw new PgError("42704", `access method "${index.accessMethod}" does not exist`);
  const columns = [...(index.indexParams ?? []), ...(index.indexIncludingParams ?? [])].map(
    (node) => {
      const { name, expr } = as(node, "IndexElem") ?? {};
      return name ?? strings(as(expr, "FuncCall")?.funcname).at(-1) ?? "expr";
    },
  );
  const idxname = index.idxname ?? draft.freeName(table, columns, "idx");
  const sql = statementFor(draft, table, { ...index, idxname });
  if (!draft.claim(idxname, index.if_not_exists)) return;
  for (const one of index.unique ? constraintsOf(objectsOf([sql])) : []) validate(draft, one);
  draft.put(idxname, sql);
}

/** An index without entries stands in for one that has no translation. Later migrations can find, rename and drop it. */
function statementFor(draft: Draft, table: string, index: Pg.IndexStmt): string {
  const scope = draft.scope(table, "index");
  try {
    return indexText(scope, index);
  } catch (error) {
    const indexParams = columnsUsed(index);
    const isUntranslated = error instanceof PgError && error.code === "0A000";
    if (!isUntranslated || index.unique || indexParams.length === 0) throw error;
    const { whereClause: _, accessMethod = "", ...rest } = index;
    const sql = indexText(scope, { ...rest, accessMethod: "btree", indexParams });
    draft.notes.add(
      `index "${index.idxname}" stays empty, and speeds up no query: ${error.message}`,
    );
    return `${sql} WHERE ${emptyIndexCondition(accessMethod)}`;
  }
}

/** Dropping one of these columns drops the index. */
function columnsUsed(index: Pg.IndexStmt): Pg.Node[] {
  const columns = new Map<string, Pg.IndexElem>();
  walk(index, (key, value) => {
    const element = key === "IndexElem" ? (value as Pg.IndexElem) : {};
    const name =
      key === "ColumnRef" ? strings((value as Pg.ColumnRef).fields).at(-1) : element.name;
    if (name !== undefined && !columns.has(name)) columns.set(name, { ...element, name });
  });
  return Array.from(columns.values(), (IndexElem) => ({ IndexElem }));
}
