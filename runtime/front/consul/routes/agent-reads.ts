/** The routes of Consul's API that describe this node: `agent/` and `status/`. They cannot block. */
import { hash } from "node:crypto";
import type { Catalog } from "../../../engine/catalog/catalog.ts";
import type { OwnCheck, OwnInstance } from "../../../engine/catalog/own/definitions.ts";
import { type Status, worse } from "../../../engine/catalog/records.ts";
import { may, requireRead } from "../../../engine/catalog/rights.ts";
import { hostOf } from "../../../engine/config/listen-guard.ts";
import { portOf } from "../../common/listener.ts";
import { TimeSlice } from "../../../base/process/time-slice.ts";
import type { MemberInfo } from "../../../engine/service/node-service.ts";
import { compileFilter, type Fields } from "../filter/compile-filter.ts";
import { jsonReply, jsonWithin, Refusal, type Reply, textReply } from "../reply.ts";
import type { Call, CallRoute } from "../route.ts";
import { agentServiceJson, checkFields, checkJson, serviceFields } from "../shapes.ts";
import { lastAddressOf, shownMembers } from "../../../../core/swim/whereabouts.ts";

/** Clients choose features by Consul's version. This one brought filters on `catalog/services`. */
const version = "1.14.0";
const memberStatus = { alive: 1, suspect: 1, left: 3, down: 4 } as const;
const probeStatus = { passing: 200, warning: 429, critical: 503 } as const;

const json = (value: unknown, status = 200): Reply => jsonReply(JSON.stringify(value), status);

const memberFields: Fields = {
  Name: "string",
  Addr: "string",
  Port: "number",
  Tags: { "*": "string" },
  Status: "number",
};

function memberJson({ config, state }: Catalog, { name, addr, region, state: seen }: MemberInfo) {
  const id = state.nodes.get(name)?.record?.id ?? "";
  const build = `${version}:patina`;
  return {
    Name: name,
    Addr: hostOf(addr),
    Port: portOf(addr),
    Tags: { build, dc: config.datacenter, id, region, role: "consul", segment: "", vsn: "2" },
    Status: memberStatus[seen],
    ProtocolMin: 1,
    ProtocolMax: 5,
    ProtocolCur: 2,
    DelegateMin: 2,
    DelegateMax: 5,
    DelegateCur: 4,
  };
}

/** Clients ask this for the datacenter and their node's name and address, whatever their rights. */
function self({ catalog, principal }: Call): Reply {
  const { config, registry, state } = catalog;
  const { name, id, member, meta } = registry.self;
  const seesNode = may(principal, "read", "catalog_nodes");
  const own = state.members.get(member ?? "");
  const checks = may(principal, "read", "catalog_checks") ? registry.checks.size : 0;
  const services = may(principal, "read", "catalog_instances") ? registry.instances.size : 0;
  const { datacenter } = config;
  return json({
    Config: {
      Datacenter: datacenter,
      PrimaryDatacenter: datacenter,
      NodeName: name,
      NodeID: id,
      Revision: "patina",
      Server: true,
      Version: version,
    },
    DebugConfig: {},
    Coord: {},
    Member: own === undefined ? {} : memberJson(catalog, own),
    Stats: {
      agent: { checks: String(checks), services: String(services) },
      build: { revision: "patina", version },
    },
    Meta: seesNode ? meta : {},
  });
}

const ownServiceJson = ({ registry }: Catalog, own: OwnInstance) =>
  agentServiceJson(registry.rows.instanceRecord(own));

function ownCheckJson({ registry }: Catalog, own: OwnCheck) {
  const owner = registry.instances.get(own.definition.instance)?.definition;
  return checkJson({ ...registry.rows.checkRecord(own), createIndex: 0, modifyIndex: 0 }, owner);
}

async function byId<Own>(
  { parameters, maxJsonLength }: Call,
  all: Iterable<readonly [string, Own]>,
  fields: Fields,
  show: (own: Own) => object,
): Promise<Reply> {
  const matches = compileFilter(parameters.get("filter") ?? "", fields);
  const slice = new TimeSlice();
  const found: [string, object][] = [];
  for (const [id, own] of Array.from(all)) {
    const shown = show(own);
    if (matches(shown)) found.push([id, shown]);
    if (slice.isOver) await slice.next();
  }
  const write = jsonWithin(maxJsonLength);
  const members = found.map(([id, shown]) => `${JSON.stringify(id)}:${write(shown)}`);
  return jsonReply(`{${members.join(",")}}`);
}

export function ownInstance({ catalog, name }: Call): OwnInstance {
  const own = catalog.registry.instances.get(name);
  if (own === undefined) throw new Refusal(404, `no such service instance on this node: ${name}`);
  return own;
}

