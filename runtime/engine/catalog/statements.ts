/** The statements that write the catalog's replicated tables. Writing a row unchanged makes no version, unless the statement is `whole`. */
import { groupKey, reservedPrefix } from "../../../core/agreement/checkpoint.ts";
import type { Value } from "../../../core/crdt/value.ts";
import { skipUnchangedComment } from "../../../core/schema/parse-table.ts";
import type { Statement } from "../service/node-service.ts";
import { nodeKey, remoteMaintenanceName, splitKey } from "./own/definitions.ts";
import { reapedMark, removalMark } from "../../../core/catalog/removals.ts";
import type { AnyRecord, CheckRecord, InstanceRecord, KeyRecord, NodeRecord } from "./records.ts";

const sql = (text: string, ...parameters: Value[]): Statement => ({ sql: text, parameters });

const isRemoteMaintenance = `name = '${remoteMaintenanceName}'`;

/** @param key the names of the key columns */
export function upsert(
  table: string,
  key: string,
  row: Readonly<Record<string, Value>>,
): Statement {
  const columns = Object.keys(row);
  const set = columns
    .filter((column) => !key.split(", ").includes(column))
    .map((column) => `${column} = excluded.${column}`);
  return sql(
    `INSERT INTO ${table} (${columns.join(", ")}) VALUES (${columns.map(() => "?").join(", ")})
     ON CONFLICT (${key}) DO UPDATE SET ${set.join(", ")} ${skipUnchangedComment}`,
    ...Object.values(row),
  );
}

/** A client's put replaces the whole entry, also the columns that another node has changed meanwhile. */
export function whole(put: Statement): Statement {
  return { ...put, sql: `${put.sql} /* patina: whole rows */` };
}

export function rowOf(record: AnyRecord): Readonly<Record<string, Value>> {
  if ("status" in record) {
    const { node, id, instance, name, type, status, output, notes, registration } = record;
    return { node, id, instance, name, type, status, output, notes, registration };
  }
  const { id, address } = record;
  const meta = JSON.stringify(record.meta);
  const tagged_addresses = JSON.stringify(record.taggedAddresses);
  if (!("service" in record)) {
    const { name, region, member } = record;
    return { name, id, address, region, meta, tagged_addresses, member };
  }
  const { node, service, port, weights, registration } = record;
  return {
    node,
    id,
    service,
    tags: JSON.stringify(record.tags),
    address,
    port,
    meta,
    tagged_addresses,
    weight_passing: weights.passing,
    weight_warning: weights.warning,
    tag_override: Number(record.tagOverride),
    registration,
  };
}

export function putNode(node: NodeRecord): Statement {
  return upsert("catalog_nodes", "name", rowOf(node));
}

export function putInstance(instance: InstanceRecord): Statement {
  return upsert("catalog_instances", "node, id", rowOf(instance));
}

export function putCheck(check: CheckRecord): Statement {
  return upsert("catalog_checks", "node, id", rowOf(check));
}

/** @param key "node", "instance:ID" or "check:ID" */
export function primaryKeyOf(
  node: string,
  key: string,
): [table: string, string] | [table: string, string, string] {
  const [kind, id] = splitKey(key);
  return key === nodeKey ? ["catalog_nodes", node] : [`catalog_${kind}s`, node, id];
}

/** Writes a row as its own node does. @param record null deletes the row, without an entry in `catalog_removals` */
export function writeRow(node: string, key: string, record: AnyRecord | null): Statement[] {
  const [kind, id] = splitKey(key);
  if (record === null) return (kind === "check" ? dropCheck : dropInstance)(node, id);
  if ("status" in record) return [putCheck(record)];
  return ["service" in record ? putInstance(record) : putNode(record)];
}

/** Text is stored as TEXT, so that SQL and templates can use it. The flags are stored as a signed integer. */
export function putKey({ key, value, flags }: KeyRecord): Statement {
  const text = value.toString();
  const isText = !text.includes("\0") && Buffer.from(text).equals(value);
  const row = { key, value: isText ? text : value, flags: BigInt.asIntN(64, flags) };
  return whole(upsert("catalog_keys", "key", row));
}

/** Takes the prefix twice. No byte of UTF-8 is as high as 0xff. */
const hasPrefix = `key >= ? AND key < ? || x'ff' AND instr(key || '/', '${reservedPrefix}') <> 1`;
export const keysWithPrefix = `SELECT key FROM catalog_keys WHERE ${hasPrefix}`;

export function removeKey(key: string): Statement {
  return sql("DELETE FROM catalog_keys WHERE key = ?", key);
}

const isUnder = (list: "prefixes" | "claimed"): string => `EXISTS (
  SELECT 1 FROM json_each((SELECT value FROM catalog_keys WHERE key = '${groupKey}' AND json_valid(value)), '$.${list}') AS p
  WHERE instr(catalog_keys.key, p.value) = 1)`;
const isMirrored = `(${isUnder("prefixes")} AND NOT ${isUnder("claimed")})`;

