/** The statements that write the catalog's replicated tables. Writing a row unchanged makes no version, unless it is `whole`. */
import { groupKey, reservedPrefix } from "../../../core/agreement/checkpoint.ts";
import type { Value } from "../../../core/crdt/value.ts";
import type { Statement } from "../service/node-service.ts";
import type { CheckRecord, InstanceRecord, KeyRecord, NodeRecord } from "./records.ts";

const sql = (text: string, ...parameters: Value[]): Statement => ({ sql: text, parameters });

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
     ON CONFLICT (${key}) DO UPDATE SET ${set.join(", ")}`,
    ...Object.values(row),
  );
}

/** A client's put replaces the whole entry, also the columns that another node has changed meanwhile. */
export function whole(put: Statement): Statement {
  return { ...put, sql: `${put.sql} /* patina: whole rows */` };
}

export function putNode(node: NodeRecord): Statement {
  const { name, id, address, region, member } = node;
  const [meta, tagged_addresses] = [
    JSON.stringify(node.meta),
    JSON.stringify(node.taggedAddresses),
  ];
  return upsert("catalog_nodes", "name", {
    name,
    id,
    address,
    region,
    meta,
    tagged_addresses,
    member,
  });
}

export function putInstance(instance: InstanceRecord): Statement {
  const { node, id, service, address, port, weights, registration } = instance;
  return upsert("catalog_instances", "node, id", {
    node,
    id,
    service,
    tags: JSON.stringify(instance.tags),
    address,
    port,
    meta: JSON.stringify(instance.meta),
    tagged_addresses: JSON.stringify(instance.taggedAddresses),
    weight_passing: weights.passing,
    weight_warning: weights.warning,
    tag_override: Number(instance.tagOverride),
    registration,
  });
}

export function putCheck(check: CheckRecord): Statement {
  const { node, id, instance, name, type, status, output, notes, registration } = check;
  const row = { node, id, instance, name, type, status, output, notes, registration };
  return upsert("catalog_checks", "node, id", row);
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

/** Removes an instance and its checks for good: the trigger leaves a removal for the owner. */
export function removeInstance(node: string, id: string): Statement {
  return sql("DELETE FROM catalog_instances WHERE node = ? AND id = ?", node, id);
}

export function removeCheck(node: string, id: string): Statement {
  return sql("DELETE FROM catalog_checks WHERE node = ? AND id = ?", node, id);
}

/** Removes a node with its instances and checks for good. A node that is running enters itself again. */
export function removeNode(node: string): Statement[] {
  return [
    sql("DELETE FROM catalog_instances WHERE node = ?", node),
    sql("DELETE FROM catalog_checks WHERE node = ?", node),
    sql("DELETE FROM catalog_nodes WHERE name = ?", node),
  ];
}

// The statements below leave no removals: they clear `registration` first, so that the triggers skip the rows.

export function dropInstance(node: string, id: string): Statement[] {
  return [
    sql("UPDATE catalog_checks SET registration = '' WHERE node = ? AND instance = ?", node, id),
    sql("UPDATE catalog_instances SET registration = '' WHERE node = ? AND id = ?", node, id),
    removeInstance(node, id),
  ];
}

export function dropCheck(node: string, id: string): Statement[] {
  return [
    sql("UPDATE catalog_checks SET registration = '' WHERE node = ? AND id = ?", node, id),
    removeCheck(node, id),
  ];
}

export function dropNode(node: string): Statement[] {
  return [
    sql("UPDATE catalog_checks SET registration = '' WHERE node = ?", node),
    sql("UPDATE catalog_instances SET registration = '' WHERE node = ?", node),
    ...removeNode(node),
  ];
}

/** Deletes what the node registered, and keeps what SQL wrote. The removals that the triggers leave are deleted again. */
export function reapNode(node: string): Statement[] {
  return [
    ...["catalog_checks", "catalog_instances"].flatMap((table) => [
      sql(`UPDATE ${table} SET registration = '-' WHERE node = ? AND registration <> ''`, node),
      sql(`DELETE FROM ${table} WHERE node = ? AND registration = '-'`, node),
    ]),
    dropRemovals(node, "-"),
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
