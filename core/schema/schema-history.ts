/**
 * The history of the changes that operators have made to the cluster's schema. Each has a row in the schema table, so
 * that all nodes know which was the last and which were undone.
 */
import { hashText } from "../base/hash.ts";
import type { Op, VersionRange } from "../node/store.ts";
import type { RowChange } from "../wire/changes.ts";
import { asRestored } from "./schema-names.ts";
import {
  type Declared,
  keyOfRow,
  schemaFromRows,
  type SchemaRow,
  schemaTable,
} from "./schema-rows.ts";
import { idOf, type TableSchema } from "../crdt/schema.ts";
import { rowsOf } from "./schema-to-rows.ts";
import { oneLineWithComments } from "../sql/sql-tokens.ts";
import { realValue } from "../crdt/value.ts";
import { memoize } from "../base/memoize.ts";
import { partOf } from "./changed-parts.ts";

/** The `kind` of these rows in the schema table. */
export const stepKind = "change";

export interface SchemaStep {
  /** Identifies the change by the version that made it. */
  readonly id: string;
  readonly atMs: number;
  /** The change that this one undid, or null. */
  readonly undoes: string | null;
  /** The region whose regional rows this change restored, or null. */
  readonly region: string | null;
  /** Tables and columns that this change recreated under new ids. */
  readonly anew: readonly Successor[];
  /** The replicated tables and columns that this change dropped or recreated. */
  readonly drops: readonly Dropped[];
  /** Tells an undo whether a saved copy of `drops` is complete: by actor, the version up to which the author had all writes. */
  readonly held: Readonly<Record<string, number>>;
  /** By actor, the last version that the node making the change had, if that is later than in `held`. */
  readonly ahead: Readonly<Record<string, number>>;
  /** The name and region of the node that made the change; empty if an earlier release made it. */
  readonly by: string;
  readonly home: string;
  /** For an undo: the tables and columns that it brought back under new ids. */
  readonly back: readonly Successor[];
  /** For the tables in `back`: by actor, the version up to which the restored rows include all writes. */
  readonly upTo: Readonly<Record<string, number>>;
  /** For an undo: the versions that inserted the rows that it restored. Absent if there are none, or their generations have no name. */
  readonly inserts?: readonly VersionRange[];
  /**
   * Whether the actor's earlier versions hold rows copied or schema files recorded for this change. No node applies
   * the change without them.
   */
  readonly copies: boolean;
  /** For a cluster's first change: the `tablesDigest` of its actor's previous schema. Otherwise null. */
  readonly from: string | null;
}

/** The old and new ids of a recreated table and its columns. */
export interface Successor {
  readonly from: string;
  /** The table's new id; equal to `from` if only columns were recreated. */
  readonly to: string;
  readonly columns: readonly (readonly [from: string, to: string])[];
}

/** A dropped table, or dropped columns of one. */
export interface Dropped {
  readonly table: string;
  /** The ids of the dropped columns; null if the whole table was dropped. */
  readonly columns: readonly string[] | null;
  /** The table's state hash on the node that dropped it. */
  readonly digest: string;
}

/** The prefix of `SchemaStep.region` in the stored row, needed because a region's name may be empty. */
const regionWord = "region ";

type Rest = Omit<SchemaStep, "id" | "atMs" | "undoes">;

const plainStep: Rest = {
  region: null,
  anew: [],
  drops: [],
  held: {},
  ahead: {},
  by: "",
  home: "",
  back: [],
  upTo: {},
  copies: false,
  from: null,
};

function textOf(rest: Rest): string {
  const { region, anew, drops, by, back, copies, from } = rest;
  if (anew.length + drops.length + back.length > 0 || copies || from !== null || by !== "")
    return JSON.stringify(rest);
  return region === null ? "" : regionWord + region;
}

