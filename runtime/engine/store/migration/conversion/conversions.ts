/**
 * A conversion is the record of what a migration has done to existing rows. With it, a node that was absent does the same to its
 * own writes (`late-writes.ts`). Each record is a row of the cluster's schema table.
 */
import * as v from "valibot";
import { unlessThrown } from "../../../../../core/base/unless-thrown.ts";
import { keywordAt, wordsOf } from "../../../../../core/sql/token-lists.ts";
import type { Engine } from "../../database/engine.ts";
import type { Chunk, Op } from "../../../../../core/node/store.ts";
import { heldWhole } from "../late-rows.ts";
import { typedSchemaTable } from "../../schema/cluster-sources.ts";
import { realValue } from "../../../../../core/crdt/value.ts";
import { conversionKind, schemaTable } from "../../../../../core/schema/schema-rows.ts";
import type { TablePlan } from "../../tables/table-plan.ts";
import { readRows } from "../copy-writer.ts";
import type { Row } from "../../../../../core/crdt/row.ts";
import { LogOrigin } from "../../log/log-origin.ts";
import { idOf, type TableSchema } from "../../../../../core/crdt/schema.ts";
import { parseSchema } from "../../../../../core/schema/parse-schema.ts";
import { withConstants } from "../../schema/expression-defaults.ts";
import type { Bindings } from "../../../../base/sqlite/analysis/bytecode.ts";
import { Writer } from "../../../../../core/wire/writer.ts";
import { readValue, writeValue } from "../../../../../core/wire/values.ts";
import { type SqlValue, toSqlExact } from "../../../../base/sqlite/sql-value.ts";
import { Reader } from "../../../../../core/wire/reader.ts";

const pair = v.tuple([v.string(), v.string()]);

/** `table` is the CREATE TABLE at the time of the step. */
const stepForm = v.variant("kind", [
  /** An UPDATE or DELETE that looks at one row at a time. `names` is null for positional parameters. */
  v.object({
    kind: v.literal("statement"),
    table: v.string(),
    sql: v.pipe(v.string(), v.check(isRepeatable)),
    names: v.nullable(v.array(v.string())),
    values: v.string(),
  }),
  /** Writes that cannot be repeated, to these columns. With `isErased`, a purge has made this of a `statement`. */
  v.object({
    kind: v.literal("computed"),
    table: v.string(),
    columns: v.array(v.string()),
    isErased: v.optional(v.literal(true)),
  }),
  /** Rows may have been overwritten in another way, as by an upsert or a trigger. */
  v.object({ kind: v.literal("written"), table: v.string() }),
  /** These columns were read to write other rows. */
  v.object({ kind: v.literal("copied"), table: v.string(), columns: v.array(v.string()) }),
  /** `next` is null for a dropped table. `moved` has the old and new ids of recreated columns. */
  v.object({
    kind: v.literal("redefined"),
    table: v.string(),
    next: v.nullable(v.string()),
    moved: v.array(pair),
  }),
]);

const recordForm = v.object({
  steps: v.array(stepForm),
  /** By actor, the version up to which the migration saw all writes. */
  held: v.record(v.string(), v.number()),
  /** When the most recent cells were written before the migration, by `cellName`, so that a late write that had lost stays lost. */
  recent: v.record(v.string(), v.number()),
  /** What each actor had added to the counters that the migration drops (`droppedTotals`). Earlier releases record none. */
  totals: v.optional(
    v.array(
      v.object({
        table: v.string(),
        column: v.string(),
        isComplete: v.boolean(),
        totals: v.record(v.string(), v.pipe(v.string(), v.regex(/^-?\d{1,20}$/))),
      }),
    ),
    [],
  ),
  /** Of regional tables, the migration saw only the rows of this region. */
  region: v.string(),
  /** The version that holds the results of the migration's statements. */
  wrote: v.nullable(
    v.object({
      actor: v.string(),
      version: v.number(),
      hlc: v.object({ ms: v.number(), counter: v.number() }),
    }),
  ),
});

/** Whether a recorded statement is an UPDATE or DELETE. This is checked because a peer may have written any text. */
export function isRepeatable(sql: string): boolean {
  return unlessThrown(() => ["UPDATE", "DELETE"].includes(keywordAt(wordsOf(sql), 0)), false);
}

export type ConversionStep = v.InferOutput<typeof stepForm>;

