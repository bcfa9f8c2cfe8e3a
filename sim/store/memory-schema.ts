/** Stores, changes and applies the cluster's schema (`core/schema/schema-rows.ts`) in a memory store, which supports only tables. */
import { compareHlc, type Hlc } from "../../core/clock/hlc.ts";
import { canaryKind } from "../../core/schema/canary.ts";
import { parseSchema } from "../../core/schema/parse-schema.ts";
import { releaseRow, type SentValue, transferRow } from "../../core/crdt/row-transfer.ts";
import { encodeKeyText, normaliseKey } from "../../core/crdt/key.ts";
import {
  nextStep,
  opOfStep,
  type SchemaStep,
  stepsIn,
  tablesDigest,
} from "../../core/schema/schema-history.ts";
import { withIdentities } from "../../core/schema/schema-names.ts";
import {
  type Declared,
  goneIn,
  knownKey,
  schemaFromRows,
  type SchemaRow,
  schemaTable,
  schemaTableSql,
} from "../../core/schema/schema-rows.ts";
import { opOf, rowsToRecord, rowsToWrite } from "../../core/schema/schema-to-rows.ts";
import { droppedBy } from "../../core/schema/schema-undo.ts";
import type { Affinity, TableSchema } from "../../core/crdt/schema.ts";
import { TableRules } from "../../core/crdt/table-rules.ts";
import { isReal, type Value } from "../../core/crdt/value.ts";
import type { Op } from "../../core/node/store.ts";
import { decodeChanges, type RowChange } from "../../core/wire/changes.ts";
import type { MemoryState } from "./memory-state.ts";
import { MemoryTable } from "./memory-table.ts";
import { StoredVersion, type VersionLog } from "./version-log.ts";

/** The quarantine reason of a schema version on a node that has no schema table yet. */
export const whyWaiting = `no table ${schemaTable} here`;

/** Creates the table that holds the cluster's schema, if it is missing. */
export function addSchemaTable(state: MemoryState): void {
  if (state.tables.has(schemaTable)) return;
  const [schema] = tablesIn([schemaTableSql]);
  const table = new MemoryTable(new TableRules(schema as TableSchema));
  state.become([...state.tables.values(), table], new Set());
}

/** The digest of the schema table; null if there is no such table. */
export function schemaDigest(state: MemoryState): string | null {
  return state.tables.get(schemaTable)?.sum.hex() ?? null;
}

/** Rebuilds the tables to match the schema rows. @returns their `CREATE` statements */
export function followSchema(state: MemoryState): readonly string[] {
  const rows = schemaRows(state);
  const gone = goneIn(rows);
  const { objects, known } = schemaFromRows(rows);
  const tables = [...state.tables.values()];
  const statements = objects.filter(isTable).map(({ sql }) => sql);
  const next = tablesIn(statements).map((schema) => {
    const rules = new TableRules(schema);
    rules.gone = gone.columns.get(rules.id) ?? new Set();
    rules.isCommon = true;
    return rebuildTable(
      tables.find((table) => table.rules.id === rules.id),
      rules,
    );
  });
  const own = tables.filter(({ rules }) => !known.has(knownKey("table", rules.id)));
  for (const table of tables) {
    if (gone.tables.has(table.rules.id)) for (const row of table.range("", "")) releaseRow(row);
  }
  state.become([...own, ...next], gone.tables);
  return statements;
}

/**
 * The rows to write so that the cluster has this schema. `found` records what the node had from its
 * files (SC14).
 * @param actor `id` names the version that will carry the change; `held` and `ahead` are recorded
 * if something is dropped
 */
export function schemaChanges(
  state: MemoryState,
  now: readonly string[],
  next: readonly string[],
  actor: Pick<SchemaStep, "id" | "by" | "home" | "held" | "ahead">,
  wallMs: number,
): { readonly found: readonly Op[]; readonly changed: readonly Op[] } {
  const [before, after] = [now, next].map(declared) as [Declared[], Declared[]];
  const rows = schemaRows(state);
  const wanted = withIdentities(rows, before, after);
  const found = rowsToRecord(rows, before, wanted);
  const changed = rowsToWrite([...rows, ...found], before, wanted);
  if (found.length + changed.length > 0) {
    const steps = stepsIn(rows);
    const from = steps.length === 0 ? tablesDigest(tablesIn(now)) : null;
    const drops = droppedBy(tablesIn(now), tablesIn(wanted.map(({ sql }) => sql))).map((one) => {
      const table = [...state.tables.values()].find(({ rules }) => rules.id === one.table);
      return { ...one, digest: table?.sum.hex() ?? "" };
    });
    const { id, by, home, held, ahead } = actor;
    const rest = { by, home, copies: found.length > 0, from };
    const dropping = drops.length > 0 ? { drops, held, ahead } : {};
    changed.push(opOfStep(nextStep(steps, id, wallMs, null, { ...rest, ...dropping })));
  }
  return { found: found.map((row) => opOf(row, undefined)), changed };
}

