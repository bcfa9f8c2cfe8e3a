/** Plans a change of the cluster's schema by trying it on an empty copy of the schema, and counts its effects. No row is changed. */
import { createHash } from "node:crypto";
import type { ActorId } from "../../../../core/base/ids.ts";
import { schemaTable } from "../../../../core/schema/schema-rows.ts";
import { takeApart } from "../../../../core/schema/schema-text.ts";
import { idOf, type TableSchema } from "../../../../core/crdt/schema.ts";
import { foldCase, parseTable } from "../../../../core/schema/parse-schema.ts";
import { oneLine, tokenize } from "../../../../core/sql/sql-tokens.ts";
import { closing } from "../../../base/closing.ts";
import type { SchemaPlan } from "../../service/node-service.ts";
import { storedSchema, storedStatements } from "../../store/file/stored-statements.ts";
import { addedQuotedJson } from "../../../../core/schema/nested-json.ts";
import { failingCounterTriggers } from "../../store/schema/counter-triggers.ts";
import { refuseMisspelt } from "../../store/schema/misspelt-policies.ts";
import {
  declaredIn,
  refuseObject,
  SchemaRefusedError,
  withObjectName,
} from "../../store/schema/schema-refusal.ts";
import { newDeadReferences } from "../../store/schema/dead-references.ts";
import { rebuiltBy, refuseRebuild, replicatedIn } from "../../store/schema/rebuilt.ts";
import { describeSchemaChange } from "../../store/schema/change-summary.ts";
import {
  type SchemaObject,
  type SchemaRefusal,
  type SchemaSource,
  splitSchema,
} from "../../../../core/schema/schema-source.ts";
import { SqliteStore } from "../../store/sqlite-store.ts";
import { type Backfill, backfillFor, keptDefault } from "../../store/migration/backfill.ts";
import { renameHints } from "../../store/plan/rename-hints.ts";
import { rewritePauseMs } from "../../store/plan/rewrite-pause.ts";
import { losesNulls, whyUnnumbered } from "../../store/schema/column-contents.ts";
import { idOfTable } from "../../store/migration/local-tables.ts";
import { filledColumns, needsFilling } from "../../store/migration/copy-rows.ts";
import { withConstants } from "../../store/schema/expression-defaults.ts";
import { affectedTables } from "../../store/plan/affected-tables.ts";
import {
  changedData,
  type DescribedEffect,
  droppedData,
  filledData,
} from "../../store/plan/row-effects.ts";
import type { Undoable } from "../../store/migration/undo-choice.ts";
import { parentsIn } from "../../store/schema/table-shapes.ts";
import { changedTables, columnById } from "../../store/migration/conversion/redefinitions.ts";
import { ColumnOrders } from "../../store/tables/column-order.ts";
import { withOrderMarks } from "./order-marks.ts";

/** A hash of the schema that does not depend on the order in which its parts were created. */
function schemaState(store: SqliteStore): string {
  const statements = storedStatements(store.engine.db);
  const rows = store.cluster.rows().map((row) => JSON.stringify(row));
  const text = JSON.stringify([statements.toSorted(), rows.toSorted()]);
  return createHash("sha256").update(text).digest("hex");
}

/** The id of a plan: the first half identifies the current schema, the second the files. */
export function planId(store: SqliteStore, schema: readonly SchemaSource[]): string {
  const split = splitSchema(schema);
  const statements = split.ok ? split.objects.map(({ local, sql }) => `${local} ${sql}`) : [];
  const files = createHash("sha256").update(JSON.stringify(statements.toSorted())).digest("hex");
  return schemaState(store).slice(0, stateDigits) + files.slice(0, 6);
}

export const stateDigits = 6;

