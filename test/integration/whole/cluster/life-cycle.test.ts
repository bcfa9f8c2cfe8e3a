/** Nodes that arrive and depart while the network is cut. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { simulated } from "../../../support/whole-cluster.ts";
import { plannedCluster, startedCluster } from "../../../support/whole/planned-cluster.ts";
import { poll } from "../../../support/whole/poll.ts";

test("RD04, RD06: a new node holds writes and gives no backup until it has the cluster's data", () =>
  simulated(async () => {
    const cluster = await plannedCluster({ nodes: 2 });
    cluster.argsOf = () => ["--set", `gossip.bootstrap=${cluster.plan(0).dialled}`];
    const first = await cluster.start(0);
    await first.commit(["INSERT INTO kv VALUES ('web', 'old')"]);
    await first.commit(["DELETE FROM kv"]);
    cluster.cut([[0], [1]]);
    const backUp = () => cluster.run(1, "backup", join(cluster.dir, "backups/"));
    const insert = ["INSERT INTO kv VALUES ('web', 'new')"];
    const refused = await (await cluster.start(1)).post("/v1/transactions?timeout=0.2", insert);
    expect([refused.status, await refused.text()]).toEqual([
      503,
      expect.stringContaining("not joined"),
    ]);
    await cluster.stop(1, "SIGKILL");
    expect((await backUp()).stderr).toContain("has not received all of the cluster's data");

    const second = await cluster.start(1);
    const written = poll(async () => (await second.transact(insert)).version).toBe(1);
    await Promise.all([written, second.status().then(() => cluster.heal())]);
    await cluster.agree();
    expect(await first.rows("SELECT v FROM kv")).toEqual([["new"]]);
    expect(await backUp()).toMatchObject({ status: 0 });
  }));

test("RD10, RD11: a node that cannot hand over its writes does not leave, and exits with 10; once it can, it is forgotten and stays out", () =>
  simulated(async () => {
    const cluster = await startedCluster({ nodes: 2 });
    await cluster.agree();
    cluster.cut([[0], [1]]);
    const leave = () => cluster.run(1, "leave");
    await cluster.node(1).commit(["INSERT INTO kv VALUES ('a', '')"]);
    expect(await leave()).toMatchObject({
      status: 1,
      stderr: expect.stringContaining("the node stays"),
    });
    await cluster.node(1).commit(["INSERT INTO kv VALUES ('b', '')"]);
    await poll(() => cluster.node(1).metric("patina_unshared_versions")).toBe(2);
    expect(await cluster.node(1).end("SIGTERM")).toMatchObject({ code: 10 });
    expect(cluster.log(1)).toContain("could not hand over acknowledged writes");

    cluster.heal();
    const again = await cluster.start(1);
    await cluster.meet();
    expect(await leave()).toMatchObject({ status: 0 });
    await poll(() => again.host.agent?.status).toMatchObject({ code: 0 });
    expect(await cluster.node(0).rows("SELECT k FROM kv")).toEqual([["a"], ["b"]]);
    expect(await cluster.run(1, "agent")).toMatchObject({
      status: 3,
      stderr: expect.stringMatching(/has left its cluster.*remove \S+-left$/m),
    });
    expect(await cluster.run(1, "doctor")).toMatchObject({
      status: 1,
      stdout: expect.stringMatching(/problem +members +this node has left/),
    });
    const { problems } = await cluster.node(0).status();
    expect(problems?.filter(({ code }) => /^(member|writes)_/.test(code))).toEqual([]);
    // If the other were still a member, this write would be owed to it.
    await cluster.node(0).commit(["INSERT INTO kv VALUES ('c', '')"]);
    expect(await cluster.node(0).end("SIGTERM")).toMatchObject({ code: 0 });
  }));
