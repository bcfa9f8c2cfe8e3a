/** Converts a schema to the rows that replicate it (`schema-rows.ts`), and finds which rows must change. */
import type { Op } from "../node/store.ts";
import type { RowChange } from "../wire/changes.ts";
import { foldCase } from "./parse-schema.ts";
import {
  type Declared,
  keyOfRow,
  type ObjectKind,
  objectKinds,
  type RowKind,
  type SchemaRow,
  schemaTable,
} from "./schema-rows.ts";
import {
  constraintKey,
  regionalMark,
  renameInIndex,
  tableNames,
  takeApart,
  type TableText,
  namedColumnsMark,
  noHistoryMark,
  skipUnchangedMark,
  wholeRowsMark,
} from "./schema-text.ts";
import { oneLine } from "../sql/sql-tokens.ts";
import { realValue, type Value } from "../crdt/value.ts";
import { memoizeWeakly } from "../base/memoize.ts";

type RowsByKey = ReadonlyMap<string, SchemaRow>;

/** A row without the fields that depend on other rows. */
type Part = Pick<SchemaRow, "id" | "name" | "sql">;

const schemaKinds: ReadonlySet<string> = new Set<RowKind>([...objectKinds, "column", "constraint"]);

/**
 * The operations that make the rows describe the schema `next`.
 * @param now this node's schema, which may have objects without rows; everything not in `next` is dropped
 * @param isOld `next` is an earlier schema: restored columns get their old positions back
 */
export function rowsToWrite(
  allRows: readonly SchemaRow[],
  now: readonly Declared[],
  next: readonly Declared[],
  isOld = false,
): Op[] {
  const { rows, settled } = withoutSettled(allRows, now, next);
  const before = byKey(rows);
  const present = rowsOf(now, before, settled);
  const placed = isOld ? rows.map((row) => ({ ...row, gone: false })) : rows;
  const wanted = rowsOf(next, byKey([...present, ...placed]), settled);
  const found = new Set(wanted.map(keyOfRow));
  const tables = new Set(wanted.map(({ owner }) => owner));
  const all = [...wanted];
  for (const row of [...rows, ...present]) {
    // Rows of other kinds, which a newer release may have added, are left alone.
    if (!schemaKinds.has(row.kind) || found.has(keyOfRow(row))) continue;
    // The columns of a dropped table stay as they were, in case it is brought back.
    if (row.owner !== "" && !tables.has(row.owner)) continue;
    found.add(keyOfRow(row));
    all.push({ ...row, gone: true });
  }
  return all.flatMap((row) => {
    const old = before.get(keyOfRow(row));
    return old !== undefined && isSame(old, row) ? [] : [opOf(row, old)];
  });
}

/**
 * The missing rows for objects that this node created from its own files. They record existing state, not a requested change, so
 * they get a special timestamp (a copy timestamp) that loses against a concurrent change on another node.
 */
export function rowsToRecord(
  allRows: readonly SchemaRow[],
  now: readonly Declared[],
  next: readonly Declared[],
): SchemaRow[] {
  const { rows, settled } = withoutSettled(allRows, now, next);
  const before = byKey(rows);
  const wanted = byKey(rowsOf(next, before, settled));
  return rowsOf(now, before, settled).flatMap((row) => {
    if (before.has(keyOfRow(row))) return [];
    // A definition that differs only in formatting is unchanged too.
    const { sql } = wanted.get(keyOfRow(row)) ?? row;
    return oneLine(sql) === oneLine(row.sql) ? { ...row, sql } : row;
  });
}

/** Leaves out the columns and constraints of the tables on which the rows and both schemas agree. */
function withoutSettled(
  rows: readonly SchemaRow[],
  now: readonly Declared[],
  next: readonly Declared[],
): { rows: SchemaRow[]; settled: ReadonlySet<string> } {
  const owned = Map.groupBy(
    rows.filter(({ gone }) => !gone),
    ({ owner }) => owner,
  );
  const had = new Set(now.map(({ sql }) => sql));
  const settled = new Set<string>();
  for (const { kind, sql } of next) {
    if (kind !== "table" || !had.has(sql)) continue;
    const table = takeApart(sql);
    const own = (owned.get(idOf(table)) ?? []).sort((a, b) => a.place - b.place);
    const agree = (of: "column" | "constraint"): boolean =>
      describe(
        own.filter((row) => row.kind === of),
        partsOf(table)[of],
      );
    if (agree("column") && agree("constraint")) settled.add(idOf(table));
  }
  return { rows: rows.filter(({ owner }) => !settled.has(owner)), settled };
}

function describe(rows: readonly SchemaRow[], parts: readonly Part[]): boolean {
  return (
    rows.length === parts.length &&
    rows.every(({ id, name, sql }, i) => {
      const part = parts[i] as Part;
      return id === part.id && name === part.name && sql === part.sql;
    })
  );
}

const partsOf = memoizeWeakly(({ parts }: TableText) => ({
  column: parts.flatMap(({ column, was, sql }): Part[] =>
    column === null ? [] : [{ id: was ?? column, name: column, sql }],
  ),
  constraint: parts.flatMap(({ column, sql }): Part[] =>
    column === null ? [{ id: constraintKey(sql), name: "", sql }] : [],
  ),
}));

/**
 * The rows that describe a schema.
 * @param before rows that exist already, which keep their sort positions
 * @param settled the ids of tables whose columns and constraints are left out
 */
