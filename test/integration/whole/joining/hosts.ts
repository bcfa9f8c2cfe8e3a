/** Simulated hosts that are set up by the command line alone. */
import { nodeFolder, type WholeHost } from "../../../../runtime/lab/whole/hosts/host.ts";
import { runningCluster } from "../../../support/whole-cluster.ts";
import { poll } from "../../../support/whole/poll.ts";
import { commit } from "../../../support/whole/steps.ts";

export function newHost(): WholeHost {
  const cluster = runningCluster();
  return cluster.addHost(`host-${cluster.hosts.length}`);
}

/** The real path of a file in the node's folder. */
export function pathOf(host: WholeHost, name: string): string {
  return host.machine.disk.realPath(name, nodeFolder);
}

export function read(host: WholeHost, name: string): string {
  return host.machine.disk.read(`${nodeFolder}/${name}`);
}

export function write(host: WholeHost, key: string): Promise<void> {
  return commit(host, [["INSERT INTO kv (k) VALUES (?)", [key]]]);
}

export async function keysOf(host: WholeHost): Promise<string[]> {
  return (await host.rows("SELECT k FROM kv ORDER BY k")).flat();
}

export function awaitRow(host: WholeHost, key: string): Promise<void> {
  return poll(() => keysOf(host)).toContain(key);
}
