/** The PostgreSQL, Consul and DNS listeners of `patina dev`, and its `--set`. */
import { loadConfig } from "../../engine/config/load-config.ts";
import { asCliError } from "../common/config-source.ts";
import { usageError } from "../common/exit-codes.ts";

export const listenerKeys = ["api.pg.addr", "catalog.http_addr", "catalog.dns_addr"];
/** Settings that `--set` may not change: the nodes are found by them, and the schema is applied to the cluster as a whole. */
const fixedKeys = ["name", "db.path", "db.schema_paths", "gossip.addr"];

/** Addresses as "host:port". `--set` may have closed a listener. */
export interface Listeners {
  readonly postgres: string | undefined;
  readonly consul: string | undefined;
  readonly dns: string | undefined;
}

export interface NodeSettings {
  readonly args: readonly string[];
  readonly listeners: Listeners;
  /** The node's own name in DNS. */
  readonly dnsName: string;
}

/** @param ports one for each of `listenerKeys` @throws CliError */
export function nodeSettings(
  file: string,
  ports: readonly number[],
  given: readonly string[],
  isFirst: boolean,
): NodeSettings {
  let set = listenerKeys.map((key, i) => `${key}=127.0.0.1:${ports[i]}`);
  for (const pair of given) {
    const key = pair.split("=")[0]?.trim() ?? "";
    if (fixedKeys.includes(key))
      throw usageError(`--set: patina dev chooses ${key} itself; use patina agent to set it`);
    // Two nodes cannot share an address.
    if (!isFirst && /addr$|^api\.pg$|^admin\.path$/.test(key)) continue;
    const free = ports[listenerKeys.indexOf(key)] ?? 0;
    // The node would warn of a key that is given twice.
    set = set.filter((earlier) => !earlier.startsWith(`${key}=`));
    set.push(pair.replace(/:0$/, `:${free}`));
  }
  try {
    const { name, api, catalog } = loadConfig({ file, set, env: {}, cwd: process.cwd() }).config;
    return {
      args: set.flatMap((pair) => ["--set", pair]),
      listeners: {
        postgres: api.pg?.[0]?.addr,
        consul: catalog?.httpAddrs[0],
        dns: catalog?.dns.addrs[0],
      },
      dnsName: `${name}.node.${catalog?.dns.domain}`,
    };
  } catch (error) {
    throw asCliError(error);
  }
}

/** For each listener, a command that reaches the first node, and the ports of the others. */
export function clientLines([first, ...others]: readonly NodeSettings[]): string[] {
  const line = (kind: keyof Listeners, command: (address: string) => string): string[] => {
    const address = first?.listeners[kind];
    const ports = others.map(({ listeners }) => listeners[kind]?.split(":").at(-1)).join(", ");
    return address === undefined ? [] : [command(address) + (ports && `  # other nodes: ${ports}`)];
  };
  return [
    line("postgres", (at) => `SQL      psql postgres://app@${at}/app`),
    line("consul", (at) => `Consul   consul catalog nodes -http-addr=${at}`),
    line(
      "dns",
      (at) => `DNS      dig ${at.replace(/^\[?(.*?)\]?:(\d+)$/, "@$1 -p $2")} ${first?.dnsName}`,
    ),
  ].flat();
}
