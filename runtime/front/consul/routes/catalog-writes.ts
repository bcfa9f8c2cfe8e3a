/** Consul's routes that write any node's catalog entries, to register machines that run no Patina node, or to remove entries. */
import type { Catalog } from "../../../engine/catalog/catalog.ts";
import { Fields } from "../../../engine/catalog/definitions/fields.ts";
import { instanceOf } from "../../../engine/catalog/definitions/parse.ts";
import {
  type CheckRecord,
  type InstanceRecord,
  isStatus,
  type Meta,
  type NodeRecord,
} from "../../../engine/catalog/records.ts";
import { requireWrite } from "../../../engine/catalog/rights.ts";
import { livenessOf } from "../../../engine/catalog/state/listing.ts";
import * as statements from "../../../engine/catalog/statements.ts";
import type { Statement } from "../../../engine/service/node-service.ts";
import { jsonOf } from "../body.ts";
import { checkDatacenter } from "../parameters.ts";
import { done, Refusal, type Reply, succeeded } from "../reply.ts";
import type { Call, CallRoute } from "../route.ts";
import { serfHealthId } from "../shapes.ts";

/** Refuses unknown fields. Clients send back what they have read, so the fields of answers are known. */
function finish(fields: Fields, ...ignored: readonly string[]): void {
  for (const name of ["create_index", "modify_index", "datacenter", ...ignored]) fields.value(name);
  fields.unsupported(["namespace", "partition", "peer_name"], "Patina has one namespace");
  fields.finish();
}

function requestOf({ catalog, body }: Call): { fields: Fields; node: string } {
  const fields = new Fields(jsonOf(body), "request");
  checkDatacenter(fields.text("datacenter"), catalog.config.datacenter);
  return { fields, node: fields.text("node") || fields.fail("Node is required") };
}

function stringsOf(fields: Fields, name: string): Meta {
  return fields.table(name, "a table of strings", (one) => (typeof one === "string" ? one : null));
}

/** Null if the node's row stays as it is. A Patina node writes its own. */
function nodeRecord(
  { catalog: { state }, principal }: Call,
  name: string,
  fields: Fields,
): NodeRecord | null {
  const before = state.nodes.get(name)?.record;
  const node = {
    name,
    id: fields.text("id"),
    address: fields.text("address"),
    region: before?.region ?? "",
    meta: stringsOf(fields, "node_meta"),
    taggedAddresses: stringsOf(fields, "tagged_addresses"),
    member: null,
  };
  const skips = fields.flag("skip_node_update");
  if (before && (skips || before.member !== null)) return null;
  requireWrite(principal, "catalog_nodes");
  const folded = name.toLowerCase();
  for (const { record } of before ? [] : state.nodes.values()) {
    if (record?.name.length === name.length && record.name.toLowerCase() === folded)
      fields.fail(
        `Node differs only in letter case from the node ${record.name}; use that spelling`,
      );
  }
  return node.address === "" ? fields.fail("Address is required") : node;
}

function instanceRecord({ state }: Catalog, node: string, fields: Fields): InstanceRecord {
  const instance = instanceOf(fields);
  finish(fields, "content_hash");
  const registration = state.file.instance(node, instance.id)?.registration ?? "";
  return { ...instance, node, registration };
}

/** @param added the instances of the same request */
function checkRecord(
  { state }: Catalog,
  node: string,
  fields: Fields,
  added: readonly InstanceRecord[],
): CheckRecord {
  for (const definition of fields.objects("definition"))
    definition.unsupported(
      ["http", "tcp", "udp", "grpc"],
      "no node would run it; use agent/check/register",
    );
  const { reader } = state.file;
  const entry = state.nodes.get(node);
  const [name, instance] = [fields.text("name"), fields.text("service_id")];
  const id = fields.text("check_id") || name || fields.fail("CheckID or Name is required");
  const status = fields.text("status") || "critical";
  if (!isStatus(status)) fields.fail('Status must be "passing", "warning" or "critical"');
  if (!["", node].includes(fields.text("node"))) fields.fail(`Node must be ${node}`);
  if (id === serfHealthId && entry?.record?.member)
    fields.fail(`${id} follows the liveness of ${node}, and cannot be set`);
  if (
    instance !== "" &&
    state.file.instance(node, instance) === null &&
    !added.some((one) => one.id === instance)
  )
    fields.fail(`no such service instance on ${node}: ${instance}`);
  const [type, output, notes] = [fields.text("type"), fields.text("output"), fields.text("notes")];
  finish(fields, "service_name", "service_tags", "exposed_port", "interval", "timeout");
  const registration = reader.snapshot(() => reader.check(node, id))?.registration ?? "";
  return { node, id, instance, name, type, status, output, notes, registration };
}

