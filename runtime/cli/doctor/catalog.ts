/** The checks of `patina doctor` for a node with `[catalog]`. They read the database file, so they need no token. */
import { Resolver } from "node:dns/promises";
import { isIP } from "node:net";
import type Database from "better-sqlite3";
import { readDefinitions } from "../../engine/catalog/definitions/files.ts";
import type { Definitions } from "../../engine/catalog/own/definitions.ts";
import { ConfigError } from "../../engine/config/config-error.ts";
import type { CatalogConfig, NodeConfig } from "../../engine/config/node-config.ts";
import { runningPid } from "../../node/pid-file.ts";
import { openReader } from "../../engine/store/local/reader.ts";
import { parseHostPort } from "../../engine/transport/address.ts";
import { plural } from "../common/format.ts";
import { finding } from "./checks.ts";
import type { Finding } from "./doctor.ts";
import { askNode } from "./node.ts";
import { probeTcp } from "./peers.ts";

const check = "catalog";
const maxNamed = 5;

export async function* checkCatalog(config: NodeConfig): AsyncGenerator<Finding> {
  const { catalog, db, name } = config;
  if (!catalog) return;
  let files: Definitions | null = null;
  try {
    files = readDefinitions(catalog);
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    yield finding(check, "problem", error.message);
  }
  if (runningPid(db.path) === null) return;
  const { catalog_failure: failure } = await askNode(config, "/livez");
  if (failure !== undefined) yield finding(check, "problem", failure);
  let reader: Database.Database | undefined;
  try {
    reader = openReader(db.path);
    const warnings = warningsOf(reader, name, files);
    yield* warnings.map((what) => finding(check, "warning", what));
    if (warnings.length === 0 && failure === undefined && files !== null)
      yield finding(
        check,
        "ok",
        "all running members have it, and no check of this node is critical",
      );
  } catch (error) {
    const why = `could not read its tables: ${(error as Error).message}`;
    yield finding(check, "problem", `${why}; restart the node if [catalog] is new`);
  } finally {
    reader?.close();
  }
  yield* checkListeners(catalog);
}

function warningsOf(db: Database.Database, node: string, files: Definitions | null): string[] {
  const all = (sql: string, ...parameters: string[]) =>
    db
      .prepare(sql)
      .pluck()
      .all(...parameters) as string[];
  const without = all(
    `SELECT name FROM catalog_members AS m WHERE state = 'alive' AND name <> ?
     AND NOT EXISTS (SELECT 1 FROM catalog_nodes WHERE name = m.name) ORDER BY name`,
    node,
  );
  const shared = all(
    "SELECT name FROM catalog_members WHERE state = 'alive' GROUP BY name HAVING count(*) > 1",
  );
  const silent = all("SELECT name FROM catalog_members WHERE state = 'silent' ORDER BY name");
  const critical = all(
    `SELECT id || coalesce(' (' || nullif(substr(iif(type = 'maintenance', notes, output), 1, 80), '') || ')', '')
     FROM catalog_checks WHERE node = ? AND status = 'critical' ORDER BY id`,
    node,
  );
  const loaded = all(
    "SELECT json_remove(definition, '$.last') FROM catalog_registrations WHERE node = ? AND source <> 'api'",
    node,
  );
  const removed = all(
    "SELECT id FROM catalog_registrations WHERE kind = 'instance' AND source = 'removed'",
  );
  const stale = files === null ? [] : differingIds(files, loaded, new Set(removed));
  const warning = (items: readonly string[], noun: string, text: (list: string) => string) => {
    const list = `${items.slice(0, maxNamed).join(", ")}${items.length > maxNamed ? ", …" : ""}`;
    return items.length === 0 ? [] : [`${plural(items.length, noun)} ${text(list)}`];
  };
  return [
    ...warning(without, "peer", (list) => `without the catalogue: ${list}; add [catalog] there`),
    ...warning(
      stale,
      "definition",
      (list) => `in the files not in effect: ${list}; run patina reload`,
    ),
    ...warning(shared, "name", (list) => `used by several running nodes: ${list}; rename them`),
    ...warning(silent, "silent peer", (list) => `kept out of answers: ${list}; see patina members`),
    ...warning(critical, "critical check", (list) => `on this node: ${list}`),
  ];
}

/** @param loaded the definitions that the node has from its files, as JSON */
function differingIds(
  { instances, checks }: Definitions,
  loaded: readonly string[],
  removed: ReadonlySet<string>,
): string[] {
  // The checks of an instance that was removed for good are not registered.
  const registered = checks.filter(({ instance }) => !removed.has(instance));
  const wanted = new Set([...instances, ...registered].map((one) => JSON.stringify(one)));
  const differing = [...wanted.symmetricDifference(new Set(loaded))];
  return [...new Set(differing.map((text) => String(JSON.parse(text).id)))];
}

/** Asks only loopback addresses: any other may be filtered by `dns_networks` or a firewall. */
async function* checkListeners({ httpAddrs, dns }: CatalogConfig): AsyncGenerator<Finding> {
  const listeners = [
    ...httpAddrs.map((addr) => ["Consul's API", addr] as const),
    ...dns.addrs.map((addr) => ["DNS", addr] as const),
  ];
  for (const [what, addr] of listeners) {
    const { host = "", port = 0 } = parseHostPort(addr) ?? {};
    if (port === 0 || isIP(host) === 0 || !/^(127\.|::1$)/.test(host)) continue;
    const why = await (what === "DNS" ? probeDns(addr, dns.domain) : probeTcp(host, port));
    yield why === null
      ? finding(check, "ok", `${what} is reachable at ${addr}`)
      : finding(check, "problem", `${what} at ${addr}: ${why}; a new address needs a restart`);
  }
}

async function probeDns(addr: string, domain: string): Promise<string | null> {
  const resolver = new Resolver({ timeout: 1000, tries: 2 });
  resolver.setServers([addr]);
  try {
    await resolver.resolveSoa(domain);
    return null;
  } catch (error) {
    return `no answer for the domain ${domain} (${(error as NodeJS.ErrnoException).code})`;
  }
}
