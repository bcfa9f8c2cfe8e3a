/** `patina setup --resolver`: lets all programs of the host look up services, through `packaging/patina-resolver.service`. */
import { lookup } from "node:dns/promises";
import { isIP } from "node:net";
import type { NodeConfig } from "../../engine/config/node-config.ts";
import {
  formatHostPort,
  isLoopback,
  isUnspecified,
  parseHostPort,
} from "../../engine/transport/address.ts";
import { CliError, exitCodes, usageError } from "../common/exit-codes.ts";
import { outputOf, startUnit, takeSteps } from "./service-host.ts";

/** The names that the system's resolver is to ask the node for, and where. */
export interface Delegation {
  readonly domain: string;
  readonly server: string;
}

export const defaultDnsAddress = "127.0.0.1:8600";

/** @throws CliError */
export function checkResolverHost(): void {
  if (outputOf("systemctl", "is-active", "systemd-resolved") === null)
    throw usageError(
      '--resolver needs systemd-resolved, which does not run here; start it, or see "Without systemd-resolved" in docs/operate/service.md',
    );
  if (outputOf("ip", "-V") === null)
    throw usageError("--resolver needs the program ip; install the package iproute2");
}

/** Null if the node does not serve DNS on loopback, where alone systemd-resolved can reach it through the unit's interface. */
export async function delegationOf({ catalog }: NodeConfig): Promise<Delegation | null> {
  if (!catalog) return null;
  for (const address of catalog.dns.addrs) {
    const { host = "", port = 0 } = parseHostPort(address) ?? {};
    const reached = isUnspecified(host) ? (isIP(host) === 6 ? "::1" : "127.0.0.1") : host;
    if (!isLoopback(reached) || port === 0) continue;
    const { address: ip } = await lookup(reached);
    return { domain: catalog.dns.domain, server: formatHostPort(ip, port) };
  }
  return null;
}

/** The node must be ready. If a lookup then fails, the resolver is left without the delegation. @throws CliError */
export function delegate(delegation: Delegation): void {
  const { domain, server } = delegation;
  const log = startUnit("patina-resolver", ["add_resolver"], { DOMAIN: domain, SERVER: server });
  const why = log === null ? whyUnresolved(delegation) : `patina-resolver did not start${log}`;
  if (why === null) return;
  takeSteps(["remove_resolver"]);
  throw new CliError(exitCodes.failure, `the node is running, but services do not resolve: ${why}`);
}

function whyUnresolved({ domain, server }: Delegation): string | null {
  // Every node answers for this name, which spells 127.0.0.1.
  const name = `7f000001.addr.${domain}.`;
  if (outputOf("resolvectl", "query", "--type=A", name) === null)
    return `systemd-resolved gets no answer from ${server}. If you have changed [catalog], run systemctl restart patina, and repeat this command`;
  if (outputOf("getent", "hosts", name) === null)
    return "programs on this host do not ask systemd-resolved. Make /etc/resolv.conf a link to /run/systemd/resolve/stub-resolv.conf, and repeat this command";
  return null;
}