const worst = (checks: readonly OwnCheck[]): Status =>
  checks.map(({ status }) => status).reduce(worse, "passing");

/** For load balancers: the HTTP status gives the health of the instances, and of the node's own checks. */
function probe(call: Call, instances: readonly OwnInstance[], form: "one" | "list"): Reply {
  const { catalog, principal, parameters, headers, name } = call;
  requireRead(principal, "catalog_instances", "catalog_checks");
  const checksOf = Map.groupBy(catalog.registry.checks.values(), (one) => one.definition.instance);
  const checksFor = (some: readonly OwnInstance[]): OwnCheck[] =>
    ["", ...some.map(({ definition }) => definition.id)].flatMap((id) => checksOf.get(id) ?? []);
  const health = worst(checksFor(instances));
  const status = instances.length === 0 ? 404 : probeStatus[health];
  if (parameters.get("format") === "text" || String(headers["accept"]).startsWith("text/plain"))
    return textReply(status === 404 ? `no such service on this node: ${name}` : health, status);
  const write = jsonWithin(call.maxJsonLength);
  const all = instances.map((own) => {
    const checks = checksFor([own]);
    return write({
      AggregatedStatus: worst(checks),
      Service: ownServiceJson(catalog, own),
      Checks: checks.map((check) => ownCheckJson(catalog, check)),
    });
  });
  const none = { AggregatedStatus: "critical", Service: null, Checks: null };
  return jsonReply(form === "list" ? `[${all.join(",")}]` : (all[0] ?? write(none)), status);
}

const routes: readonly Omit<CallRoute, "method">[] = [
  { path: "agent/self", call: self },
  {
    path: "agent/members",
    // All nodes are in one pool.
    parameters: ["segment", "wan", "filter"],
    call: ({ catalog, principal, parameters }) => {
      const isOurs = ["", "_all"].includes(parameters.get("segment") ?? "");
      const all = isOurs && may(principal, "read", "catalog_nodes") ? catalog.state.members : [];
      const matches = compileFilter(parameters.get("filter") ?? "", memberFields);
      const shown = shownMembers([...all.values()]).map((member) =>
        memberJson(catalog, { ...member, addr: lastAddressOf(member.addr) }),
      );
      return json(shown.filter(matches));
    },
  },
  {
    path: "agent/services",
    parameters: ["filter"],
    call: (call) => {
      const { catalog, principal } = call;
      const all = may(principal, "read", "catalog_instances") ? catalog.registry.instances : [];
      return byId(call, all, serviceFields, (own) => ownServiceJson(catalog, own));
    },
  },
  {
    path: "agent/checks",
    parameters: ["filter"],
    call: (call) => {
      const { catalog, principal } = call;
      const mayRead =
        may(principal, "read", "catalog_checks") && may(principal, "read", "catalog_instances");
      const all = mayRead ? catalog.registry.checks : [];
      return byId(call, all, checkFields, (own) => ownCheckJson(catalog, own));
    },
  },
  {
    path: "agent/service/",
    needs: "service ID",
    call: (call) => {
      requireRead(call.principal, "catalog_instances");
      const own = ownInstance(call);
      const shown = ownServiceJson(call.catalog, own);
      return json({ ...shown, ContentHash: hash("sha256", JSON.stringify(shown)).slice(0, 16) });
    },
  },
  {
    path: "agent/health/service/id/",
    needs: "service ID",
    parameters: ["format"],
    call: (call) => {
      const own = call.catalog.registry.instances.get(call.name);
      return probe(call, own === undefined ? [] : [own], "one");
    },
  },
  {
    path: "agent/health/service/name/",
    needs: "service name",
    parameters: ["format"],
    call: (call) => {
      const name = call.name.toLowerCase();
      const all = [...call.catalog.registry.instances.values()];
      const named = all.filter(({ definition }) => definition.service.toLowerCase() === name);
      return probe(call, named, "list");
    },
  },
  { path: "catalog/datacenters", call: ({ catalog }) => json([catalog.config.datacenter]) },
  // Scripts wait for a leader. Every node accepts writes, so each names itself while it reaches a majority.
  {
    path: "status/leader",
    isOpen: true,
    call: ({ catalog }) => json(catalog.node.withoutMajorityMs ? "" : catalog.registry.self.member),
  },
  {
    path: "status/peers",
    isOpen: true,
    call: ({ catalog }) => json([catalog.registry.self.member]),
  },
];

export const agentReads = routes.map((route): CallRoute => ({ ...route, method: "GET" }));
