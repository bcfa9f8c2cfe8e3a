/** Real nodes on a path that silently drops long packets. */
import { expect, test } from "vitest";
import { UdpNetwork } from "../../../runtime/lab/cluster/udp-network.ts";
import { startedCluster } from "../../support/node-process.ts";
import { patina } from "../../support/patina-process.ts";

test("rows pass a path that narrows to 1,200 bytes; one that passes only pings shows in doctor and a metric", async () => {
  const network = await UdpNetwork.open(2, "narrow");
  const schema = "CREATE TABLE kv (k INTEGER NOT NULL PRIMARY KEY, v BLOB);";
  const settings = { "gossip.transport": "quic", "gossip.max_mtu": 1350 };
  const cluster = await startedCluster({ nodes: 2, schema, network, settings });
  const node = cluster.node(0);
  const write = (k: number) =>
    node.transact([["INSERT INTO kv VALUES (?, randomblob(5000))", [k]]]);
  const stalled = async () => (await node.status()).counters["transport_stalled_peers"];
  network.maxPacketBytes = 1200;
  await write(1);
  await cluster.agree();
  expect(await stalled()).toBe(0);

  network.maxPacketBytes = 600;
  await write(2);
  await expect.poll(stalled, { timeout: 60_000 }).toBe(1);
  const { stdout } = await patina(["doctor", "-c", cluster.plan(0).configFile]);
  expect(stdout).toContain(`${cluster.plan(1).dialled} answers pings but takes no data`);

  network.maxPacketBytes = Infinity;
  await cluster.agree();
  await expect.poll(stalled, { timeout: 60_000 }).toBe(0);
});
