/** Writes to any node's entries: machines that run no Patina node, and removals. */
import * as v from "valibot";
import type { Catalog } from "../../catalog/catalog.ts";
import type { CheckRecord, InstanceRecord, NodeRecord } from "../../catalog/records.ts";
import { requireWrite } from "../../catalog/rights.ts";
import * as statements from "../../catalog/statements.ts";
import type { Statement } from "../../service/node-service.ts";
import { fields, ignored, parseBody, text } from "../body.ts";
import { checkDatacenter } from "../parameters.ts";
import { done, Refusal, type Reply, succeeded } from "../reply.ts";
import type { Call, CallRoute } from "../route.ts";
import { serfHealthId } from "../shapes.ts";

const name = v.pipe(v.string(), v.nonEmpty("is empty"));
const whole = v.optional(v.pipe(v.number(), v.safeInteger(), v.minValue(0)), 0);
const strings = v.optional(v.record(v.string(), v.string()), {});
/** Go's client sends these fields with their zero values. */
const unset = (why: string) => v.optional(v.pipe(v.unknown(), v.check(isZero, why)));
const noMesh = unset("Patina has no service mesh");
const noTenancy = unset("Patina has no peerings, partitions or namespaces");
const tenancy = { Namespace: noTenancy, Partition: noTenancy, PeerName: noTenancy };
const ofAnswers = { CreateIndex: ignored, ModifyIndex: ignored, Datacenter: text };

function isZero(value: unknown, depth = 0): boolean {
  if (typeof value !== "object" || value === null) return !value || value === "0s";
  return depth < 4 && Object.values(value).every((inner) => isZero(inner, depth + 1));
}

const service = fields({
  ID: text,
  Service: name,
  Tags: v.optional(v.array(v.string()), []),
  Address: v.pipe(text, v.notValues(["0.0.0.0", "::", "[::]"], "is not the address of a host")),
  Port: whole,
  Meta: strings,
  TaggedAddresses: v.optional(v.record(v.string(), fields({ Address: text, Port: whole })), {}),
  Weights: v.optional(fields({ Passing: whole, Warning: whole }), {}),
  EnableTagOverride: v.optional(v.boolean(), false),
  Kind: noMesh,
  Proxy: noMesh,
  Connect: noMesh,
  SocketPath: noMesh,
  ContentHash: ignored,
  ...tenancy,
  ...ofAnswers,
});

const check = fields({
  Node: text,
  CheckID: text,
  Name: text,
  Status: v.optional(v.picklist(["", "passing", "warning", "critical"]), ""),
  Notes: text,
  Output: text,
  ServiceID: text,
  Type: text,
  Definition: unset("no node would run this check; use agent/check/register"),
  ServiceName: ignored,
  ServiceTags: ignored,
  ExposedPort: noMesh,
  Interval: ignored,
  Timeout: ignored,
  ...tenancy,
  ...ofAnswers,
});

const ofRequest = {
  Node: name,
  Address: text,
  Datacenter: text,
  WriteRequest: ignored,
  ...tenancy,
};

const registration = fields({
  ...ofRequest,
  ID: text,
  TaggedAddresses: strings,
  NodeMeta: strings,
  SkipNodeUpdate: v.optional(v.boolean(), false),
  Service: v.optional(service),
  Check: v.optional(check),
  Checks: v.optional(v.array(check), []),
});
type Registration = v.InferOutput<typeof registration>;

const deregistration = fields({ ...ofRequest, ServiceID: text, CheckID: text });

/** Null if the node's row stays as it is. A Patina node writes its own. */
function nodeOf({ state }: Catalog, given: Registration): NodeRecord | null {
  const before = state.nodes.get(given.Node)?.record;
  if (before && (given.SkipNodeUpdate || before.member !== null)) return null;
  if (given.Address === "") throw new Refusal(400, "Address: is missing");
  return {
    name: given.Node,
    id: given.ID,
    address: given.Address,
    region: before?.region ?? "",
    meta: given.NodeMeta,
    taggedAddresses: given.TaggedAddresses,
    member: null,
  };
}

