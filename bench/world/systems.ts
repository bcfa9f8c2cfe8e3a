/** Starts the real nodes of each system behind the proxies of a network, or on plain loopback without one. */
import { join } from "node:path";
import { freePorts } from "../../runtime/lab/cluster/free-ports.ts";
import { LocalCluster } from "../../runtime/lab/cluster/local-cluster.ts";
import type { UdpNetwork } from "../../runtime/lab/cluster/udp-network.ts";
import { until } from "../../runtime/lab/cluster/until.ts";
import { benchSchema } from "../common/cluster-driver.ts";
import { type CorrosionMode, startCorrosion } from "../common/corrosion.ts";

export interface RealNode {
  readonly pid: number;
  readonly api: string;
  readonly dbPath: string;
  readonly stop: () => Promise<unknown>;
}

/** Prepares a cluster in `dir`. Resolves with the function that starts one of its nodes. */
export type System = (
  dir: string,
  regions: readonly string[],
  network: UdpNetwork | undefined,
) => Promise<(node: number) => Promise<RealNode>>;

/** What Patina uses on long paths. On loopback it would send packets of 16 kB. */
const packetBytes = 1350;

export function patina(program: string, schema = benchSchema, more = {}): System {
  return async (dir, regions, network) => {
    const settings = {
      "db.synchronous": "normal",
      ...(network && { "gossip.max_mtu": packetBytes }),
      ...more,
    };
    const cluster = await LocalCluster.create({
      dir,
      nodes: regions.length,
      schema,
      settings,
      network,
    });
    cluster.launch = { program };
    return async (i) => {
      // Nodes start one by one, and would otherwise wait for all the others before they found a cluster.
      const seed = `gossip.bootstrap=${cluster.plan(0).dialled}`;
      const node = await cluster.start(i, ["--set", `gossip.region=${regions[i]}`, "--set", seed]);
      const { pid, api } = node;
      // A node refuses writes until it has caught up.
      await until(`n${i} to be ready`, async () => (await node.status()).ready);
      return { pid, api, dbPath: cluster.plan(i).dbPath, stop: () => cluster.stop(i, "SIGKILL") };
    };
  };
}

export function corrosion(mode: CorrosionMode, schema = benchSchema): System {
  return async (dir, regions, network) => {
    const listening = (await freePorts(2 * regions.length)).map((port) => `127.0.0.1:${port}`);
    const dialling = listening.splice(regions.length);
    network?.connect(listening, dialling);
    const external = listening.map((own, i) => network?.place(i).external ?? own);
    return async (i) => {
      const settings = `external_addr = "${external[i]}"\nclient_addr = "${dialling[i]}"`;
      const home = join(dir, `n${i}`);
      const node = await startCorrosion(home, external.slice(0, i), listening[i], {
        mode,
        schema,
        settings,
      });
      return { ...node, dbPath: join(home, "state.db") };
    };
  };
}
