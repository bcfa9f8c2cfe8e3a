/** Real nodes behind proxies that cut the network in two. */
import { expect, test } from "vitest";
import { UdpNetwork } from "../../../runtime/lab/cluster/udp-network.ts";
import { loadSchema } from "../../support/chaos/load.ts";
import { startedCluster } from "../../support/node-process.ts";
import { allIsWell, cutAndStorm } from "./under-load.ts";

test("four nodes accept writes on both sides of a partition, and converge despite lost and delayed packets", async () => {
  const network = await UdpNetwork.open(4, "suite");
  const settings = { "gossip.profile": "fast" };
  const cluster = await startedCluster({ nodes: 4, schema: loadSchema, network, settings });
  await allIsWell(cluster, await cutAndStorm(cluster, network));
  expect(network.dropped).toBeGreaterThan(0);
});
