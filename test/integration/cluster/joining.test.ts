/** Nodes that come into a cluster, or come back to it: through whom, and when programs may be sent to them. */
import { expect, test } from "vitest";
import type { NodeProcess } from "../../../runtime/lab/cluster/node-process.ts";
import { plannedCluster } from "../../support/node-process.ts";
import { runningConfigOf } from "../../../runtime/cli/common/config-source.ts";
import { checkNode } from "../../../runtime/cli/doctor/node.ts";

async function readyz(node: NodeProcess): Promise<{ status: number; why: string | undefined }> {
  const answer = await fetch(`${node.api}/readyz`);
  const { why } = (await answer.json()) as { why?: string };
  return { status: answer.status, why };
}

async function untilReady(node: NodeProcess): Promise<void> {
  const status = async (): Promise<number> => (await readyz(node)).status;
  await expect.poll(status, { interval: 20 }).toBe(200);
}

const fill = `WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < 2000)
  INSERT INTO kv SELECT ? || i, 'row' FROM s`;

test("the only seed finds its peers after a clean restart, and a new node has all rows when it is ready", async () => {
  const cluster = await plannedCluster({ plaintext: true });
  const seed = ["--set", `gossip.bootstrap=${cluster.plans[0]?.gossip}`];
  const first = await cluster.start(0, seed);
  // Nobody is there to wait for.
  await untilReady(first);
  for (let i = 0; i < 20; i++) await first.transact([[fill, [`a${i}-`]]]);
  const second = await cluster.start(1, seed);
  await untilReady(second);
  expect(await second.rows("SELECT count(*) FROM kv")).toEqual([[40_000]]);
  await first.end("SIGTERM");
  await second.commit([["INSERT INTO kv VALUES ('meanwhile', '1')", []]]);
  const again = await cluster.start(0, seed);
  await untilReady(again);
  expect(await again.rows("SELECT v FROM kv WHERE k = 'meanwhile'")).toEqual([["1"]]);
  await again.commit([["INSERT INTO kv VALUES ('after', '1')", []]]);
  await cluster.agree();
});

test("a node that every seed turns away is not ready, and says why", async () => {
  const cluster = await plannedCluster();
  await cluster.start(0);
  const stranger = await cluster.start(1, ["--set", "gossip.cluster_id=99"]);
  const why = async (): Promise<string | undefined> => (await readyz(stranger)).why;
  await expect.poll(why).toMatch(/the node cannot join through .* cluster with id/);
  const { config } = runningConfigOf({
    config: cluster.plans[1]?.configFile ?? "",
    set: [`api.addr=${new URL(stranger.api).host}`],
  });
  expect(await checkNode(config)).toContainEqual(
    expect.objectContaining({ verdict: "problem", code: "not_ready" }),
  );
  const { ready } = await stranger.status();
  expect(ready).toBe(false);
  expect(await (await fetch(`${stranger.api}/metrics`)).text()).toMatch(/^patina_ready.* 0$/m);
});
