/** Faults aimed at the leader. `npm run soak` runs the same clients for longer, under random faults. */
import { setTimeout as sleep } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { UdpNetwork } from "../../../runtime/lab/cluster/udp-network.ts";
import { deep } from "../../depth.ts";
import { AgreedLoad } from "../../search/soak/agreed-load.ts";
import { agreementCluster } from "../../support/agreement-cluster.ts";
import { needsUnix } from "../../support/needs.ts";

test("locks and keys are linearizable while the leader is paused, cut off or killed, and after all are killed", {
  ...needsUnix,
  timeout: deep(1) * 600_000,
}, async () => {
  const all = [0, 1, 2];
  const network = await UdpNetwork.open(all.length, "linearizable");
  const { cluster, consul, leader } = await agreementCluster({ network });
  const load = new AgreedLoad(all.map(consul), "linearizable");
  onTestFinished(() => void load.stop());
  const progress = () =>
    expect.poll(() => load.counts.written).toBeGreaterThan(load.counts.written + 30);
  load.start(10);
  for (let round = 0; round < deep(1); round++) {
    await progress();
    const paused = cluster.node(await leader());
    paused.poke("SIGSTOP");
    await progress();
    // Until its client has sent it another read.
    await sleep(1000);
    paused.poke("SIGCONT");
    await progress();
    const away = await leader();
    network.cut([[away], all.filter((i) => i !== away)]);
    await progress();
    network.heal();
    await progress();
    await cluster.stop(await leader(), "SIGKILL");
    await progress();
    await cluster.stopAll("SIGKILL");
    await cluster.startAll();
  }
  await progress();
  await load.stop();
  expect([await load.verdict(), cluster.unexpectedExit]).toEqual([null, null]);
});