/** @throws SchemaRefusedError */
export function planSchema(store: SqliteStore, files: readonly SchemaSource[]): SchemaPlan {
  const schema = withOrderMarks(store, files);
  refuseChange(store, schema);
  refuseUnnumbered(store, schema);
  const { steps, rewrites: always, touched: names, statements } = tryOnEmptyCopy(store, schema);
  const rewrites = rewritesOf(store, schema, always);
  const backfilled = backfillsOf(store, schema).map(({ table }) => {
    const name = store.engine.byId.get(table)?.schema.name;
    return `table ${name}: rows that are older than a column first get its old default written; other writes go on meanwhile`;
  });
  const { effects, notes, renames } = effectsOf(store, schema, rewrites);
  return {
    state: planId(store, files),
    steps,
    loses: effects.map(({ text }) => text),
    effects: effects.map(({ kind, table, column, count }) => ({ kind, table, column, count })),
    notes: [...renames, ...notes, ...backfilled, ...uncounted(store, schema)],
    rewrites,
    ...(rewrites.length > 0 && { pause: pauseOf(store, schema, rewrites, effects) }),
    touched: names,
    statements,
  };
}

/** The tables that are rewritten. @param always those rewritten even if empty */
function rewritesOf(
  store: SqliteStore,
  schema: readonly SchemaSource[],
  always: readonly string[],
): string[] {
  const { db, byId } = store.engine;
  const withNulls = replicatedIn(settled(store, schema).after).filter((table) => {
    const plan = byId.get(idOf(table));
    return plan?.schema.columns.some((old) =>
      losesNulls(db, plan, old, columnById(table, idOf(old)) ?? old),
    );
  });
  return [...new Set([...always, ...withNulls.map(({ name }) => name)])];
}

/** About how many seconds it takes to rewrite these tables. */
function pauseOf(
  store: SqliteStore,
  schema: readonly SchemaSource[],
  rewrites: readonly string[],
  effects: readonly DescribedEffect[],
): number {
  const { db, byId } = store.engine;
  const { before, after } = settled(store, schema);
  const copied = rebuiltTableNames(store, before, schema);
  let pauseMs = 0;
  for (const table of replicatedIn(after)) {
    const { name } = table;
    const plan = byId.get(idOf(table));
    if (plan === undefined || !rewrites.includes(name)) continue;
    const rejects = effects.some((effect) => effect.kind === "aside" && effect.table === name);
    const kind = copied.has(name) ? "copied" : rejects ? "merged" : "transferred";
    pauseMs += rewritePauseMs(db, plan, table, kind);
  }
  return Number((pauseMs / 1000).toPrecision(2));
}

/** The backfills that are too large to share the change's transaction. @throws SchemaRefusedError */
export function backfillsOf(store: SqliteStore, schema: readonly SchemaSource[]): Backfill[] {
  const { engine } = store;
  return replicatedIn(settled(store, schema).after)
    .filter((table) => (engine.byId.get(idOf(table))?.known ?? 0) > engine.thresholds.backfillRows)
    .flatMap((table) => backfillFor(engine, table) ?? []);
}

/** The ids of the tables that change, except those whose writes go on during a long backfill. @throws SchemaRefusedError */
export function tablesToFence(
  store: SqliteStore,
  schema: readonly SchemaSource[],
  isOld: boolean,
): string[] {
  const { before, after } = settled(store, schema, isOld);
  const backfilled = new Set(isOld ? [] : backfillsOf(store, schema).map(({ table }) => table));
  return changedTables(before, after).filter((id) => !backfilled.has(id));
}

/** The names of the tables whose rows are copied, or whose values get another type. @throws SchemaRefusedError */
export function convertedTables(
  store: SqliteStore,
  schema: readonly SchemaSource[],
  isOld: boolean,
): string[] {
  const { before, after } = settled(store, schema, isOld);
  const retyped = replicatedIn(after).filter((table) =>
    store.engine.byId
      .get(idOf(table))
      ?.schema.columns.some(
        (old) => (columnById(table, idOf(old))?.affinity ?? old.affinity) !== old.affinity,
      ),
  );
  const rebuilt = rebuiltBy(before, after).map(({ to }) => to);
  return [...new Set([...rebuilt, ...retyped].map(({ name }) => name))];
}

