/** Nodes that come into a cluster, or come back to it: through whom, and when programs may be sent to them. */
import { expect, test } from "vitest";
import { simulated } from "../../../support/whole-cluster.ts";
import { fetch } from "../../../support/whole/fetch.ts";
import { plannedCluster } from "../../../support/whole/planned-cluster.ts";
import { poll } from "../../../support/whole/poll.ts";
import type { RunningNode } from "../../../support/whole/running-node.ts";

async function readyz(node: RunningNode): Promise<{ status: number; why: string | undefined }> {
  const answer = await fetch(`${node.api}/readyz`);
  const { why } = (await answer.json()) as { why?: string };
  return { status: answer.status, why };
}

async function untilReady(node: RunningNode): Promise<void> {
  const status = async (): Promise<number> => (await readyz(node)).status;
  await poll(status).toBe(200);
}

const fill = `WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < 2000)
  INSERT INTO kv SELECT ? || i, 'row' FROM s`;

test("the only bootstrap node finds its peers after a clean restart, and a new node has all rows when it is ready", () =>
  simulated(async () => {
    const cluster = await plannedCluster({ plaintext: true });
    const seed = ["--set", `gossip.bootstrap=${cluster.plan(0).gossip}`];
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
  }));