function instanceOf({ state }: Catalog, { Node, Service }: Registration): InstanceRecord | null {
  if (Service === undefined) return null;
  const id = Service.ID || Service.Service;
  const { Passing, Warning } = Service.Weights;
  return {
    node: Node,
    id,
    service: Service.Service,
    tags: Service.Tags,
    address: Service.Address,
    port: Service.Port,
    meta: Service.Meta,
    taggedAddresses: Service.TaggedAddresses,
    weights: Passing === 0 ? { passing: 1, warning: 1 } : { passing: Passing, warning: Warning },
    tagOverride: Service.EnableTagOverride,
    registration: state.nodes.get(Node)?.instances.get(id)?.registration ?? "",
  };
}

function checksOf({ state }: Catalog, given: Registration, added?: string): CheckRecord[] {
  const entry = state.nodes.get(given.Node);
  return [given.Check ?? [], given.Checks].flat().map((one) => {
    const [id, instance] = [one.CheckID || one.Name, one.ServiceID];
    if (id === "") throw new Refusal(400, "a check needs a CheckID or a Name");
    if (one.Node !== "" && one.Node !== given.Node)
      throw new Refusal(400, `check ${id} names the node ${one.Node}, not ${given.Node}`);
    if (id === serfHealthId && entry?.record?.member)
      throw new Refusal(400, `${id} follows the liveness of ${given.Node}, and cannot be set`);
    if (instance !== "" && instance !== added && !entry?.instances.has(instance))
      throw new Refusal(400, `check ${id}: no such service instance on ${given.Node}: ${instance}`);
    return {
      node: given.Node,
      id,
      instance,
      name: one.Name,
      type: one.Type,
      status: one.Status || "critical",
      output: one.Output,
      notes: one.Notes,
      registration: entry?.checks.get(id)?.registration ?? "",
    };
  });
}

async function register({ catalog, principal, body }: Call): Promise<Reply> {
  const given = parseBody(registration, body);
  checkDatacenter(given.Datacenter, catalog.config.datacenter);
  const [node, instance] = [nodeOf(catalog, given), instanceOf(catalog, given)];
  const checks = checksOf(catalog, given, instance?.id);
  if (node !== null || (instance === null && checks.length === 0))
    requireWrite(principal, "catalog_nodes");
  if (instance !== null) requireWrite(principal, "catalog_instances");
  if (checks.length > 0) requireWrite(principal, "catalog_checks");
  await catalog.write([
    ...(node === null ? [] : [statements.putNode(node)]),
    ...(instance === null ? [] : [statements.putInstance(instance)]),
    ...checks.map(statements.putCheck),
  ]);
  return succeeded;
}

async function deregister({ catalog, principal, body }: Call): Promise<Reply> {
  const { Node: node, ServiceID, CheckID, Datacenter } = parseBody(deregistration, body);
  checkDatacenter(Datacenter, catalog.config.datacenter);
  const { registry } = catalog;
  const isOwn = node === registry.self.name;
  requireWrite(principal, "catalog_checks", "catalog_removals");
  let removal: Statement[];
  if (ServiceID !== "") {
    requireWrite(principal, "catalog_instances");
    if (isOwn) registry.deregister("instance", ServiceID, true);
    removal = [statements.removeInstance(node, ServiceID)];
  } else if (CheckID !== "") {
    if (isOwn) registry.deregister("check", CheckID, true);
    removal = [statements.removeCheck(node, CheckID)];
  } else {
    requireWrite(principal, "catalog_instances", "catalog_nodes");
    for (const id of isOwn ? registry.instances.keys() : [])
      registry.deregister("instance", id, true);
    for (const id of isOwn ? registry.checks.keys() : []) registry.deregister("check", id, true);
    removal = statements.removeNode(node);
    if (isOwn) removal.push(statements.putNode(registry.self));
  }
  await catalog.settled();
  await catalog.write(removal);
  return succeeded;
}

/** Leaves no removals: a node that was only cut off enters its instances again, as in Consul. */
async function forceLeave({ catalog, principal, name: node }: Call): Promise<Reply> {
  requireWrite(principal, "catalog_nodes", "catalog_instances", "catalog_checks");
  const { nodes, members } = catalog.state;
  const entry = nodes.get(node);
  if (entry === undefined && !members.values().some((member) => member.name === node))
    throw new Refusal(500, `No node found with name '${node}'`);
  if (entry?.isUp === true)
    throw new Refusal(409, `${node} is not down; remove its entries with catalog/deregister`);
  await catalog.write(statements.dropNode(node));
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
