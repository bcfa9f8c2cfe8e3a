/**
 * Clusters of up to six under what machines and networks do to them. At the end of each test every
 * write that was acknowledged is on every node, and their digests agree. For longer: `npm run soak`.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, test } from "vitest";
import type { LocalCluster } from "../../../runtime/lab/cluster/local-cluster.ts";
import { loadSchema } from "../../support/chaos/load.ts";
import { Namespaces, whyNoNamespaces } from "../../support/chaos/namespaces.ts";
import { SlowReader } from "../../support/chaos/slow-reader.ts";
import { plannedCluster, startedCluster } from "../../support/node-process.ts";
import { skipFor } from "../../support/needs.ts";
import { aliveOf, allIsWell, cutAndStorm, loadOn, moreWrites } from "./under-load.ts";

/** The pause of a stopped process, in seconds; for a whole minute: PATINA_TEST_PAUSE=60. */
const pauseSeconds = Number(process.env["PATINA_TEST_PAUSE"] ?? "3");
/** The client that does not read does so for this long: after 30 s the node would cut it off. */
const patientMs = 10_000;

async function tcpConnectionsOf(cluster: LocalCluster): Promise<number[]> {
  const metrics = await Promise.all(cluster.nodes.map(({ api }) => fetch(`${api}/metrics`)));
  const texts = await Promise.all(metrics.map((answer) => answer.text()));
  return texts.map((text) => Number(/^patina_transport_tcp_connections (\d+)/m.exec(text)?.[1]));
}

describe("network namespaces", skipFor(whyNoNamespaces()), () => {
  test("all nodes converge after a network cut, lost and late packets (with netem), and blocked UDP", async () => {
    const network = new Namespaces(3);
    network.blockUdp(1);
    const cluster = await startedCluster({ nodes: 3, schema: loadSchema, network });
    const load = await cutAndStorm(cluster, network);
    await allIsWell(cluster, load);
    // The others reach it by TCP, and each other by QUIC.
    await expect.poll(() => tcpConnectionsOf(cluster)).toEqual([1, 2, 1]);
  });

  test("a host name that has moved to another machine is resolved again", async () => {
    const network = new Namespaces(2);
    const cluster = await plannedCluster({ nodes: 2, schema: loadSchema, network });
    const port = cluster.plans[0]?.gossip.split(":")[1];
    network.hosts(1, "127.0.0.1 localhost\n");
    const alone = await cluster.start(1, ["--set", `gossip.bootstrap=seed.patina.test:${port}`]);
    expect(await aliveOf(alone)).toBe(1);
    expect(cluster.log(1)).toContain("could not resolve a bootstrap name");
    // The other knows nobody: it has to be found.
    await cluster.start(0, ["--set", "gossip.bootstrap="]);
    network.hosts(1, `${network.place(0).gossip} seed.patina.test\n`);
    await expect.poll(() => aliveOf(alone)).toBe(2);
    await alone.commit([["INSERT INTO kept VALUES ('a', 1)", []]], "?wait=1&wait_timeout=60");
    expect(await cluster.node(0).rows("SELECT k FROM kept")).toEqual([["a"]]);
  });
});

describe("five nodes", () => {
  test(`stopped processes, a restart storm and a client that does not read (pause ${pauseSeconds} s)`, async () => {
    const cluster = await startedCluster({ nodes: 5, schema: loadSchema });
    const load = loadOn(cluster);
    const big =
      "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c WHERE x < 100000) SELECT x, hex(randomblob(40)) FROM c";
    const reader = await SlowReader.begin(cluster.node(2), big);
    const paused = [cluster.node(3), cluster.node(4)];
    for (const node of paused) node.poke("SIGSTOP");
    const storm = async (): Promise<void> => {
      const stormed = [0, 1];
      for (let round = 0; round < 2; round++) {
        await Promise.all(stormed.map((i) => cluster.node(i).end("SIGKILL")));
        await Promise.all(stormed.map((i) => cluster.start(i)));
      }
    };
    // The node has gone on beside the client that did not read, which gets its whole answer.
    const late = async (): Promise<string> => {
      await sleep(Math.min(pauseSeconds * 1000, patientMs));
      return await reader.readAll();
    };
    const [answer] = await Promise.all([late(), storm(), sleep(pauseSeconds * 1000)]);
    for (const node of paused) node.poke("SIGCONT");
    await moreWrites(load, 30);
    expect(answer.match(/"row":/g)).toHaveLength(100_000);
    expect(answer).toContain('"eoq"');
    await allIsWell(cluster, load);
    for (const node of cluster.nodes) {
      await expect.poll(() => aliveOf(node)).toBe(5);
    }
  }, 400_000);
});