async function register(call: Call): Promise<Reply> {
  const { catalog, principal } = call;
  const { fields, node } = requestOf(call);
  const givenInstances = fields.objects("service");
  const givenChecks = [...fields.objects("check"), ...fields.objects("checks", "check")];
  // Rights come first, since the other errors tell what the catalog holds.
  if (givenInstances.length > 0) requireWrite(principal, "catalog_instances");
  if (givenChecks.length > 0) requireWrite(principal, "catalog_checks");
  if (givenInstances.length + givenChecks.length === 0) requireWrite(principal, "catalog_nodes");
  const record = nodeRecord(call, node, fields);
  const instances = givenInstances.map((one) => instanceRecord(catalog, node, one));
  const checks = givenChecks.map((one) => checkRecord(catalog, node, one, instances));
  finish(fields, "write_request", "locality");
  const puts = [
    ...(record === null ? [] : [statements.putNode(record)]),
    ...instances.map(statements.putInstance),
    ...checks.map(statements.putCheck),
  ];
  await catalog.write(puts.map(statements.whole), { token: principal.name });
  return succeeded;
}

async function deregister(call: Call): Promise<Reply> {
  const removals = await call.catalog.change(() => remove(call));
  await call.catalog.write(removals, { token: call.principal.name });
  return succeeded;
}

/** Deregisters what is this node's own. @returns the statements that remove the rest */
function remove(call: Call): Statement[] {
  const { catalog, principal } = call;
  const { fields, node } = requestOf(call);
  const [instance, check] = [fields.text("service_id"), fields.text("check_id")];
  // Without this, a misspelt ServiceID would remove the whole node.
  finish(fields, "write_request", "address");
  const { registry } = catalog;
  const isOwn = node === registry.self.name;
  requireWrite(principal, "catalog_checks", "catalog_removals");
  let removal: Statement[];
  if (instance !== "") {
    requireWrite(principal, "catalog_instances");
    if (isOwn) registry.deregister("instance", instance, true);
    removal = statements.removeInstance(node, instance);
  } else if (check !== "") {
    if (isOwn) registry.deregister("check", check, true);
    removal = statements.removeCheck(node, check);
  } else {
    requireWrite(principal, "catalog_instances", "catalog_nodes");
    for (const id of isOwn ? registry.instances.keys() : [])
      registry.deregister("instance", id, true);
    for (const id of isOwn ? registry.checks.keys() : []) registry.deregister("check", id, true);
    removal = statements.removeNode(node);
    if (isOwn) removal.push(statements.putNode(registry.self));
  }
  return removal;
}

/** Writes nothing to `catalog_removals`, so a node that was only cut off registers its instances again, as in Consul. */
async function forceLeave({ catalog, principal, name: node }: Call): Promise<Reply> {
  requireWrite(principal, "catalog_nodes", "catalog_instances", "catalog_checks");
  const { nodes, members } = catalog.state;
  const entry = nodes.get(node);
  const { reader } = catalog;
  const { instances, checks } = reader.snapshot(() => reader.sizeOf(node));
  const hasRows = entry !== undefined || instances + checks > 0;
  if (!hasRows && !members.values().some((member) => member.name === node))
    throw new Refusal(500, `No node found with name '${node}'`);
  if (entry !== undefined && livenessOf(entry, members) !== "down")
    throw new Refusal(409, `${node} is not down; remove its entries with catalog/deregister`);
  await catalog.write(statements.dropNode(node), { token: principal.name });
  return done;
}

export const catalogWrites: readonly CallRoute[] = [
  { method: "PUT", path: "catalog/register", call: register },
  { method: "PUT", path: "catalog/deregister", call: deregister },
  {
    method: "PUT",
    path: "agent/force-leave/",
    needs: "node name",
    parameters: ["prune"],
    call: forceLeave,
  },
];