/** The names of the tables that get another primary key. @throws SchemaRefusedError */
export function rekeyedTables(store: SqliteStore, schema: readonly SchemaSource[]): string[] {
  const { before, after } = settled(store, schema);
  return rebuiltBy(before, after).flatMap(({ to, columns }) => (columns === null ? to.name : []));
}

/** What the change may do to regional rows in other regions, which this node can neither count nor write. @throws SchemaRefusedError */
export function uncountedEffects(
  store: SqliteStore,
  schema: readonly SchemaSource[],
  hasRowsElsewhere = (id: string): boolean => store.engine.byId.get(id)?.schema.regional === true,
): string[] {
  if (!store.engine.byId.keys().some(hasRowsElsewhere)) return [];
  const { before, after } = settled(store, schema);
  const known = new Set(before.map(({ name }) => foldCase(name)));
  const texts = new Set(before.map(({ sql }) => oneLine(sql)));
  // Renaming a table changes the text of its indexes, and restricts nothing.
  const isNew = ({ name, table, sql }: SchemaObject): boolean =>
    !known.has(foldCase(name)) || (known.has(foldCase(table)) && !texts.has(oneLine(sql)));
  const indexed = after
    .filter((one) => one.unique && isNew(one))
    .map(({ table }) => foldCase(table));
  return replicatedIn(after).flatMap((table) => {
    const old = store.engine.byId.get(idOf(table))?.schema;
    if (old === undefined || !hasRowsElsewhere(idOf(table))) return [];
    const rows = `rows of ${table.name} in other regions`;
    const columns = withConstants(table).columns.flatMap((column) => {
      const was = columnById(old, idOf(column));
      if (was === undefined)
        return needsFilling(column)
          ? `${rows} are not filled in for the new column ${column.name}`
          : [];
      return keptDefault(was, column)
        ? `${rows} that are older than the column ${column.name} get its new default, unless you first write the old one into them there`
        : [];
    });
    const isIndexed =
      indexed.includes(foldCase(table.name)) || !uniqueKeys(table).isSubsetOf(uniqueKeys(old));
    return isIndexed ? [`a new UNIQUE index may set aside ${rows}`, ...columns] : columns;
  });
}

