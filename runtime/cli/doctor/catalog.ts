/** The checks of `patina doctor` that compare the catalog's files and settings with what is in effect. */
import { isIP } from "node:net";
import type Database from "better-sqlite3";
import { readDefinitions } from "../../engine/catalog/definitions/files.ts";
import type { Definitions } from "../../engine/catalog/own/definitions.ts";
import { ConfigError } from "../../engine/config/config-error.ts";
import type { CatalogConfig, NodeConfig } from "../../engine/config/node-config.ts";
import { runningPid } from "../../node/pid-file.ts";
import { openReader } from "../../engine/store/local/reader.ts";
import { parseHostPort } from "../../engine/transport/address.ts";
import { probeDns } from "../setup/resolver-delegation.ts";
import { plural } from "../common/format.ts";
import { finding } from "./checks.ts";
import type { Finding } from "./doctor.ts";
import { listed } from "../../engine/observe/problem.ts";
import { probeTcp } from "./peers.ts";

const check = "catalog";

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
  let reader: Database.Database | undefined;
  try {
    reader = openReader(db.path);
    if (files !== null) yield checkDefinitions(reader, name, files);
  } catch (error) {
    const why = `could not read its tables: ${(error as Error).message}`;
    yield finding(check, "problem", `${why}; restart the node if [catalog] is new`);
  } finally {
    reader?.close();
  }
  yield* checkListeners(catalog);
}

function checkDefinitions(db: Database.Database, node: string, files: Definitions): Finding {
  const all = (sql: string, ...parameters: string[]) =>
    db
      .prepare(sql)
      .pluck()
      .all(...parameters) as string[];
  const loaded = all(
    "SELECT json_remove(definition, '$.last') FROM catalog_registrations WHERE node = ? AND source <> 'api'",
    node,
  );
  const removed = all(
    "SELECT id FROM catalog_registrations WHERE kind = 'instance' AND source = 'removed'",
  );
  const stale = differingIds(files, loaded, new Set(removed));
  if (stale.length === 0) return finding(check, "ok", "the definition files are in effect");
  const what = `${plural(stale.length, "definition")} in the files not in effect: ${listed(stale)}`;
  return finding(check, "warning", `${what}; run patina reload`);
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
