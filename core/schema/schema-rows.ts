/**
 * The cluster's schema as replicated data: one row for each table, column, constraint, index, view and trigger that an
 * operator applied for the whole cluster. These rows merge like all others. So any two nodes that hold the same rows
 * read the same schema from them, even after concurrent changes. `schema-to-rows.ts` writes them.
 *
 * The same table has rows of other kinds, which are not part of the schema: its history (`schema-history.ts`) and
 * canary tables (`canary.ts`).
 */
import type { TableSchema } from "../crdt/schema.ts";
import { foldCase, parseTable } from "./parse-schema.ts";
import {
  putTogether,
  regionalMark,
  renameInIndex,
  tableNames,
  takeApart,
  namedColumnsMark,
  noHistoryMark,
  skipUnchangedMark,
  wholeRowsMark,
  withOneKey,
} from "./schema-text.ts";
import { SchemaError, tokenize } from "../sql/sql-tokens.ts";

/** No schema file may use this name. */
export const schemaTable = "patina_schema";

/**
 * A node makes the table when the first of these rows is written or arrives. Tables and columns are marked `dropped`, and
 * by its policy MAX that is final: a node that has deleted their data could not bring them back if a concurrent change won.
 * Everything else is marked `gone`, which a later change can undo.
 */
export const schemaTableSql = `CREATE TABLE ${schemaTable} (kind TEXT NOT NULL, owner TEXT NOT NULL, id TEXT NOT NULL, name TEXT, sql TEXT, place REAL, gone INTEGER NOT NULL DEFAULT 0, dropped INTEGER MAX NOT NULL DEFAULT 0, PRIMARY KEY (kind, owner, id))`;

export type DeclaredKind = "table" | "index" | "virtual" | "view" | "trigger";
/** `local`: a table whose rows stay on their node. */
export type ObjectKind = DeclaredKind | "local";
export type RowKind = ObjectKind | "column" | "constraint";

export interface SchemaRow {
  readonly kind: string;
  /** The id of the table that a column or constraint belongs to; else "". */
  readonly owner: string;
  /** The id that versions use. It survives renames. */
  readonly id: string;
  /** The object's name in SQL. */
  readonly name: string;
  /**
   * For a table, the options after its columns, preceded by marks such as `regionalMark`. For a column, what
   * follows its name. For all else, the whole statement or constraint.
   */
  readonly sql: string;
  /** The object's sort position among objects of its kind. */
  readonly place: number;
  readonly gone: boolean;
}

/** A statement of a schema, and the object that it creates. */
export interface Declared {
  readonly kind: DeclaredKind;
  readonly name: string;
  readonly local: boolean;
  readonly sql: string;
}

export interface ClusterSchema {
  /** The schema's objects, tables first. */
  readonly objects: readonly Declared[];
  /** `knownKey` of everything that has a row, including dropped objects. */
  readonly known: ReadonlySet<string>;
  /** One line for each object that was left out or renamed because it clashes with another. */
  readonly left: readonly string[];
}

/** In order of creation, since later kinds refer to earlier ones. */
export const objectKinds: readonly ObjectKind[] = [
  "table",
  "local",
  "index",
  "virtual",
  "view",
  "trigger",
];

/** The `kind` of rows that wait for the node that recreated their table (`runtime/engine/store/migration/late-rows.ts`). */
export const lateKind = "late";
/** The `kind` of rows that record what a migration did to existing rows (`runtime/engine/store/migration/conversion`). */
export const conversionKind = "conversion";

/** @param id a table's id; for anything else, its name in lower case */
export function knownKey(kind: string, id: string): string {
  return `${kind === "local" ? "table" : kind} ${id}`;
}

/** Distinguishes a local table from a replicated one of the same id. @param id the id that `knownKey` takes */
export function localKey(kind: string, id: string): string {
  return `local ${knownKey(kind, id)}`;
}

