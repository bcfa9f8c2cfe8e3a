/** Reports to an operator how a change of the cluster's schema would affect rows, nodes and live queries. */
import { closing } from "../../base/closing.ts";
import { foldCase } from "../../../core/schema/parse-schema.ts";
import { SchemaError, tokenize } from "../../../core/sql/sql-tokens.ts";
import { Inspections } from "../rights/inspections.ts";
import { TimeSlice } from "../../base/process/time-slice.ts";
import { type Draft, withoutPlace } from "../../base/sqlite/schema-draft.ts";
import type { SchemaSource } from "../../../core/schema/schema-source.ts";
import type { LiveInfo } from "./live.ts";
import { type NodeService, type SchemaPlan, ServiceError } from "./node-service.ts";

export interface SchemaReport
  extends Pick<
    SchemaPlan,
    "state" | "steps" | "loses" | "effects" | "notes" | "rewrites" | "pause"
  > {
  /** The nodes that will not apply the change at once, and why: one line each. */
  readonly nodes: readonly string[];
  /** Live queries that have a client, and read something that will change. */
  readonly subscriptions: readonly AffectedQuery[];
}

interface AffectedQuery extends Pick<LiveInfo, "id" | "sql"> {
  /** Set if it runs on another node. */
  readonly node?: string;
  /** Set if the change will end it. */
  readonly error?: string;
}

/** @throws ServiceError */
export async function reportOf(
  node: NodeService,
  schema: readonly SchemaSource[],
): Promise<SchemaReport> {
  const { touched, statements, elsewhere, ...plan } = await node.planSchema(schema);
  const names = new Set(touched);
  const live = names.size === 0 ? [] : await node.live.list();
  const { schemaDifferences } = await node.status(true);
  const away = node.members().filter(({ state }) => state === "down" || state === "left");
  return {
    ...plan,
    nodes: [
      ...away.map(
        ({ name, addr, state }) =>
          `${name} (${addr}) is ${state === "left" ? "stopped" : "down"}; it applies the change when it returns`,
      ),
      ...schemaDifferences.map((line) => `schema differs on ${line}`),
      ...(elsewhere?.silent ?? []).map((name) => `${name} did not report its live queries`),
    ],
    subscriptions: await withErrors(node.schema().statements, statements, [
      ...live
        .filter(({ sql, listeners }) => listeners > 0 && namesAny(sql, names))
        .map(({ id, sql }) => ({ id, sql })),
      ...(elsewhere?.queries ?? []),
    ]),
  };
}

/** Prepares each query against the schema to come. Those that fail are listed first. */
async function withErrors(
  current: readonly string[],
  planned: readonly string[],
  queries: readonly AffectedQuery[],
): Promise<AffectedQuery[]> {
  if (queries.length === 0) return [];
  using before = closing(new Inspections(() => current));
  using after = closing(new Inspections(() => planned));
  const slice = new TimeSlice();
  const [failing, others]: [AffectedQuery[], AffectedQuery[]] = [[], []];
  for (const query of queries) {
    const error = await errorOf(query.sql, before, after);
    if (error === null) others.push(query);
    else failing.push({ ...query, error });
    if (slice.isOver) await slice.next();
  }
  return [...failing, ...others];
}

/** Why a subscription will end: its query becomes invalid, or gets other columns, as with `SELECT *`. */
async function errorOf(
  sql: string,
  before: Inspections,
  after: Inspections,
): Promise<string | null> {
  const { inspection, columns } = await after.inspect(sql, null, true);
  if (inspection.type === "error") return inspection.message;
  const { columns: former } = await before.inspect(sql, null, true);
  if (columns === undefined || former === undefined) return null;
  const names = columns.map(({ name }) => name);
  const areSame =
    names.length === former.length && former.every(({ name }, i) => name === names[i]);
  return areSame ? null : `its columns change to: ${names.join(", ")}`;
}

/** The plan of a change with the files that apply it, or the statement that failed. */
export type ScriptReport =
  | (SchemaReport & { readonly files: readonly SchemaSource[] })
  | Extract<Draft, { readonly error: string }>;

/** Plans a script of CREATE, ALTER and DROP. @throws ServiceError */
export async function scriptReportOf(
  node: NodeService,
  inspections: Inspections,
  script: string,
): Promise<ScriptReport> {
  await node.renew?.();
  const draft = await inspections.draft(script);
  if ("inspection" in draft)
    throw new ServiceError("refused", "the node could not prepare the change in time", {
      hint: "run it in patina sql",
    });
  if ("error" in draft) return draft;
  const { base, files } = draft;
  const report = await reportOf(node, files).catch((error: unknown) => {
    if (!(error instanceof ServiceError) || error.code !== "schema_refused") throw error;
    throw new ServiceError(error.code, withoutPlace(error.message, files), error);
  });
  await node.renew?.();
  // The files would undo a change made since the draft began. The plan's id guards against later ones.
  if (JSON.stringify(node.schema().statements) !== JSON.stringify(base))
    throw new ServiceError(
      "schema_refused",
      "the cluster's schema was changed meanwhile; try again",
    );
  return { ...report, files };
}

/** @param names lower-case names */
export function namesAny(sql: string, names: ReadonlySet<string>): boolean {
  try {
    return tokenize(sql).some((token) => "name" in token && names.has(foldCase(token.name)));
  } catch (error) {
    if (error instanceof SchemaError) return false;
    throw error;
  }
}
