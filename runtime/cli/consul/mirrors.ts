/**
 * Builds the SQL with which `patina consul sync` makes a host's rows match its Consul agent: in the service catalog, and in the
 * tables `consul_services` and `consul_checks`, which follow those of Corrosion (Fly.io's replicated SQLite).
 */
import { remoteMaintenanceName } from "../../engine/catalog/own/definitions.ts";
import type { Value } from "../../../core/crdt/value.ts";
import { mirrorCheckId } from "../../engine/catalog/mirror-watch.ts";
import { upsert } from "../../engine/catalog/statements.ts";
import type { PatinaClient, RowObject } from "../../client/client.ts";
import type { Statement } from "../../engine/service/node-service.ts";
import type { AgentCheck, AgentState } from "./consul-agent.ts";

export interface Changes {
  readonly table: string;
  readonly deletes: readonly Statement[];
  readonly upserts: readonly Statement[];
}

/** A table with the key `(node, id)`, and its rows of one node. */
interface Stored {
  readonly table: string;
  readonly node: string;
  /** An SQL condition for the rows that may be changed. */
  readonly isMirrored: string;
  readonly mirrored: ReadonlyMap<Value, RowObject>;
  /** The ids of the other rows. */
  readonly foreign: ReadonlySet<Value>;
}

interface Wanted {
  readonly id: string;
  /** The row is written when one of these columns differs. */
  readonly compared: RowObject;
  /** Columns that are only written along with the others. */
  readonly carried?: RowObject;
}

type Reader = Pick<PatinaClient, "query">;

const queryOptions = { timeout: 30 };

/** While this check exists, the node expects heartbeats. */
const mirrorCheck: Wanted = {
  id: mirrorCheckId,
  compared: { instance: "", name: "patina consul sync", type: "ttl", status: "passing" },
};

/**
 * An instance that is registered at the Patina node itself has a `registration`, and takes precedence together with its checks.
 * @param sendsHeartbeats whether the instances are to become critical when the command stops
 */
export async function catalogChanges(
  client: Reader,
  node: string,
  { services, checks }: AgentState,
  sendsHeartbeats: boolean,
): Promise<Changes[]> {
  const instances = await read(client, "catalog_instances", node, "registration = ''");
  const isMirrored = `(registration = '' AND name <> '${remoteMaintenanceName}')`;
  const ownChecks = await read(client, "catalog_checks", node, isMirrored);
  const wantedInstances = services.map((one) => ({
    id: one.ID,
    compared: {
      service: one.Service,
      tags: JSON.stringify(one.Tags),
      address: one.Address,
      port: one.Port,
      meta: JSON.stringify(one.Meta),
      tagged_addresses: JSON.stringify(one.TaggedAddresses),
      weight_passing: one.Weights.Passing,
      weight_warning: one.Weights.Warning,
      tag_override: Number(one.EnableTagOverride),
    },
  }));
  const wantedChecks: Wanted[] = checks
    .filter(({ ServiceID }) => !instances.foreign.has(ServiceID))
    .map(({ CheckID, ServiceID, Name, Type, Status, Notes, Output }) => ({
      id: CheckID,
      compared: { instance: ServiceID, name: Name, type: Type, status: Status, notes: Notes },
      carried: { output: Output },
    }));
  if (sendsHeartbeats) wantedChecks.push(mirrorCheck);
  return [changesOf(instances, wantedInstances), changesOf(ownChecks, wantedChecks)];
}

/** @param rewritesAll also writes unchanged rows, which renews `updated_at` and the checks' outputs */
export async function corrosionChanges(
  client: Reader,
  node: string,
  { services, checks }: AgentState,
  rewritesAll: boolean,
): Promise<Changes[]> {
  const updated = { updated_at: Date.now() };
  const wantedServices = services.map(({ ID, Service, Tags, Meta, Port, Address }) => {
    const [tags, meta] = [JSON.stringify(Tags), JSON.stringify(Meta)];
    const compared = { name: Service, tags, meta, port: Port, address: Address };
    return { id: ID, compared, carried: updated };
  });
  const wantedChecks = checks.map((one) => {
    const carried = { name: one.Name, status: one.Status, output: one.Output, ...updated };
    const compared = {
      service_id: one.ServiceID,
      service_name: one.ServiceName,
      ...Object.fromEntries(comparedFields(one).map((field) => [field, carried[field]])),
    };
    return { id: one.CheckID, compared, carried };
  });
  const stored = (table: string) => read(client, table, node, "source IS NULL");
  return [
    changesOf(await stored("consul_services"), wantedServices, rewritesAll),
    changesOf(await stored("consul_checks"), wantedChecks, rewritesAll),
  ];
}

/**
 * The fields whose change rewrites a check's row. As in Corrosion, a check can choose them with the notes `{"hash_include":
 * ["status", "output"]}`.
 */
function comparedFields({ Notes }: AgentCheck): readonly ("status" | "output")[] {
  try {
    const fields: unknown = Notes.startsWith("{") && JSON.parse(Notes).hash_include;
    if (Array.isArray(fields) && fields.every((one) => one === "status" || one === "output"))
      return fields;
  } catch {
    // Notes are free text.
  }
  return ["status"];
}

async function read(
  client: Reader,
  table: string,
  node: string,
  isMirrored: string,
): Promise<Stored> {
  const sql = `SELECT *, ${isMirrored} AS "is mirrored" FROM ${table} WHERE node = ?`;
  const mirrored = new Map<Value, RowObject>();
  const foreign = new Set<Value>();
  for (const row of await client.query(sql, [node], queryOptions).objects().all()) {
    if (row["is mirrored"] === 1) mirrored.set(row["id"] ?? null, row);
    else foreign.add(row["id"] ?? null);
  }
  return { table, node, isMirrored, mirrored, foreign };
}

/** Every statement repeats `isMirrored`, because another writer may have taken the row over since it was read. */
function changesOf(
  { table, node, isMirrored, mirrored, foreign }: Stored,
  wanted: readonly Wanted[],
  rewritesAll = false,
): Changes {
  const ids = new Set<Value>(wanted.map(({ id }) => id));
  const remove = `DELETE FROM ${table} WHERE node = ? AND id = ? AND ${isMirrored}`;
  const deletes = [...mirrored.keys()]
    .filter((id) => !ids.has(id))
    .map((id) => ({ sql: remove, parameters: [node, id] }));
  const upserts = wanted.flatMap(({ id, compared, carried }) => {
    const row = mirrored.get(id);
    const isEqual = Object.entries(compared).every(([column, value]) => row?.[column] === value);
    if (foreign.has(id) || (isEqual && !rewritesAll)) return [];
    const { sql, parameters } = upsert(table, "node, id", { node, id, ...carried, ...compared });
    return { sql: `${sql} WHERE ${isMirrored}`, parameters };
  });
  return { table, deletes, upserts };
}
