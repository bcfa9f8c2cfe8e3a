/** `patina setup --resolver`: lets all programs of the host look up services, through `packaging/patina-resolver.service`. */
import type { LoadedConfig } from "../../engine/config/load-config.ts";
import { CliError, exitCodes, usageError } from "../common/exit-codes.ts";
import { delegationOf, probeDns } from "./resolver-delegation.ts";
import { outputOf, startUnit, takeSteps } from "./service-host.ts";

export const defaultDnsAddress = "127.0.0.1:8600";

const restart = "run systemctl restart patina, and then patina setup --resolver";

/** @throws CliError */
export function checkResolverHost(): void {
  if (outputOf("systemctl", "is-active", "systemd-resolved") === null)
    throw usageError(
      '--resolver needs systemd-resolved, which does not run here; start it, or see "Without systemd-resolved" in docs/operate/service.md',
    );
  if (outputOf("ip", "-V") === null)
    throw usageError("--resolver needs the program ip; install the package iproute2");
}

/** @param loaded the settings of the node, which must be ready @returns the domain @throws CliError */
export async function delegate({ config, files }: LoadedConfig): Promise<string> {
  const delegation = await delegationOf(config);
  if (delegation === null)
    throw usageError(
      `the node is running, but --resolver needs DNS on loopback; add "${defaultDnsAddress}" to dns_addr under [catalog] in ${files[0] ?? "its configuration"}, ${restart}`,
    );
  const { domain, server, settings } = delegation;
  const silent = await probeDns(server, domain);
  if (silent !== null)
    throw new CliError(
      exitCodes.failure,
      `the node is running, but ${server} gives ${silent}; if you have changed [catalog], ${restart}`,
    );
  const log = startUnit("patina-resolver", ["add_resolver"], { RESOLVER_SETTINGS: settings });
  const why = log === null ? whyUnresolved(domain) : `it did not start${log}`;
  if (why === null) return domain;
  takeSteps(["remove_resolver"]);
  throw new CliError(
    exitCodes.failure,
    `the node is running, but patina-resolver is turned off, because ${why}`,
  );
}

function whyUnresolved(domain: string): string | null {
  // Every node answers for this name, which spells 127.0.0.1.
  const name = `7f000001.addr.${domain}.`;
  if (outputOf("resolvectl", "query", "--type=A", name) === null)
    return "systemd-resolved gets no answer from the node; see journalctl -u systemd-resolved";
  if (outputOf("getent", "hosts", name) === null)
    return "programs on this host do not ask systemd-resolved; make /etc/resolv.conf a link to /run/systemd/resolve/stub-resolv.conf, and repeat this command";
  return null;
}
