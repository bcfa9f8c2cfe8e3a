/** The routes of Consul's API that read the service catalog: `catalog/` and `health/`. All support blocking queries. */
import type { Catalog } from "../../../engine/catalog/catalog.ts";
import type { NodeRecord } from "../../../engine/catalog/records.ts";
import { type CatalogState, updateOf } from "../../../engine/catalog/state/catalog-state.ts";
import type { Host, Instance, Listed } from "../../../engine/catalog/state/listing.ts";
import {
  checkRows,
  instanceRow,
  type Item,
  nodeRow,
  type Query,
  type Row,
} from "../answers/watched-answer.ts";
import { compileFilter, type Fields, type Test } from "../filter/compile-filter.ts";
import { flag } from "../parameters.ts";
import { jsonReply, jsonWithin } from "../reply.ts";
import type { Asked, QueryRoute } from "../route.ts";
import * as shapes from "../shapes.ts";

const joined = (items: readonly Item[]): string => items.map(({ json }) => json).join(",");

function item<T>(
  node: string,
  id: string,
  value: T,
  write: (value: T) => string = JSON.stringify,
): Item {
  return { order: `${node}\0${id}`, json: write(value), owner: node };
}

function filterOf({ parameters }: Asked, fields: Fields): Test {
  return compileFilter(parameters.get("filter") ?? "", fields);
}

/** Whether a node has everything that `node-meta` asks for. */
function nodeTest({ parameters }: Asked): (node: NodeRecord) => boolean {
  const pairs = parameters.getAll("node-meta").map((pair) => pair.split(/:(.*)/s));
  return ({ meta }) => pairs.every(([key = "", value = ""]) => meta[key] === value);
}

/** Finds a row's instance, if it is listed and has the tags and the node metadata that were asked for. */
function listingOf(asked: Asked): (row: Row) => Listed | null {
  const { state } = asked.catalog;
  const hasMeta = nodeTest(asked);
  const wanted = asked.parameters.getAll("tag").flatMap((tag) => tag.toLowerCase() || []);
  return ({ placed }) => {
    const listed = placed ? state.listing(placed) : null;
    if (listed === null || !hasMeta(listed.node)) return null;
    if (wanted.length === 0) return listed;
    const tags = new Set(listed.instance.tags.map((tag) => tag.toLowerCase()));
    return wanted.every((tag) => tags.has(tag)) ? listed : null;
  };
}

/** A list by node name, or with `near` by distance. An unknown node is ignored, as Consul ignores it. */
function asList({ catalog, parameters }: Asked): Pick<Query, "reply" | "sortedBy"> {
  const near = parameters.get("near") ?? "";
  if (near === "") return { reply: (items) => jsonReply(`[${joined(items)}]`) };
  return {
    reply: (items) => jsonReply(`[${joined(nearestFirst(catalog, near, items))}]`),
    sortedBy: () => catalog.distances.measured,
  };
}

function nearestFirst(catalog: Catalog, near: string, items: readonly Item[]): readonly Item[] {
  const { state, registry, distances } = catalog;
  const origin = near === "_agent" ? registry.self : state.nodes.get(near)?.record;
  if (!origin) return items;
  return items
    .map((one) => {
      const node = state.nodes.get(one.owner)?.record;
      return { one, rank: node ? distances.ofNode(node, origin) : Number.MAX_VALUE };
    })
    .sort((a, b) => a.rank - b.rank)
    .map(({ one }) => one);
}

type Scope = Pick<Query, "topics" | "rows">;

function ofService({ catalog: { state }, name }: Asked): Scope {
  return {
    topics: [`service:${name.toLowerCase()}`],
    rows: () => state.instancesOf(name).map((placed) => placed && instanceRow(updateOf(placed))),
  };
}

/** The rows of a node and its instances, or of all nodes. */
function* rowsOf(state: CatalogState, node: string | null, hasChecks: boolean): Iterable<Row> {
  yield* (node === null ? [...state.nodes.keys()] : [node]).map(nodeRow);
  for (const update of state.file.ofNode(node, hasChecks).map(updateOf)) {
    yield instanceRow(update);
    yield* checkRows(update);
  }
}

