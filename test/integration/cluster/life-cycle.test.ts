/** Real nodes that arrive and depart while the network is cut. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { UdpNetwork } from "../../../runtime/lab/cluster/udp-network.ts";
import { plannedCluster, startedCluster } from "../../support/node-process.ts";
import { patina } from "../../support/patina-process.ts";

const settings = { "gossip.profile": "fast" };

test("RD04, RD06: a new node holds writes and gives no backup until it has the cluster's data", async () => {
  const network = await UdpNetwork.open(2, "life");
  const cluster = await plannedCluster({ nodes: 2, network, settings });
  cluster.argsOf = () => ["--set", `gossip.bootstrap=${cluster.plan(0).dialled}`];
  const first = await cluster.start(0);
  await first.commit(["INSERT INTO kv VALUES ('web', 'old')"]);
  await first.commit(["DELETE FROM kv"]);
  network.cut([[0], [1]]);
  const backUp = () =>
    patina(["backup", join(cluster.dir, "backups/"), "-c", cluster.plan(1).configFile]);
  const insert = ["INSERT INTO kv VALUES ('web', 'new')"];
  const refused = await (await cluster.start(1)).post("/v1/transactions?timeout=0.2", insert);
  expect([refused.status, await refused.text()]).toEqual([
    503,
    expect.stringContaining("not joined"),
  ]);
  await cluster.stop(1, "SIGKILL");
  expect((await backUp()).stderr).toContain("has not received all of the cluster's data");

  const second = await cluster.start(1);
  const written = expect.poll(async () => (await second.transact(insert)).version).toBe(1);
  await Promise.all([written, second.status().then(() => network.heal())]);
  await cluster.agree();
  expect(await first.rows("SELECT v FROM kv")).toEqual([["new"]]);
  expect(await backUp()).toMatchObject({ status: 0 });
});

test("RD10, RD11: a node that cannot hand over its writes does not leave, and exits with 10; once it can, it is forgotten and stays out", async () => {
  const network = await UdpNetwork.open(2, "life");
  const cluster = await startedCluster({ nodes: 2, network, settings });
  await cluster.agree();
  network.cut([[0], [1]]);
  const leave = () => patina(["leave", "-c", cluster.plan(1).configFile]);
  await cluster.node(1).commit(["INSERT INTO kv VALUES ('a', '')"]);
  expect(await leave()).toMatchObject({
    status: 1,
    stderr: expect.stringContaining("the node stays"),
  });
  await cluster.node(1).commit(["INSERT INTO kv VALUES ('b', '')"]);
  await expect.poll(() => cluster.node(1).metric("patina_unshared_versions")).toBe(2);
  expect(await cluster.node(1).end("SIGTERM")).toMatchObject({ code: 10 });
  expect(cluster.log(1)).toContain("could not hand over acknowledged writes");

  network.heal();
  const again = await cluster.start(1);
  await cluster.meet();
  expect(await leave()).toMatchObject({ status: 0 });
  expect(await again.exited).toMatchObject({ code: 0 });
  expect(await cluster.node(0).rows("SELECT k FROM kv")).toEqual([["a"], ["b"]]);
  expect(await patina(["agent", "-c", cluster.plan(1).configFile])).toMatchObject({
    status: 3,
    stderr: expect.stringMatching(/has left its cluster.*remove \S+-left$/m),
  });
  expect(await patina(["doctor", "-c", cluster.plan(1).configFile])).toMatchObject({
    status: 1,
    stdout: expect.stringMatching(/problem +members +this node has left/),
  });
  const { problems } = await cluster.node(0).status();
  expect(problems?.filter(({ code }) => /^(member|writes)_/.test(code))).toEqual([]);
  // If the other were still a member, this write would be owed to it.
  await cluster.node(0).commit(["INSERT INTO kv VALUES ('c', '')"]);
  expect(await cluster.node(0).end("SIGTERM")).toMatchObject({ code: 0 });
});
