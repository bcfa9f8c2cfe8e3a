/** Writes to every node of a cluster during a fault, and checks afterwards that none was lost. */
import { expect, onTestFinished } from "vitest";
import type { BadNetwork } from "../../../runtime/lab/cluster/bad-network.ts";
import type { LocalCluster } from "../../../runtime/lab/cluster/local-cluster.ts";
import type { NodeProcess } from "../../../runtime/lab/cluster/node-process.ts";
import { Load } from "../../support/chaos/load.ts";

export function loadOn(cluster: LocalCluster): Load {
  const nodes = cluster.plans.map((_, i) => () => cluster.running(i));
  const load = new Load({ nodes, pauseMs: 20 });
  onTestFinished(() => load.stop());
  return load;
}

export async function aliveOf(node: NodeProcess): Promise<number> {
  const { members } = await node.status();
  return members.alive;
}

/** Stops the load, and checks that every acknowledged write is on every node. */
export async function allIsWell(cluster: LocalCluster, load: Load): Promise<void> {
  await load.stop();
  expect(load.wrong).toBeNull();
  await cluster.agree();
  expect(cluster.nodes).toHaveLength(cluster.plans.length);
  for (const node of cluster.nodes) expect(await load.missingOn(node)).toBeNull();
}

/** Waits until `count` more writes have been acknowledged. */
export async function moreWrites(load: Load, count: number): Promise<void> {
  const goal = load.acknowledged + count;
  await expect.poll(() => load.acknowledged).toBeGreaterThanOrEqual(goal);
}

/** Writes on both sides of a partition, then with lost and delayed packets, then heals the network. */
export async function cutAndStorm(cluster: LocalCluster, network: BadNetwork): Promise<Load> {
  const load = loadOn(cluster);
  await moreWrites(load, 10);
  const half = Math.ceil(cluster.plans.length / 2);
  const all = cluster.plans.map((_, i) => i);
  network.cut([all.slice(0, half), all.slice(half)]);
  const [first, last] = [cluster.node(0), cluster.node(all.length - 1)];
  await first.commit([["INSERT INTO kept VALUES ('across', 0)", []]]);
  await last.commit([["INSERT INTO kept VALUES ('back', 0)", []]]);
  const seenOn = (node: NodeProcess): Promise<unknown> =>
    node.rows("SELECT k FROM kept WHERE k IN ('across', 'back') ORDER BY k");
  // The partition lasts until failure detection has noticed it.
  await expect.poll(() => aliveOf(first)).toBeLessThan(all.length);
  await moreWrites(load, 40);
  expect([await seenOn(first), await seenOn(last)]).toEqual([[["across"]], [["back"]]]);
  network.heal();
  network.weather({ loss: 0.15, delayMs: [0, 40] });
  await moreWrites(load, 40);
  for (const node of [first, last]) {
    await expect.poll(() => seenOn(node), { timeout: 90_000 }).toEqual([["across"], ["back"]]);
  }
  network.heal();
  return load;
}