function isLocal({ kind, sql }: SchemaRow): boolean {
  return (
    kind === "local" || (kind === "virtual" && /^CREATE\s+VIRTUAL[^(]*patina: local/i.test(sql))
  );
}

/** The schema that these rows describe; their order does not matter. */
export function schemaFromRows(rows: readonly SchemaRow[]): ClusterSchema {
  const sorted = rows.toSorted(byPlace);
  const owned = Map.groupBy(sorted, ({ owner }) => owner);
  const objects: Declared[] = [];
  const known = new Set<string>();
  const left: string[] = [];
  const taken = new Set<string>();
  for (const kind of objectKinds) {
    const names = kind === "index" ? tableNames(objects, "name") : null;
    for (const row of owned.get("") ?? []) {
      if (row.kind !== kind) continue;
      known.add(knownKey(kind, row.id));
      if (row.gone) continue;
      const what = `${kind === "local" ? "local table" : kind} ${row.name}`;
      const isTable = kind === "table" || kind === "local";
      const name = isTable ? freeName(taken, row.name) : row.name;
      if (taken.has(foldCase(name))) {
        left.push(`${what}: its name is already in use; rename it`);
        continue;
      }
      if (name !== row.name)
        left.push(`${what}: its name is already in use, so it was renamed to ${name}`);
      let sql = row.sql;
      try {
        if (isTable) sql = knownTableSql(row, name, owned.get(row.id) ?? [], left);
        else if (names !== null) sql = renameInIndex(sql, names);
        // A peer may have written any text, and those who use the objects take them apart.
        if (kind !== "table" && kind !== "index") (isTable ? takeApart : tokenize)(sql);
      } catch (error) {
        if (!(error instanceof SchemaError)) throw error;
        left.push(`${what}: ${error.message}`);
        continue;
      }
      const parsed = kind === "table" ? parseTable(sql) : null;
      if (parsed !== null && !parsed.ok) {
        left.push(`${what}: ${parsed.error}`);
        continue;
      }
      taken.add(foldCase(name));
      objects.push({
        kind: (isTable ? "table" : kind) as DeclaredKind,
        name,
        local: isLocal(row),
        sql,
      });
    }
  }
  return { objects, known, left };
}

/** The ids of dropped tables and columns. */
export interface GoneNames {
  readonly tables: ReadonlySet<string>;
  /** The dropped local tables and columns, by `localKey`. */
  readonly local: ReadonlySet<string>;
  /** The ids of the dropped columns, by table. */
  readonly columns: ReadonlyMap<string, ReadonlySet<string>>;
}

export function goneIn(rows: readonly SchemaRow[]): GoneNames {
  const gone = rows.filter((row) => row.gone);
  const columns = Map.groupBy(
    gone.filter(({ kind }) => kind === "column"),
    ({ owner }) => owner,
  );
  return {
    tables: new Set(gone.filter(({ kind }) => kind === "table").map(({ id }) => id)),
    local: new Set(gone.filter(isLocal).map(({ kind, id }) => localKey(kind, id))),
    columns: new Map(
      [...columns].map(([owner, list]) => [owner, new Set(list.map(({ id }) => id))]),
    ),
  };
}

/** A total order, so all nodes sort alike: no two rows have the same key. */
function byPlace(a: SchemaRow, b: SchemaRow): number {
  return a.place - b.place || compare(a.kind, b.kind) || compare(a.id, b.id);
}

/** If names clash, the first keeps the name and the others get a suffix: a clash never drops a table or column. */
function freeName(taken: ReadonlySet<string>, name: string): string {
  let free = name;
  for (let n = 2; taken.has(foldCase(free)); n++) free = `${name}_${n}`;
  return free;
}

function compare(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}

/** By the table's row: its statement, with the name and the rows that it was put together from. */
const statements = new WeakMap<
  SchemaRow,
  { readonly name: string; readonly owned: readonly SchemaRow[]; readonly sql: string }
>();

/** A cached `tableSql`. The statement is built again only if the table's row objects have changed. */
function knownTableSql(
  row: SchemaRow,
  name: string,
  owned: readonly SchemaRow[],
  left: string[],
): string {
  const known = statements.get(row);
  const isAlike = known?.name === name && known.owned.length === owned.length;
  if (isAlike && known.owned.every((one, i) => one === owned[i])) return known.sql;
  const notes = left.length;
  const sql = tableSql({ ...row, name }, owned, left);
  if (left.length === notes) statements.set(row, { name, owned, sql });
  return sql;
}

function tableSql(table: SchemaRow, owned: readonly SchemaRow[], left: string[]): string {
  const names = new Set<string>();
  const living = owned.filter(({ kind, gone }) => kind === "column" && !gone);
  const columns = living.map((column) => {
    const name = freeName(names, column.name);
    if (name !== column.name) {
      const what = `column ${column.name} of ${table.name}`;
      left.push(`${what}: its name is already in use, so it was renamed to ${name}`);
    }
    names.add(foldCase(name));
    return { ...column, name };
  });
  const constraints = owned.filter(({ kind, gone }) => kind === "constraint" && !gone);
  return putTogether({
    name: table.name,
    was: table.id,
    local: table.kind === "local",
    regional: table.sql.startsWith(regionalMark),
    wholeRows: table.sql.includes(wholeRowsMark),
    skipUnchanged: table.sql.includes(skipUnchangedMark),
    noHistory: table.sql.includes(noHistoryMark),
    namesColumns: table.sql.includes(namedColumnsMark),
    parts: withOneKey([
      ...columns.map(({ id, name, sql }) => ({ column: name, was: id, sql })),
      ...constraints.map(({ sql }) => ({ column: null, was: null, sql })),
    ]),
    options: table.sql
      .replace(regionalMark, "")
      .replace(wholeRowsMark, "")
      .replace(skipUnchangedMark, "")
      .replace(noHistoryMark, "")
      .replace(namedColumnsMark, "")
      .trimStart(),
  });
}

/**
 * Whether an update of this table writes only the values that it changes (CR40). A schema change states whole rows of
 * the cluster's schema, and must leave the rest of them to concurrent changes.
 */
export function skipsUnchanged({ name, skipUnchanged }: TableSchema): boolean {
  return skipUnchanged === true || name === schemaTable;
}

/** A string that is equal for schema rows with the same primary key. */
export function keyOfRow({ kind, owner, id }: Pick<SchemaRow, "kind" | "owner" | "id">): string {
  return `${kind}\0${owner}\0${id}`;
}