/** For each actor, the version up to which all are applied (`held`), and the highest version if that is later (`ahead`). */
export function versionsHeld(
  logs: Iterable<VersionLog>,
  quarantined: readonly StoredVersion[],
): Pick<SchemaStep, "held" | "ahead"> {
  const [held, ahead]: [Record<string, number>, Record<string, number>] = [{}, {}];
  for (const log of logs) {
    const { actor, head } = log;
    if (head === 0) continue;
    const [gap] = log.held.gaps(1, head);
    const complete = gap === undefined ? head : gap[0] - 1;
    const waiting = quarantined.flatMap((one) => (one.log === log ? one.version - 1 : []));
    if (complete > 0 || waiting.length > 0) held[actor] = Math.min(complete, ...waiting);
    if (head > (held[actor] ?? 0)) ahead[actor] = head;
  }
  return { held, ahead };
}

/** The latest timestamp in the rows that these changes write. */
export function latestIn(state: MemoryState, changes: readonly RowChange[]): Hlc | null {
  const keys = new Set(changes.map(({ key }) => encodeKeyText(key)));
  const rows = [...(state.tables.get(schemaTable)?.range("", "") ?? [])];
  const origins = rows.flatMap((row) => (keys.has(row.keyText) ? row.origins : []));
  return (
    origins
      .flatMap((origin) => origin?.hlc ?? [])
      .toSorted(compareHlc)
      .at(-1) ?? null
  );
}

export function schemaRows(state: MemoryState): SchemaRow[] {
  const rows: SchemaRow[] = [];
  for (const [kind, owner, id, name, sql, place, gone, dropped] of state.rows(schemaTable)) {
    if (name === null || sql === null || kind === canaryKind) continue;
    const number = numberOf(place as Value);
    const isGone = gone !== 0 || dropped !== 0;
    rows.push({ kind, owner, id, name, sql, place: number, gone: isGone } as SchemaRow);
  }
  return rows;
}

function numberOf(value: Value): number {
  return isReal(value) ? value.real : Number(value);
}

function isTable({ kind, local }: Declared): boolean {
  return kind === "table" && !local;
}

function tablesIn(sql: readonly string[]): readonly TableSchema[] {
  const parsed = parseSchema(sql);
  if (!parsed.ok) throw new RangeError(parsed.error);
  return parsed.tables;
}

function declared(statements: readonly string[]): Declared[] {
  return statements.map((sql) => {
    const [table] = tablesIn([sql]);
    return { kind: "table", name: (table as TableSchema).name, local: false, sql };
  });
}

function sentValueOf({ id, keyAffinities }: TableRules): SentValue {
  const textOf = (key: readonly Value[]): string => {
    return encodeKeyText(key.map((value, i) => normaliseKey(value, keyAffinities[i] as Affinity)));
  };
  return (origin, keyText, column) => {
    if (!(origin instanceof StoredVersion)) return undefined;
    const rows = origin.chunks.flatMap(({ payload }) => decodeChanges(payload, origin));
    const cell = rows
      .flatMap(({ table, key, cells }) => (table === id && textOf(key) === keyText ? cells : []))
      .find((one) => one.column === column);
    return cell !== undefined && "value" in cell ? cell.value : undefined;
  };
}

function rebuildTable(old: MemoryTable | undefined, rules: TableRules): MemoryTable {
  const table = new MemoryTable(rules);
  for (const row of old?.range("", "") ?? []) {
    transferRow(
      (old as MemoryTable).rules,
      row,
      rules,
      table.findOrAdd(row.keyText, row.key),
      table.sum,
      sentValueOf(rules),
    );
    releaseRow(row);
  }
  return table;
}