/** @param hasChecks whether the answer depends on checks. Each is then a row of its own. */
function ofNode({ catalog: { state }, name }: Asked, hasChecks = false): Scope {
  return {
    topics: hasChecks ? [`node:${name}`, `checks:${name}`] : [`node:${name}`],
    rows: () => rowsOf(state, name, hasChecks),
  };
}

function ofAll({ catalog: { state } }: Asked, hasChecks = false): Scope {
  return {
    topics: hasChecks ? ["nodes", "instances", "checks"] : ["instances"],
    rows: () => rowsOf(state, null, hasChecks),
  };
}

/** Makes any change to an instance or its node raise the answer's index. @param countsAll even if the instance gives no item */
function changedAt(countsAll = false): NonNullable<Query["changedAt"]> {
  return ({ placed }, hasItems) => {
    if (!placed?.host.record || !(hasItems || countsAll)) return undefined;
    // An instance without an address has its node's.
    return Math.max(placed.host.record.modifyIndex, placed.instance.modifyIndex);
  };
}

function instances(
  asked: Asked,
  fields: Fields,
  show: (listed: Listed, datacenter: string) => object,
): Query {
  const [find, matches] = [listingOf(asked), filterOf(asked, fields)];
  const service = asked.name.toLowerCase();
  const onlyPassing = flag(asked.parameters, "passing");
  return {
    ...ofService(asked),
    ...asList(asked),
    items: (row) => {
      const listed = find(row);
      if (listed?.instance.service.toLowerCase() !== service) return [];
      if (onlyPassing && listed.status !== "passing") return [];
      const shown = show(listed, asked.catalog.config.datacenter);
      return matches(shown) ? [item(row.name, row.id, shown, jsonWithin(asked.maxJsonLength))] : [];
    },
  };
}

type CheckJson = ReturnType<typeof shapes.checkJson>;

/** Some checks of a node, or of one of its instances. */
interface Checks {
  readonly host: Host;
  readonly instance?: Instance;
  readonly checks: readonly shapes.ShownCheck[];
}

/**
 * Where instances are not held in memory, nothing tells which instance a deleted check belonged to. So each check is a row of its
 * own, and the instance's row gives none.
 */
function checksOfRow(state: CatalogState, { kind, name, id, placed }: Row): Checks | null {
  if (kind === "check" && placed)
    return { ...placed, checks: placed.checks.filter((check) => check.id === id) };
  const host = kind === "node" ? state.nodes.get(name) : undefined;
  if (!host?.record) return null;
  const alive = shapes.serfHealth(host.record, state.isReachable(name));
  return { host, checks: [...alive, ...host.checks] };
}

function checks(
  asked: Asked,
  scope: Scope,
  isWanted: (check: CheckJson) => boolean,
  find = (row: Row): Checks | null => checksOfRow(asked.catalog.state, row),
): Query {
  const [hasMeta, matches] = [nodeTest(asked), filterOf(asked, shapes.checkFields)];
  return {
    ...scope,
    changedAt: changedAt(),
    ...asList(asked),
    items: (row) => {
      const found = find(row);
      if (!found?.host.record || !hasMeta(found.host.record)) return [];
      const write = jsonWithin(asked.maxJsonLength);
      return found.checks
        .map((check) => shapes.checkJson(check, found.instance))
        .filter((check) => isWanted(check) && matches(check))
        .map((check) => item(row.name, `${check.CheckID}\0${check.ServiceID}`, check, write));
    },
  };
}

/** The query for `catalog/services`. It has an item for each service name, and one for each of the service's tags. */
function services(asked: Asked): Query {
  const [find, matches] = [listingOf(asked), filterOf(asked, shapes.flatFields)];
  const hasFilter = asked.parameters.has("filter");
  const { datacenter } = asked.catalog.config;
  return {
    ...ofAll(asked),
    changedAt: changedAt(),
    items: (row) => {
      const listed = find(row);
      if (listed === null || (hasFilter && !matches(shapes.flatJson(listed, datacenter))))
        return [];
      const { service, tags } = listed.instance;
      const name = { order: service, json: "", owner: service };
      return [name, ...tags.map((tag) => item(service, tag, tag))];
    },
    reply: (items) => {
      const members = Array.from(
        Map.groupBy(items, ({ owner }) => owner),
        ([service, all]) => `${JSON.stringify(service)}:[${joined(all.slice(1))}]`,
      );
      return jsonReply(`{${members.join(",")}}`);
    },
  };
}