/** Leaves out agreed keys, which only the voters can delete. */
export function removeKeys(prefix: string): Statement {
  return sql(`DELETE FROM catalog_keys WHERE ${hasPrefix} AND NOT ${isMirrored}`, prefix, prefix);
}

/** The rows of one table that a statement concerns. */
interface Rows {
  readonly table: "catalog_instances" | "catalog_checks";
  readonly where: string;
  readonly values: readonly string[];
}

const instanceRow = (...values: [node: string, id: string]): Rows => ({
  table: "catalog_instances",
  where: "node = ? AND id = ?",
  values,
});
const checkRow = (node: string, id: string): Rows => ({
  ...instanceRow(node, id),
  table: "catalog_checks",
});
const checkRowsOf = (...values: [node: string, instance: string]): Rows => ({
  table: "catalog_checks",
  where: "node = ? AND instance = ?",
  values,
});
const rowsOfNode = (node: string): Rows[] => [
  { table: "catalog_checks", where: "node = ?", values: [node] },
  { table: "catalog_instances", where: "node = ?", values: [node] },
];

/** The triggers leave no row in `catalog_removals` for rows without a registration. */
function unregister({ table, where, values }: Rows): Statement {
  return sql(`UPDATE ${table} SET registration = '' WHERE ${where}`, ...values);
}

function drop(rows: Rows): Statement[] {
  return [unregister(rows), sql(`DELETE FROM ${rows.table} WHERE ${rows.where}`, ...rows.values)];
}

/** Deletes rows, and tells their node through `catalog_removals` to deregister them. Older releases use the triggers' entries. */
function remove({ table, where, values }: Rows): Statement[] {
  return [
    sql(
      `INSERT OR IGNORE INTO catalog_removals (node, registration)
       SELECT node, '${removalMark}' || registration FROM ${table} WHERE ${where} AND registration <> ''`,
      ...values,
    ),
    sql(`DELETE FROM ${table} WHERE ${where}`, ...values),
  ];
}

const deleteNodeRow = (node: string): Statement =>
  sql("DELETE FROM catalog_nodes WHERE name = ?", node);

/** Removes an instance and its checks for good. */
export function removeInstance(node: string, id: string): Statement[] {
  return [checkRowsOf(node, id), instanceRow(node, id)].flatMap(remove);
}

export function removeCheck(node: string, id: string): Statement[] {
  return remove(checkRow(node, id));
}

/** Removes a node with its instances and checks for good. A node that is running enters itself again. */
export function removeNode(node: string): Statement[] {
  return [...rowsOfNode(node).flatMap(remove), deleteNodeRow(node)];
}

/** Deletes an instance without recording a removal. A trigger deletes its checks. */
export function dropInstance(node: string, id: string): Statement[] {
  return [unregister(checkRowsOf(node, id)), ...drop(instanceRow(node, id))];
}

/** Deletes a check without recording a removal, unless another node has replaced it with a maintenance check (CA14). */
function dropCheck(node: string, id: string): Statement[] {
  const row = checkRow(node, id);
  return drop({ ...row, where: `${row.where} AND NOT (${isRemoteMaintenance})` });
}

export function dropNode(node: string): Statement[] {
  return [...rowsOfNode(node).flatMap(drop), deleteNodeRow(node)];
}

/** Deletes what a long-dead node registered, and keeps what SQL wrote. The removals that the triggers leave are deleted again. */
export function reapNode(node: string): Statement[] {
  const ofInstances = `WHERE node = ? AND instance <> '' AND ${isRemoteMaintenance}`;
  return [
    // Hide remotely set maintenance from the trigger that deletes an instance's checks, since the instance may return.
    sql(`UPDATE catalog_checks SET instance = char(10) || instance ${ofInstances}`, node),
    ...["catalog_checks", "catalog_instances"].flatMap((table) => [
      sql(
        `UPDATE ${table} SET registration = '${reapedMark}' WHERE node = ? AND registration <> ''`,
        node,
      ),
      sql(`DELETE FROM ${table} WHERE node = ? AND registration = '${reapedMark}'`, node),
    ]),
    sql(`UPDATE catalog_checks SET instance = substr(instance, 2) ${ofInstances}`, node),
    dropRemovals(node, reapedMark),
    sql("DELETE FROM catalog_nodes WHERE name = ? AND member IS NOT NULL", node),
  ];
}

/** @param registration all of the node's if absent */
export function dropRemovals(node: string, registration?: string): Statement {
  return registration === undefined
    ? sql("DELETE FROM catalog_removals WHERE node = ?", node)
    : sql("DELETE FROM catalog_removals WHERE node = ? AND registration = ?", node, registration);
}

export function putAbsence(node: string, awayMs: number): Statement {
  return upsert("catalog_absences", "node", { node, away_ms: awayMs });
}

export function dropAbsence(node: string): Statement {
  return sql("DELETE FROM catalog_absences WHERE node = ?", node);
}