/** Malformed text is not an error, since a peer may have written anything. */
const restOf = memoize((text: string): Rest => {
  if (text.startsWith(regionWord)) return { ...plainStep, region: text.slice(regionWord.length) };
  if (!text.startsWith("{")) return plainStep;
  try {
    const said = JSON.parse(text) as Record<string, unknown>;
    const { region, anew, drops, held, ahead, by, home, back, upTo, inserts, copies, from } = said;
    const isWhole = Array.isArray(anew) && anew.every(isSuccessor) && isHeads(held);
    return {
      ...plainStep,
      region: isText(region) ? region : null,
      copies: copies === true,
      from: isText(from) ? from : null,
      ...(isWhole ? { anew, held } : {}),
      ...(isText(by) && isText(home) ? { by, home } : {}),
      ...(Array.isArray(drops) && drops.every(isDropped) && isHeads(ahead) ? { drops, ahead } : {}),
      ...(Array.isArray(back) && back.every(isSuccessor) && isHeads(upTo) ? { back, upTo } : {}),
      ...(Array.isArray(inserts) && inserts.every(isRange) ? { inserts } : {}),
    };
  } catch {
    return plainStep;
  }
});

function isSuccessor(value: unknown): value is Successor {
  const { from, to, columns } = (value ?? {}) as Record<string, unknown>;
  const isPair = (pair: unknown): boolean =>
    Array.isArray(pair) && pair.length === 2 && pair.every((id) => typeof id === "string");
  return isPair([from, to]) && Array.isArray(columns) && columns.every(isPair);
}

function isDropped(value: unknown): value is Dropped {
  const { table, columns, digest } = (value ?? {}) as Record<string, unknown>;
  const isList = columns === null || (Array.isArray(columns) && columns.every(isText));
  return isText(table) && isText(digest) && isList;
}

function isRange(value: unknown): value is VersionRange {
  const { actor, from, to } = (value ?? {}) as Record<string, unknown>;
  return isText(actor) && Number.isFinite(from) && Number.isFinite(to);
}

function isText(value: unknown): value is string {
  return typeof value === "string";
}

function isHeads(value: unknown): value is Rest["held"] {
  return typeof value === "object" && value !== null && Object.values(value).every(Number.isFinite);
}

/** Whether the row records a schema change that recreates tables or columns. */
export function recreatesTables(change: RowChange): boolean {
  return restIn(change).anew.length > 0;
}

function restIn({ table, key, cells }: RowChange): Rest {
  if (table !== schemaTable || key[0] !== stepKind) return plainStep;
  const cell = cells.find(({ column }) => column === "sql");
  const text = cell !== undefined && "value" in cell ? cell.value : null;
  return typeof text === "string" ? restOf(text) : plainStep;
}

/** The changes, in the order in which they were made. */
export function stepsIn(rows: readonly SchemaRow[]): readonly SchemaStep[] {
  const steps = rows.filter(({ kind }) => kind === stepKind);
  return steps
    .map(({ id, name, place, sql }) => ({
      id,
      atMs: place,
      undoes: name === "" ? null : name,
      ...restOf(sql),
    }))
    .toSorted((a, b) => a.atMs - b.atMs || (a.id < b.id ? -1 : 1));
}

/** Creates the record of a new change. Its time is later than that of all other changes, whatever the clock says. */
export function nextStep(
  steps: readonly SchemaStep[],
  id: string,
  wallMs: number,
  undoes: string | null,
  rest: Partial<Rest> = {},
): SchemaStep {
  const atMs = Math.max(wallMs, (steps.at(-1)?.atMs ?? 0) + 1);
  const step = { id, atMs, undoes, ...plainStep, ...rest };
  return { ...step, held: byActor(step.held), ahead: byActor(step.ahead) };
}

/** Sorts the entries by actor, so that every store writes the same bytes. */
function byActor(versions: SchemaStep["held"]): SchemaStep["held"] {
  return Object.fromEntries(Object.entries(versions).toSorted(([a], [b]) => (a < b ? -1 : 1)));
}

