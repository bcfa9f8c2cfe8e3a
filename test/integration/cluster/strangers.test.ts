/** Real nodes that found a cluster at the same time. */
import { expect, test } from "vitest";
import { plannedCluster } from "../../support/node-process.ts";

test("LN03: founders with a sequence and different lists of bootstrap nodes become one cluster", async () => {
  const cluster = await plannedCluster({
    nodes: 2,
    schema: "CREATE TABLE t (id SERIAL PRIMARY KEY);",
  });
  const start = (i: number, seed: number) =>
    cluster.start(i, ["--set", `gossip.bootstrap=${cluster.plan(seed).dialled}`]);
  const nodes = await Promise.all([start(0, 1), start(1, 0)]);
  for (const node of nodes)
    await expect
      .poll(async () => (await node.transact(["INSERT INTO t DEFAULT VALUES"])).version)
      .toBeTypeOf("number");
  for (const node of nodes) await expect.poll(() => node.rows("SELECT id FROM t")).toHaveLength(2);
});
