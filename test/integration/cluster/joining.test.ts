/** A real node that its bootstrap nodes refuse. */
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

test("a node that every bootstrap node turns away is not ready, and says why", async () => {
  const cluster = await plannedCluster();
  await cluster.start(0);
  const stranger = await cluster.start(1, ["--set", "gossip.cluster_id=99"]);
  const why = async (): Promise<string | undefined> => (await readyz(stranger)).why;
  await expect.poll(why).toMatch(/the node cannot join through .* cluster with id/);
  const { config } = runningConfigOf({
    config: cluster.plans[1]?.configFile ?? "",
    set: [`api.addr=${new URL(stranger.api).host}`],
  });
  expect((await checkNode(config)).findings).toContainEqual(
    expect.objectContaining({ verdict: "problem", code: "not_ready" }),
  );
  const { ready } = await stranger.status();
  expect(ready).toBe(false);
  expect(await (await fetch(`${stranger.api}/metrics`)).text()).toMatch(/^patina_ready.* 0$/m);
});