export interface Conversion extends v.InferOutput<typeof recordForm> {
  /** The actor, and its next version at that time. */
  readonly id: string;
  /** Where the record stands in this node's log. What the node wrote later is meant for the converted table. */
  readonly logId: number;
}

export interface StoredConversion extends Conversion {
  /** The version that has inserted the record. */
  readonly origin: LogOrigin;
}

export function opOfConversion(
  engine: Engine,
  steps: readonly ConversionStep[],
  result: Chunk | undefined,
  { recent = {}, totals = [] }: Partial<Pick<Conversion, "recent" | "totals">> = {},
): Op {
  const wrote = result ? { actor: result.actor, version: result.version, hlc: result.hlc } : null;
  const sql = JSON.stringify({
    steps,
    held: heldWhole(engine),
    recent,
    totals,
    region: engine.region.name,
    wrote,
  });
  const id = `${engine.identity.actor}/${engine.own.head + 1}`;
  const last = `SELECT ifnull(max(place), 0) FROM ${typedSchemaTable} WHERE kind = ?`;
  const place = realValue(1 + Number(engine.statements.pluck(last).get(conversionKind)));
  return ["insert", schemaTable, { kind: conversionKind, owner: "", id, name: "", sql, place }];
}

/** The ids of all conversions, in the order in which they were made. */
export function conversionIds(engine: Engine): string[] {
  return idsWhere(engine, "true");
}

/** The conversions that still have a statement. The others are many, and are not parsed. */
export function conversionsWithStatements(engine: Engine): StoredConversion[] {
  return idsWhere(engine, `instr(sql, '"kind":"statement"')`)
    .flatMap((id) => readConversion(engine, id) ?? [])
    .filter(({ steps }) => steps.some(({ kind }) => kind === "statement"));
}

function idsWhere({ plans, statements }: Engine, condition: string): string[] {
  if (!plans.has(schemaTable)) return [];
  const all = `SELECT id FROM ${typedSchemaTable} WHERE kind = ? AND owner = '' AND ${condition} ORDER BY place, id`;
  return statements.pluck(all).all(conversionKind) as string[];
}

/** Null if it is malformed, since a peer may have written anything. */
export function readConversion(engine: Engine, id: string): StoredConversion | null {
  const plan = engine.plans.get(schemaTable) as TablePlan;
  const [row] = readRows(engine, plan, [[conversionKind, "", id]]) as [Row];
  // A purge writes `sql` again, so only the other cells show when the record arrived.
  const origin = row.origins[plan.rules.position("place") as number];
  const record = parseRecord(row.values[plan.rules.position("sql") as number]);
  return record !== null && origin instanceof LogOrigin
    ? { ...record, id, logId: origin.id, origin }
    : null;
}

export function parseRecord(text: unknown): Omit<Conversion, "id" | "logId"> | null {
  const parsed = v.safeParse(v.pipe(v.string(), v.parseJson(), recordForm), text);
  return parsed.success ? parsed.output : null;
}

/** Null if the text defines no replicated table. */
export function definedBy(sql: string): TableSchema | null {
  const parsed = parseSchema([sql]);
  const table = parsed.ok ? parsed.tables[0] : undefined;
  return table === undefined ? null : withConstants(table);
}

/** The ids of the tables that the steps concern. */
export function tablesOf(steps: readonly ConversionStep[]): Set<string> {
  return new Set(steps.flatMap(({ table }) => definedBy(table) ?? []).map(idOf));
}

type StatementStep = Extract<ConversionStep, { kind: "statement" }>;

export function statementStep(table: string, sql: string, parameters: Bindings): StatementStep {
  const w = new Writer();
  for (const value of Object.values(parameters)) writeValue(w, value);
  const names = Array.isArray(parameters) ? null : Object.keys(parameters);
  return {
    kind: "statement",
    table,
    sql,
    names,
    values: Buffer.from(w.finish()).toString("base64"),
  };
}

/** @throws WireError */
export function boundValuesOf(step: StatementStep): SqlValue[] | Record<string, unknown> {
  const r = new Reader(new Uint8Array(Buffer.from(step.values, "base64")));
  const values: SqlValue[] = [];
  while (r.remaining > 0) values.push(toSqlExact(readValue(r)));
  return step.names ? Object.fromEntries(step.names.map((name, i) => [name, values[i]])) : values;
}
