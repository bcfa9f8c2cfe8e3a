/** Which names `packaging/patina-resolver.service` sends to the node, and where. */
import { lookup, Resolver } from "node:dns/promises";
import { isIP } from "node:net";
import type { NodeConfig } from "../../engine/config/node-config.ts";
import {
  formatHostPort,
  isLoopback,
  isUnspecified,
  parseHostPort,
} from "../../engine/transport/address.ts";

export interface Delegation {
  readonly domain: string;
  readonly server: string;
  /** The unit's drop-in. */
  readonly settings: string;
}

/** As in `packaging/host/service.sh`. */
export const resolverSettingsFile = "/etc/systemd/system/patina-resolver.service.d/setup.conf";
/** Exists while the unit is enabled. */
export const resolverLink =
  "/etc/systemd/system/systemd-resolved.service.wants/patina-resolver.service";

/** Null if the node does not serve DNS on loopback, where alone systemd-resolved can reach it through the unit's interface. */
export async function delegationOf({ catalog }: NodeConfig): Promise<Delegation | null> {
  const server = catalog && (await loopbackAddress(catalog.dns.addrs));
  if (!catalog || !server) return null;
  const { domain } = catalog.dns;
  // Not the whole domain, in which the company may have names of its own.
  const routes = [domain, `${catalog.datacenter}.${domain}`].flatMap((parent) =>
    ["service", "node", "addr"].map((kind) => `~${kind}.${parent}`),
  );
  const settings = `[Service]\nEnvironment="DOMAINS=${routes.join(" ")}" SERVER=${server}`;
  return { domain, server, settings };
}

async function loopbackAddress(addresses: readonly string[]): Promise<string | null> {
  for (const address of addresses) {
    const { host = "", port = 0 } = parseHostPort(address) ?? {};
    const reached = isUnspecified(host) ? (isIP(host) === 6 ? "::1" : "127.0.0.1") : host;
    if (isLoopback(reached) && port !== 0)
      return formatHostPort((await lookup(reached)).address, port);
  }
  return null;
}

/** Why the server does not answer for the domain; null if it does. */
export async function probeDns(server: string, domain: string): Promise<string | null> {
  const resolver = new Resolver({ timeout: 1000, tries: 3 });
  resolver.setServers([server]);
  try {
    await resolver.resolveSoa(domain);
    return null;
  } catch (error) {
    return `no answer for the domain ${domain} (${(error as NodeJS.ErrnoException).code})`;
  }
}
