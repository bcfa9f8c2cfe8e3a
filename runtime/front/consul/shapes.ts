/** The catalog's rows as Consul's API shows them, and the selectors that filters may use on each. */
import type {
  CheckRecord,
  Indexed,
  InstanceDefinition,
  NodeRecord,
} from "../../engine/catalog/records.ts";
import type { Instance, Listed } from "../../engine/catalog/state/listing.ts";
import type { Fields } from "./filter/compile-filter.ts";

type Node = Indexed<NodeRecord>;

const strings = { "*": "string" } as const;
const addresses = { "*": { Address: "string", Port: "number" } } as const;
const weights = { Passing: "number", Warning: "number" } as const;
// No instance has these, but clients filter by them to leave out a service mesh.
const connect = { Native: "boolean" } as const;
const proxy = {
  DestinationServiceName: "string",
  DestinationServiceID: "string",
  LocalServiceAddress: "string",
  LocalServicePort: "number",
  Mode: "string",
} as const;
const machine = {
  ID: "string",
  Node: "string",
  Address: "string",
  Datacenter: "string",
  TaggedAddresses: strings,
} as const;

export const nodeFields: Fields = { ...machine, Meta: strings };

export function nodeJson(node: Node, datacenter: string) {
  return {
    ID: node.id,
    Node: node.name,
    Address: node.address,
    Datacenter: datacenter,
    TaggedAddresses: node.taggedAddresses,
    Meta: node.meta,
    CreateIndex: node.createIndex,
    ModifyIndex: node.modifyIndex,
  };
}

export const serviceFields: Fields = {
  Kind: "string",
  ID: "string",
  Service: "string",
  Tags: ["string"],
  Address: "string",
  TaggedAddresses: addresses,
  Meta: strings,
  Port: "number",
  Weights: weights,
  EnableTagOverride: "boolean",
  Connect: connect,
  Proxy: proxy,
};

export function agentServiceJson(instance: InstanceDefinition) {
  const { taggedAddresses } = instance;
  return {
    ID: instance.id,
    Service: instance.service,
    Tags: instance.tags,
    Address: instance.address,
    ...(Object.keys(taggedAddresses).length > 0 && { TaggedAddresses: taggedAddresses }),
    Meta: instance.meta,
    Port: instance.port,
    Weights: { Passing: instance.weights.passing, Warning: instance.weights.warning },
    EnableTagOverride: instance.tagOverride,
  };
}

export function serviceJson(instance: Instance) {
  const { createIndex: CreateIndex, modifyIndex: ModifyIndex } = instance;
  return { ...agentServiceJson(instance), Proxy: {}, Connect: {}, CreateIndex, ModifyIndex };
}

export const checkFields: Fields = {
  Node: "string",
  CheckID: "string",
  Name: "string",
  Status: "string",
  Notes: "string",
  Output: "string",
  ServiceID: "string",
  ServiceName: "string",
  ServiceTags: ["string"],
  Type: "string",
};

export type ShownCheck = Indexed<Omit<CheckRecord, "registration">>;

/** @param instance the one that the check belongs to, or any if it is the node's */
export function checkJson(check: ShownCheck, instance: InstanceDefinition | undefined) {
  const owner = check.instance === "" ? undefined : instance;
  return {
    Node: check.node,
    CheckID: check.id,
    Name: check.name,
    Status: check.status,
    Notes: check.notes,
    Output: check.output,
    ServiceID: check.instance,
    ServiceName: owner?.service ?? "",
    ServiceTags: owner?.tags ?? [],
    Type: check.type,
    Definition: {},
    CreateIndex: check.createIndex,
    ModifyIndex: check.modifyIndex,
  };
}

export const serfHealthId = "serfHealth";

/** Consul's check of whether a node is alive. It is not stored. A machine that runs no Patina node has none. */
export function serfHealth(node: Node, isUp: boolean): ShownCheck[] {
  if (node.member === null) return [];
  return [
    {
      node: node.name,
      id: serfHealthId,
      instance: "",
      name: "Serf Health Status",
      type: "",
      status: isUp ? "passing" : "critical",
      output: isUp ? "Agent alive and reachable" : "Agent not live or unreachable",
      notes: "",
      createIndex: node.createIndex,
      modifyIndex: node.createIndex,
    },
  ];
}

export const healthFields: Fields = {
  Node: nodeFields,
  Service: serviceFields,
  Checks: [checkFields],
};

export function healthJson({ node, isUp, instance, checks }: Listed, datacenter: string) {
  // Consul's order: the node's checks, then the instance's, each by id.
  const all = [...serfHealth(node, isUp), ...checks].sort(
    (a, b) => a.instance.length - b.instance.length || (a.id < b.id ? -1 : 1),
  );
  return {
    Node: nodeJson(node, datacenter),
    Service: serviceJson(instance),
    Checks: all.map((check) => checkJson(check, instance)),
  };
}

export const flatFields: Fields = {
  ...machine,
  NodeMeta: strings,
  ServiceKind: "string",
  ServiceID: "string",
  ServiceName: "string",
  ServiceTags: ["string"],
  ServiceAddress: "string",
  ServiceTaggedAddresses: addresses,
  ServiceWeights: weights,
  ServiceMeta: strings,
  ServicePort: "number",
  ServiceEnableTagOverride: "boolean",
  ServiceConnect: connect,
  ServiceProxy: proxy,
};

export function flatJson({ node, instance }: Listed, datacenter: string) {
  const service = agentServiceJson(instance);
  return {
    ID: node.id,
    Node: node.name,
    Address: node.address,
    Datacenter: datacenter,
    TaggedAddresses: node.taggedAddresses,
    NodeMeta: node.meta,
    ServiceKind: "",
    ServiceID: service.ID,
    ServiceName: service.Service,
    ServiceTags: service.Tags,
    ServiceAddress: service.Address,
    ...(service.TaggedAddresses && { ServiceTaggedAddresses: service.TaggedAddresses }),
    ServiceWeights: service.Weights,
    ServiceMeta: service.Meta,
    ServicePort: service.Port,
    ServiceEnableTagOverride: service.EnableTagOverride,
    ServiceProxy: {},
    ServiceConnect: {},
    CreateIndex: instance.createIndex,
    ModifyIndex: instance.modifyIndex,
  };
}