function nodes(asked: Asked): Query {
  const { state, config } = asked.catalog;
  const [hasMeta, matches] = [nodeTest(asked), filterOf(asked, shapes.nodeFields)];
  return {
    ...asList(asked),
    topics: ["nodes"],
    rows: () => Array.from(state.nodes.keys(), nodeRow),
    items: ({ name: node }) => {
      const record = state.nodes.get(node)?.record;
      const shown = record && hasMeta(record) && shapes.nodeJson(record, config.datacenter);
      return shown && matches(shown) ? [item(node, "", shown)] : [];
    },
  };
}

/** The query for one node with its services. The first item is the node itself. */
function nodeWithServices(asked: Asked, form: "object" | "list"): Query {
  const { state, config } = asked.catalog;
  const matches = filterOf(asked, shapes.serviceFields);
  return {
    ...ofNode(asked),
    items: ({ kind, name: node, id, placed }) => {
      const record = (kind === "node" ? state.nodes.get(node) : placed?.host)?.record;
      if (!record) return [];
      if (kind === "node") return [item(node, id, shapes.nodeJson(record, config.datacenter))];
      const shown = placed && shapes.serviceJson(placed.instance);
      if (!shown || !matches(shown)) return [];
      const one = item(node, id, shown);
      return [form === "list" ? one : { ...one, json: `${JSON.stringify(id)}:${one.json}` }];
    },
    reply: ([node, ...rest]) => {
      if (node?.order !== `${asked.name}\0`)
        return jsonReply(form === "list" ? '{"Node":null,"Services":null}' : "null");
      const list = rest.length === 0 ? "null" : `[${joined(rest)}]`;
      const all = form === "list" ? list : `{${joined(rest)}}`;
      return jsonReply(`{"Node":${node.json},"Services":${all}}`);
    },
  };
}

const catalog = { method: "GET", reads: ["catalog_nodes", "catalog_instances"] } as const;
const health = { method: "GET", reads: [...catalog.reads, "catalog_checks"] } as const;
const ofList = ["filter", "node-meta", "near"];

export const catalogReads: readonly QueryRoute[] = [
  {
    ...health,
    path: "health/service/",
    needs: "service name",
    parameters: [...ofList, "tag", "passing"],
    query: (asked) => instances(asked, shapes.healthFields, shapes.healthJson),
  },
  {
    ...health,
    path: "health/checks/",
    needs: "service name",
    parameters: ofList,
    query: (asked) => {
      const service = asked.name.toLowerCase();
      const isWanted = (one: CheckJson): boolean => one.ServiceName.toLowerCase() === service;
      return checks(asked, ofService(asked), isWanted, ({ placed }) => placed ?? null);
    },
  },
  {
    ...health,
    path: "health/node/",
    needs: "node name",
    parameters: ofList,
    query: (asked) => checks(asked, ofNode(asked, true), () => true),
  },
  {
    ...health,
    path: "health/state/",
    needs: "check state",
    parameters: ofList,
    query: (asked) => ({
      ...checks(
        asked,
        ofAll(asked, true),
        ({ Status }) => asked.name === "any" || Status === asked.name,
      ),
      changedAt: changedAt(asked.name === "any"),
    }),
  },
  {
    ...catalog,
    path: "catalog/services",
    parameters: ["filter", "node-meta"],
    ignores: ["tag", "passing"],
    query: services,
  },
  {
    ...catalog,
    path: "catalog/service/",
    needs: "service name",
    parameters: [...ofList, "tag"],
    ignores: ["passing"],
    query: (asked) => instances(asked, shapes.flatFields, shapes.flatJson),
  },
  { ...catalog, path: "catalog/nodes", reads: ["catalog_nodes"], parameters: ofList, query: nodes },
  {
    ...catalog,
    path: "catalog/node/",
    needs: "node name",
    parameters: ["filter"],
    query: (asked) => nodeWithServices(asked, "object"),
  },
  {
    ...catalog,
    path: "catalog/node-services/",
    needs: "node name",
    parameters: ["filter"],
    query: (asked) => nodeWithServices(asked, "list"),
  },
];