/** The columns of each UNIQUE constraint. They are given by id, since renaming a column changes the constraint's text. */
function uniqueKeys({ columns, constraints }: TableSchema): Set<string> {
  const ids = new Map(columns.map((column) => [foldCase(column.name), idOf(column)]));
  const keyOf = (text: string): string[] => {
    // The text of a column's constraint begins with the column's name.
    const own = /^(.+) UNIQUE\b[^(]*$/is.exec(text)?.[1];
    const names = own ? [own] : tokenize(text).flatMap((one) => ("name" in one ? one.name : []));
    return names.slice(own ? 0 : 1).map((name) => ids.get(foldCase(name)) ?? foldCase(name));
  };
  return new Set(
    constraints.flatMap(({ kind, text }) => (kind === "unique" ? JSON.stringify(keyOf(text)) : [])),
  );
}

/** @throws SchemaRefusedError */
export function tryOnEmptyCopy(
  store: SqliteStore,
  schema: readonly SchemaSource[],
): Pick<SchemaPlan, "steps" | "rewrites" | "touched" | "statements"> {
  const { db } = store.engine;
  const actor = "0".repeat(32) as ActorId;
  using copy = closing(new SqliteStore({ path: ":memory:", actor, schema: storedStatements(db) }));
  const before = storedSchema(db);
  const tables = tablesIn(copy);
  const begun = rebuiltTableNames(store, before, schema);
  copy.changeSchema(Date.now(), schema, { mayDrop: () => true });
  const after = storedSchema(copy.engine.db);
  return {
    steps: describeSchemaChange(before, after),
    rewrites: [...tablesIn(copy)].flatMap(([id, { n, name }]) => {
      const was = tables.get(id);
      return begun.has(name) || (was !== undefined && was.n !== n) ? [name] : [];
    }),
    touched: touched(before, after),
    statements: storedStatements(copy.engine.db),
  };
}

/** Replicated tables, keyed by the name that versions use. A recreated table has a different `n`. */
function tablesIn({ engine: { db } }: SqliteStore) {
  const found = db
    .prepare("SELECT n, name, sql FROM patina_object WHERE kind = 'table' AND local = 0")
    .all() as { readonly n: number; readonly name: string; readonly sql: string }[];
  const own = found.filter(({ name }) => name !== schemaTable);
  return new Map(own.map(({ n, name, sql }) => [takeApart(sql).was ?? name, { n, name }]));
}

/** The files with each table and column tied to its identity. @throws SchemaRefusedError */
function settled(store: SqliteStore, schema: readonly SchemaSource[], isOld = false) {
  const sources = store.cluster.settleNames(schema, isOld);
  return { sources, before: storedSchema(store.engine.db), after: declaredIn(sources) };
}

/** Refuses changes that not even --allow-destructive permits. @param isOld true for an undo @throws SchemaRefusedError */
export function refuseChange(
  store: SqliteStore,
  schema: readonly SchemaSource[],
  isOld = false,
): void {
  const { before, after } = settled(store, schema, isOld);
  for (const object of after) refuseBroken(object);
  if (!isOld) refuseMisspelt(storedStatements(store.engine.db), after);
  const quoted = isOld ? undefined : addedQuotedJson(before, after);
  if (quoted !== undefined) throw new SchemaRefusedError(quoted);
  if (!isOld) refuseNewlyFailing(before, after, failingCounterTriggers);
  if (!isOld)
    refuseNewlyFailing(before, after, (all) => new ColumnOrders(all, null).failingTriggers());
  refuseDeadReferences(before, after);
  refuseLocalParent(before, after);
  refuseCanaries(store, before, after);
  for (const one of isOld ? [] : rebuiltBy(before, after)) {
    const object = after.find(({ name }) => name === one.to.name) as SchemaObject;
    refuseRebuild(store.engine, one, object);
  }
}

/** Not for PostgreSQL's DDL, which numbers the rows after the change. @throws SchemaRefusedError */
export function refuseUnnumbered(store: SqliteStore, schema: readonly SchemaSource[]): void {
  const { before, after } = settled(store, schema);
  const tables = before.filter(({ kind }) => kind === "table");
  const stored = new Map(tables.map((table) => [idOfTable(table), table]));
  for (const object of after) {
    const old = object.kind === "table" ? stored.get(idOfTable(object)) : undefined;
    if (old === undefined || old.sql === object.sql) continue;
    const why = whyUnnumbered(store.engine.db, old, object);
    if (why !== null) refuseObject(object, withObjectName(object, why));
  }
}

/**
 * What the change drops, replaces, fills in or sets aside on this node. Call `refuseChange` first.
 * @param rewrites the tables that are rewritten @throws SchemaRefusedError
 */
export function effectsOf(
  store: SqliteStore,
  schema: readonly SchemaSource[],
  rewrites: readonly string[] = [],
): {
  readonly effects: readonly DescribedEffect[];
  readonly notes: readonly string[];
  readonly renames: readonly string[];
} {
  const { engine } = store;
  const { sources, before, after } = settled(store, schema);
  const changed = affectedTables(engine, sources, after).map((table) =>
    changedData(engine, table, rewrites.includes(table.schema.name)),
  );
  return {
    effects: [
      ...droppedData(engine.db, before, after),
      ...changed.flatMap(({ effects }) => effects),
    ],
    notes: changed.flatMap(({ notes }) => notes),
    renames: renameHints(before, after),
  };
}

/**
 * What an undo drops, replaces, fills in or sets aside, one line each. Also runs `refuseChange`.
 * @param isAllowed whether losses are permitted, so that none need counting @throws SchemaRefusedError
 */
export function lossesByUndo(store: SqliteStore, found: Undoable, isAllowed: boolean): string[] {
  const { engine, schemaChanges } = store;
  if (found.schema !== null) refuseChange(store, found.schema, true);
  const local = schemaChanges.undoing.tryLocalUndo(found);
  if (isAllowed) return [];
  const { copies, madeUp } = schemaChanges.undoing.tryUndo(found);
  const filled = [...madeUp, ...local].map((one) => filledData(engine.db, one));
  if (found.schema === null) return filled.map(({ text }) => text);
  const { sources, before, after } = settled(store, found.schema, true);
  // Rebuilt tables get their former rows back, so their current rows are irrelevant.
  const rebuilt = new Set(rebuiltBy(before, after).map(({ to }) => to.name));
  const changed = affectedTables(engine, sources, after, copies)
    .filter(({ schema }) => !rebuilt.has(schema.name))
    .flatMap((table) => changedData(engine, table, false).effects);
  const effects = [...droppedData(engine.db, before, after), ...filled, ...changed];
  return [...effects.map(({ text }) => text), ...lostByUndo(before, after)];
}

/** A line for each regional table that changes, or gets a UNIQUE index. */
function uncounted(store: SqliteStore, schema: readonly SchemaSource[]): string[] {
  const { before, after } = settled(store, schema);
  const rulesOf = (objects: readonly SchemaObject[], name: string): SchemaObject[] =>
    objects.filter(
      ({ kind, table, unique }) =>
        (kind === "table" || unique) && foldCase(table) === foldCase(name),
    );
  return replicatedIn(after).flatMap((table) => {
    const old = store.engine.byId.get(idOf(table))?.schema;
    if (old?.regional !== true) return [];
    const steps = describeSchemaChange(rulesOf(before, old.name), rulesOf(after, table.name));
    const note = `table ${table.name}: the rows of other regions are not counted; make a plan in each`;
    return steps.length === 0 ? [] : [note];
  });
}

/** Names of the tables whose primary key changes, or in which a column's merge policy changes. */
function rebuiltTableNames(
  store: SqliteStore,
  before: readonly SchemaObject[],
  schema: readonly SchemaSource[],
): ReadonlySet<string> {
  return new Set(rebuiltBy(before, settled(store, schema).after).map(({ to }) => to.name));
}

/** The writes that an undo loses when it restores a table's former key or a column's former merge policy. */
function lostByUndo(before: readonly SchemaObject[], after: readonly SchemaObject[]): string[] {
  return rebuiltBy(before, after).flatMap(({ to, columns }) => {
    if (columns === null) return [`writes to table ${to.name} since its primary key changed`];
    const named = to.columns.filter((column) => columns.has(idOf(column)));
    return named.map(
      ({ name }) => `writes to column ${to.name}.${name} since its merge policy changed`,
    );
  });
}

/**
 * Refuses a table definition that does not parse, instead of reporting its columns as lost.
 * @throws SchemaRefusedError
 */
function refuseBroken({ kind, local, sql, source, line }: SchemaObject): void {
  const parsed = kind === "table" && !local ? parseTable(sql) : null;
  if (parsed === null || parsed.ok) return;
  const at = line + sql.slice(0, parsed.at).split("\n").length - 1;
  throw new SchemaRefusedError({ source, line: at, why: parsed.error });
}

/**
 * Nodes show different rows of a canary table, so none can copy them or keep them for an undo.
 * @throws SchemaRefusedError
 */
function refuseCanaries(
  store: SqliteStore,
  before: readonly SchemaObject[],
  after: readonly SchemaObject[],
): void {
  const canaries = new Set(store.schemaChanges.canaries().map(({ table }) => table));
  if (canaries.size === 0) return;
  const rebuilt = new Set(rebuiltBy(before, after).map(({ from }) => idOf(from)));
  const left = new Map(replicatedIn(after).map((table) => [idOf(table), withConstants(table)]));
  for (const plan of store.engine.plans.values()) {
    const {
      id,
      schema: { name, columns },
    } = plan;
    if (!canaries.has(id)) continue;
    const next = left.get(id);
    const isKept = columns.every((column) => next?.columns.map(idOf).includes(idOf(column)));
    const isFilled = next !== undefined && filledColumns(store.engine, plan, next).length > 0;
    if (isKept && !isFilled && !rebuilt.has(id)) continue;
    const { source = "schema", line = 1 } = after.find((object) => object.name === name) ?? {};
    const why = `table ${name} is a canary table, and this change would drop or copy its rows; run patina canary stop ${name} first`;
    throw new SchemaRefusedError({ source, line, why });
  }
}

/** Refuses to drop a table that another references: that one could accept no more rows. @throws SchemaRefusedError */
function refuseDeadReferences(
  before: readonly SchemaObject[],
  after: readonly SchemaObject[],
): void {
  const [dead] = newDeadReferences(before, after);
  if (dead !== undefined) throw new SchemaRefusedError(dead);
}

/** @throws SchemaRefusedError for a trigger that would fail, unless it does so already */
export function refuseNewlyFailing(
  before: readonly SchemaObject[],
  after: readonly SchemaObject[],
  failingIn: (objects: readonly SchemaObject[]) => readonly SchemaRefusal[],
): void {
  const failing = failingIn(after);
  const known = failing.length === 0 ? [] : failingIn(before);
  const added = failing.find(({ name }) => !known.some((one) => one.name === name));
  if (added !== undefined) throw new SchemaRefusedError(added);
}

/**
 * A replicated table cannot reference a local one: on other nodes its rows would violate the foreign key forever.
 * @throws SchemaRefusedError
 */
function refuseLocalParent(before: readonly SchemaObject[], after: readonly SchemaObject[]): void {
  const known = new Set(toLocalTables(before).map(({ from, to }) => `${from.name} ${to.name}`));
  const found = toLocalTables(after).find(({ from, to }) => !known.has(`${from.name} ${to.name}`));
  if (found === undefined) return;
  const { from, to } = found;
  const why = `table ${from.name} refers to ${to.name}, which would be local, with different rows on each node; remove the foreign key, make ${from.name} local too, or keep ${to.name} replicated`;
  throw new SchemaRefusedError({ source: from.source, line: from.line, name: from.name, why });
}

function toLocalTables(
  objects: readonly SchemaObject[],
): { readonly from: SchemaObject; readonly to: SchemaObject }[] {
  const tables = objects.filter(({ kind }) => kind === "table");
  const local = new Map(tables.filter((one) => one.local).map((one) => [foldCase(one.name), one]));
  return tables
    .filter((one) => !one.local)
    .flatMap((from) =>
      parentsIn(from.sql).flatMap((parent) => {
        const to = local.get(parent);
        return to === undefined ? [] : [{ from, to }];
      }),
    );
}

function touched(before: readonly SchemaObject[], after: readonly SchemaObject[]): string[] {
  const left = new Map(after.map(({ name, sql }) => [foldCase(name), sql]));
  const names = new Set<string>();
  for (const { name, sql } of before) {
    if (left.get(foldCase(name)) !== sql) names.add(foldCase(name));
  }
  for (let size = -1; size !== names.size; ) {
    size = names.size;
    for (const { kind, name, tokens } of before) {
      if (kind !== "view") continue;
      const reads = tokens.some((token) => "name" in token && names.has(foldCase(token.name)));
      if (reads) names.add(foldCase(name));
    }
  }
  return [...names];
}