export function opOfStep({ id, atMs, undoes, ...rest }: SchemaStep): Op {
  const key = { kind: stepKind, owner: "", id };
  const told = { name: undoes ?? "", sql: textOf(rest), place: realValue(atMs) };
  return ["insert", schemaTable, { ...key, ...told }];
}

/** A digest that is equal for the same tables and columns, in any order. */
export function tablesDigest(tables: readonly TableSchema[]): string {
  const ids = tables.map((table) =>
    JSON.stringify([idOf(table), table.columns.map(idOf).toSorted()]),
  );
  const { hi, lo } = hashText(ids.toSorted().join());
  return `${(hi >>> 0).toString(16)}-${(lo >>> 0).toString(16)}`;
}

/** The short name of a change, for display. */
export function nameOfStep(id: string): string {
  const [actor = "", version = ""] = id.split("/");
  return `${actor.slice(0, 8)}/${version}`;
}

/**
 * The steps that undid the most recently undone change, one for each region that had rows to restore. An operator who
 * asks for another undo may mean that same change. Null if there are none, or the schema was changed since.
 */
export function latestUndo(steps: readonly SchemaStep[]): readonly SchemaStep[] | null {
  const last = steps.at(-1)?.undoes ?? null;
  return last === null ? null : steps.filter(({ undoes }) => undoes === last);
}

/** The changes that were not undone, newest first. */
export function activeChanges(steps: readonly SchemaStep[]): readonly SchemaStep[] {
  const undone = new Set(steps.map(({ undoes }) => undoes));
  return steps.filter(({ id, undoes }) => undoes === null && !undone.has(id)).toReversed();
}

/**
 * The schema `now` without the change that led from `wasBefore` to `wasAfter`. Other changes, made at the same time or later,
 * stay. The two need only have their `changedParts`.
 */
export function revertChange(
  wasBefore: readonly Declared[],
  wasAfter: readonly Declared[],
  now: readonly Declared[],
): readonly Declared[] {
  const before = asRestored(wasBefore, wasAfter, now);
  const after = asRestored(wasAfter, wasAfter, now);
  const parts = new Set([...before, ...after].map(partOf));
  const isTouched = (object: Declared): boolean => parts.has(partOf(object));
  if (isSameSchema(after, now.filter(isTouched))) {
    const places = new Map(now.map(({ name }, i) => [name, i]));
    // Triggers keep the order that they had before.
    const placeOf = ({ kind, name }: Declared): number =>
      kind === "trigger" ? now.length + 1 : (places.get(name) ?? now.length);
    const untouched = now.filter((object) => !isTouched(object));
    return [...untouched, ...before].sort((a, b) => placeOf(a) - placeOf(b));
  }
  const [had, got, has] = [byKey(before), byKey(after), byKey(now)];
  const rows: SchemaRow[] = [];
  for (const [key, row] of has) {
    const [was, became] = [had.get(key), got.get(key)];
    // The change being reverted added this object.
    if (was === undefined && became !== undefined) continue;
    const back = (field: "name" | "sql"): string => {
      return was !== undefined && became?.[field] === row[field] ? was[field] : row[field];
    };
    rows.push({ ...row, name: back("name"), sql: back("sql") });
  }
  for (const [key, row] of had) if (!got.has(key) && !has.has(key)) rows.push(row);
  return schemaFromRows(rows).objects;
}

function byKey(objects: readonly Declared[]): ReadonlyMap<string, SchemaRow> {
  return new Map(rowsOf(objects, new Map()).map((row) => [keyOfRow(row), row]));
}

/** Whether two schemas differ only in white space and statement order. Comments count, since some have a meaning. */
export function isSameSchema(one: readonly Declared[], two: readonly Declared[]): boolean {
  const [a, b] = [one, two].map((objects) => {
    const rows = [...byKey(objects)].map(([key, { name, sql }]) => {
      return JSON.stringify([key, name, oneLineWithComments(sql)]);
    });
    return JSON.stringify(rows.toSorted());
  });
  return a === b;
}