export function rowsOf(
  objects: readonly Declared[],
  before: RowsByKey,
  settled: ReadonlySet<string> = new Set(),
): SchemaRow[] {
  const rows: SchemaRow[] = [];
  const add = (kind: RowKind, owner: string, parts: readonly Part[]): void => {
    const places = placesOf(kind, owner, parts, before);
    parts.forEach(({ id, name, sql }, i) => {
      rows.push({ kind, owner, id, name, sql, place: places[i] as number, gone: false });
    });
  };
  const ids = tableNames(objects, "id");
  for (const kind of objectKinds) {
    const list = objects.filter((object) => kindOf(object) === kind);
    if (kind !== "table" && kind !== "local") {
      const sqlOf = (sql: string): string => (kind === "index" ? renameInIndex(sql, ids) : sql);
      add(
        kind,
        "",
        list.map(({ name, sql }) => ({ id: foldCase(name), name, sql: sqlOf(sql) })),
      );
      continue;
    }
    const tables = list.map(({ sql }) => takeApart(sql));
    add(
      kind,
      "",
      tables.map((table) => ({ id: idOf(table), name: table.name, sql: optionsOf(table) })),
    );
    for (const table of tables) {
      if (settled.has(idOf(table))) continue;
      add("column", idOf(table), partsOf(table).column);
      add("constraint", idOf(table), partsOf(table).constraint);
    }
  }
  return rows;
}

function byKey(rows: readonly SchemaRow[]): RowsByKey {
  return new Map(rows.map((row) => [keyOfRow(row), row]));
}

function kindOf({ kind, local }: Declared): ObjectKind {
  return kind === "table" && local ? "local" : kind;
}

function idOf({ name, was }: TableText): string {
  return was ?? name;
}

function optionsOf(table: TableText): string {
  const { regional, wholeRows, skipUnchanged, noHistory, namesColumns, options } = table;
  const marks = [
    regional && regionalMark,
    wholeRows && wholeRowsMark,
    skipUnchanged && skipUnchangedMark,
    noHistory && noHistoryMark,
    namesColumns && namedColumnsMark,
  ];
  return [...marks, options].filter(Boolean).join(" ");
}

function isSame(a: SchemaRow, b: SchemaRow): boolean {
  if (a.gone && b.gone) return true;
  return a.name === b.name && a.sql === b.sql && a.place === b.place && a.gone === b.gone;
}

/** Writes only the fields that differ, so that concurrent changes of different things both take effect. */
export function opOf(row: SchemaRow, old: SchemaRow | undefined): Op {
  const { kind, owner, id, name, sql, place, gone } = row;
  const key = { kind, owner, id };
  const end = holdsData(kind) ? "dropped" : "gone";
  if (old === undefined) {
    return [
      "insert",
      schemaTable,
      { ...key, name, sql, place: realValue(place), [end]: Number(gone) },
    ];
  }
  const set = {
    ...(name === old.name ? {} : { name }),
    ...(sql === old.sql ? {} : { sql }),
    ...(place === old.place ? {} : { place: realValue(place) }),
    ...(gone === old.gone ? {} : { [end]: Number(gone) }),
  };
  return ["update", schemaTable, key, set];
}

/**
 * An insert or update from `opOf` or `opOfStep`, as a row change. These rows are never deleted, so their causal length
 * is 1.
 */
export function changeOfOp([, , row, set]: Op): RowChange {
  const values: Readonly<Record<string, Value | undefined>> = { ...row, ...set };
  const cells = ["name", "sql", "place", "gone", "dropped"].flatMap((column) => {
    const value = values[column];
    return value === undefined ? [] : { column, value };
  });
  const key = ["kind", "owner", "id"].map((column) => values[column] as Value);
  return { table: schemaTable, key, causalLength: 1, cells };
}

function holdsData(kind: string): boolean {
  return kind === "table" || kind === "local" || kind === "column";
}

/** The sort position of each part among those of its kind. Parts that have a row keep their position if possible. */
function placesOf(
  kind: RowKind,
  owner: string,
  parts: readonly Part[],
  before: RowsByKey,
): readonly number[] {
  const held = parts.map(({ id }) => before.get(keyOfRow({ kind, owner, id }))?.place);
  if (kind !== "column" || held.every((place) => place === undefined)) return placesBetween(held);
  return placesBehind(held.map((place, i) => place ?? placeOfFormer(before, owner, parts, i)));
}

/**
 * New columns come last, as SQLite adds a column after the others. Nodes that create the table later put them there
 * too, so that `SELECT *` has the same column order everywhere.
 */
function placesBehind(held: readonly (number | undefined)[]): number[] {
  let last = Math.max(...held.filter((place) => place !== undefined));
  return held.map((place) => place ?? ++last);
}

/** The position of the column that this one replaces, which has the same name but another id. */
function placeOfFormer(
  before: RowsByKey,
  owner: string,
  columns: readonly Part[],
  at: number,
): number | undefined {
  const name = foldCase((columns[at] as Part).name);
  const isFormer = (row: SchemaRow): boolean => {
    if (row.kind !== "column" || row.owner !== owner || row.gone) return false;
    return foldCase(row.name) === name && columns.every(({ id }) => id !== row.id);
  };
  const places = [...before.values()].filter(isFormer).map(({ place }) => place);
  return places.length === 0 ? undefined : Math.max(...places);
}

/** Ascending positions; new ones are spread evenly between their neighbours. */
function placesBetween(held: readonly (number | undefined)[]): number[] {
  const places: number[] = [];
  let last = 0;
  for (let at = 0; at < held.length; at++) {
    const own = held[at];
    if (own !== undefined) {
      places.push(own);
      last = own;
      continue;
    }
    let to = at;
    while (to < held.length && held[to] === undefined) to++;
    const next = held[to];
    const step = next === undefined ? 1 : (next - last) / (to - at + 1);
    places.push(last + step);
    last += step;
  }
  const rises = places.every((place, i) => place > (places[i - 1] ?? 0));
  return rises ? places : places.map((_, i) => i + 1);
}
