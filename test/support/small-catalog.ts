/** A catalog on a database in this process. Tests stand in for the other nodes. */
import type { Fleet } from "../../runtime/engine/catalog/maintenance.ts";
import { pino } from "pino";
import { onTestFinished } from "vitest";
import type { Value } from "../../core/crdt/value.ts";
import { Catalog } from "../../runtime/engine/catalog/catalog.ts";
import {
  type CheckDefinition,
  maintenanceCheck,
} from "../../runtime/engine/catalog/own/definitions.ts";
import type { InstanceDefinition } from "../../runtime/engine/catalog/records.ts";
import { catalogSchema } from "../../runtime/engine/catalog/schema.ts";
import type { StateLimits } from "../../runtime/engine/catalog/state/catalog-state.ts";
import { loadConfig } from "../../runtime/engine/config/load-config.ts";
import type { MemberInfo } from "../../runtime/engine/service/node-service.ts";
import { SmallNode } from "../integration/http/small-node.ts";

export const smallSelf = {
  name: "n0",
  addr: "10.0.0.1:8787",
  region: "iad",
  nodeId: "ab".repeat(16),
};

/** @param set as for `--set` */
export async function smallCatalog(set: readonly string[] = [], schema = "", limits?: StateLimits) {
  const sources = {
    file: null,
    set: ["catalog.enabled=true", ...set],
    env: {},
    cwd: "/",
    usualFiles: [],
  };
  const { config } = loadConfig(sources);
  const node = new SmallNode([catalogSchema.text + schema]);
  const log = pino({ level: "silent" });
  const opened: Catalog[] = [];
  const open = async (self = smallSelf) => {
    opened.at(-1)?.close();
    const catalog = await Catalog.open({
      config: config.catalog!,
      node,
      path: node.path,
      self,
      log,
      limits,
    });
    opened.push(catalog);
    await catalog.settled();
    return catalog;
  };
  onTestFinished(() => {
    opened.at(-1)?.close();
    node.close();
  });
  return {
    catalog: await open(),
    node,
    config,
    log,
    /** Opens the catalog again, as a restart does. */
    reopen: open,
    sql: (sql: string, ...parameters: Value[]) => opened.at(-1)!.write([{ sql, parameters }]),
    rows: (sql: string) =>
      opened.at(-1)!.reader.snapshot(() => opened.at(-1)!.reader.all<Record<string, unknown>>(sql)),
  };
}

export function member(
  name: string,
  state: MemberInfo["state"],
  more: Partial<MemberInfo> = {},
): MemberInfo {
  return {
    name,
    addr: `${name}:8787`,
    state,
    actorId: name,
    incarnation: 0,
    epoch: 0,
    region: "iad",
    rttMs: null,
    ...more,
  };
}

export function instance(id: string, more: Partial<InstanceDefinition> = {}): InstanceDefinition {
  const weights = { passing: 1, warning: 1 };
  return {
    id,
    service: "web",
    tags: [],
    address: "",
    port: 80,
    meta: {},
    taggedAddresses: {},
    weights,
    tagOverride: false,
    ...more,
  };
}

export function ttlCheck(
  id: string,
  instance: string,
  more: Partial<CheckDefinition> = {},
): CheckDefinition {
  return {
    ...maintenanceCheck(instance, ""),
    id,
    name: id,
    notes: "",
    probe: { type: "ttl", ttlMs: 3_600_000 },
    ...more,
  };
}

/** For a `CatalogApi` that has nobody to ask. */
export const lone: Fleet = {
  askMembers: async () => [],
  awaitedMembers: async () => [],
  members: () => [],
  waitPeers: async () => ({ wanted: 0, applied: 0 }),
};
