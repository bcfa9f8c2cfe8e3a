/** Describes a row or service as this node sees it, for a member that runs `patina why`. It works even if the writer is stuck. */
import { hash } from "node:crypto";
import type { TableSchema } from "../../core/crdt/schema.ts";
import type { Value } from "../../core/crdt/value.ts";
import { foldCase } from "../../core/schema/parse-schema.ts";
import { storedObjects } from "../../core/schema/schema-source.ts";
import { quoteName } from "../../core/sql/quoting.ts";
import { plural } from "../base/plural.ts";
import { endsWithin } from "../base/process/ends-within.ts";
import { ServiceError } from "../engine/service/node-service.ts";
import type {
  RowQuestion,
  RowView,
  ServiceAnswer,
  ServiceQuestion,
  Trouble,
} from "../engine/service/why/views.ts";
import { shownValue, type StoredRowState } from "../engine/store/merge/row-state.ts";
import { replicatedIn } from "../engine/store/schema/rebuilt.ts";
import type { LocalNode } from "./local-node.ts";

/** The timeouts for the writer and for the fallback query. Their sum is less than the time for which the asking member waits. */
const writerMs = 2000;
const readerMs = 1500;

/** @param region the region of the member that asks @throws ServiceError */
export async function rowView(
  node: LocalNode,
  region: string,
  question: RowQuestion,
): Promise<RowView> {
  const table = replicatedIn(storedObjects(node.schema().statements)).find(
    ({ name }) => foldCase(name) === foldCase(question.table),
  );
  if (table?.regional === true && region !== node.region)
    return { row: "elsewhere", isWhole: true, trouble: null, hasVoidWrites: false };
  if (table !== undefined) requireKey(table, question.key);
  const asked = node.rowState(question);
  const stored = (await endsWithin(asked, writerMs)) ? await asked : null;
  if (stored !== null) return { ...stored, isWhole: true, trouble: troubleOf(node) };
  const reason = `its writer did not answer within ${writerMs / 1000} s`;
  return {
    row: await readRow(node, table, question.key),
    isWhole: false,
    trouble: troubleOf(node) ?? { cause: "store_stalled", reason },
    hasVoidWrites: false,
  };
}

function keyNamesOf({ keyColumns, columns }: TableSchema): string[] {
  return keyColumns.map((i) => columns[i]?.name ?? "");
}

function requireKey(table: TableSchema, key: readonly Value[]): void {
  const names = keyNamesOf(table);
  if (key.length === names.length) return;
  throw new ServiceError(
    "bad_parameter",
    `the primary key of ${table.name} has ${plural(names.length, "column")}: ${names.join(", ")}`,
    { hint: "give one value for each, in this order" },
  );
}

/** Reads the row with an ordinary query, which yields its values but none of its replication metadata. */
async function readRow(
  node: LocalNode,
  table: TableSchema | undefined,
  key: readonly Value[],
): Promise<StoredRowState> {
  const unknown = {
    values: [],
    aside: null,
    origins: [],
    unapplied: [],
    leftOut: [],
    isSearched: true,
  };
  if (table === undefined) return { ...unknown, state: "no table" };
  const keyNames = keyNamesOf(table);
  const where = keyNames.map((name) => `${quoteName(name)} = ?`).join(" AND ");
  const { columns, batches } = await node.query({
    sql: `SELECT * FROM ${quoteName(table.name)} WHERE ${where}`,
    parameters: key,
    timeoutMs: readerMs,
    allowIncomplete: true,
  });
  const [row] = (await Array.fromAsync(batches)).flat();
  if (row === undefined) return { ...unknown, state: "missing" };
  const values = columns.flatMap((name, i) =>
    keyNames.includes(name) ? [] : shownValue(name, row[i] ?? null),
  );
  return { ...unknown, state: "present", values };
}

function troubleOf(node: LocalNode): Trouble | null {
  const { stall, unready } = node;
  if (stall !== null) return { cause: "store_stalled", reason: `it is stalled: ${stall.detail}` };
  return unready === null ? null : { cause: "not_ready", reason: `it is not ready: ${unready}` };
}

/** @throws ServiceError */
export async function serviceAnswer(
  node: LocalNode,
  { service, node: only, digest: known }: ServiceQuestion,
): Promise<ServiceAnswer> {
  const { catalog, unreadable } = node;
  const { instances = [], unpublished = [] } = (await catalog?.view(service, only)) ?? {};
  const digest = hash("sha256", JSON.stringify(instances), "base64");
  let refusal: ServiceAnswer["refusal"] = null;
  if (catalog === null) refusal = { cause: "catalog_missing", reason: "the catalog is off there" };
  else if (unreadable !== null)
    refusal = { cause: "not_ready", reason: `the member answers no queries: ${unreadable}` };
  const trouble = troubleOf(node);
  return { digest, instances: digest === known ? null : instances, unpublished, trouble, refusal };
}
