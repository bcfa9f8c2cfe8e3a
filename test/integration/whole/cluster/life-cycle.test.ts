/** Nodes that arrive and depart while the network is cut. */
import { globSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { simulated, sleep } from "../../../support/whole-cluster.ts";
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

test("RD15: an emptied node turns every reader away, clients move on, and a live query never shows the refill", () =>
  simulated(async () => {
    const cluster = await startedCluster({ nodes: 2 });
    await cluster.node(0).commit(["INSERT INTO kv VALUES ('a', ''), ('b', '')"]);
    await cluster.agree();
    const sql = "SELECT k FROM kv ORDER BY k";
    const steps: string[] = [];
    const follower = cluster.client(cluster.node(1));
    const following = (async () => {
      for await (const { rows } of follower.subscribe(sql))
        steps.push((rows.flat() as string[]).join());
    })();
    await poll(() => steps).toEqual(["a,b"]);

    cluster.cut([[0], [1]]);
    await cluster.stop(1);
    const alone = await cluster.start(1);
    expect(await alone.rows(sql)).toEqual([["a"], ["b"]]);
    expect(await alone.status()).toMatchObject({ phase: "joining", unreadable: null });

    await cluster.stop(1);
    for (const end of ["", "-wal", "-shm"]) rmSync(cluster.plan(1).dbPath + end, { force: true });
    const emptied = await cluster.start(1);
    const answers = await Promise.all([
      emptied.post("/v1/queries", sql),
      emptied.post("/v1/queries", "SELECT * FROM made_later"),
      emptied.post("/v1/subscriptions", sql),
      emptied.post("/v1/updates/kv", ""),
      emptied.post("/v1/table_stats", { tables: ["made_later"] }),
    ]);
    expect(answers.map(({ status }) => status)).toEqual(Array(5).fill(503));
    for (const command of [
      ["query", sql],
      ["export", "-"],
      ["schema", "show"],
    ])
      expect(await cluster.run(1, ...command), command[0]).toMatchObject({
        status: 1,
        stdout: "",
        stderr: expect.stringContaining("has not joined"),
      });
    const inside = await cluster.run(1, "query", "--allow-incomplete", "SELECT count(*) FROM kv");
    expect([inside.status, inside.stdout.trim()]).toEqual([0, "0"]);
    const client = cluster.client(emptied, cluster.node(0));
    expect(await client.query(sql).all()).toEqual([["a"], ["b"]]);

    await cluster.node(0).commit(["INSERT INTO kv VALUES ('c', '')"]);
    cluster.heal();
    await poll(() => steps.at(-1), { timeout: 60_000 }).toBe("a,b,c");
    expect(new Set(steps)).toEqual(new Set(["a,b", "a,b,c"]));
    follower.close();
    await following;
  }));

test("RD07: an emptied first bootstrap node founds no cluster while the others are silent, unless it is told to", () =>
  simulated(async () => {
    const cluster = await startedCluster({ nodes: 2 });
    await cluster.node(0).commit(["INSERT INTO kv VALUES ('a', '')"]);
    await cluster.agree();
    await cluster.stopAll("SIGKILL");
    for (const file of globSync(`${cluster.plan(0).dbPath}*`)) rmSync(file, { recursive: true });
    const emptied = await cluster.start(0);
    await sleep(60_000);
    expect((await emptied.status()).unreadable).toContain("gossip.new_cluster=true");
    await cluster.stop(0);
    const told = await cluster.start(0, ["--set", "gossip.new_cluster=true"]);
    await poll(async () => (await told.status()).ready).toBe(true);
  }));

test("RD16: an emptied node without bootstrap nodes does not serve a cluster of its own beside its reseeded peer", () =>
  simulated(async () => {
    const cluster = await plannedCluster({ nodes: 2 });
    cluster.argsOf = (i) => (i === 0 ? ["--set", "gossip.bootstrap="] : []);
    await cluster.startAll();
    await cluster.meet();
    await cluster.node(0).commit(["INSERT INTO kv VALUES ('a', '')"]);
    const backup = join(cluster.dir, "monday.backup");
    await cluster.node(0).post("/v1/backup", { path: backup });
    await cluster.stopAll("SIGTERM");
    const id = String(
      JSON.parse((await cluster.run(0, "reseed", "--json", backup)).stdout).reseed_id,
    );
    await cluster.run(1, "reseed", "--join", id);
    await cluster.startAll();
    await cluster.meet();

    await cluster.stop(0);
    for (const file of globSync(`${cluster.plan(0).dbPath}*`)) rmSync(file, { recursive: true });
    await cluster.start(0);
    await poll(async () => (await cluster.node(0).status()).unreadable).toContain(
      `reseed --join ${id}`,
    );
  }));

test("RD07: an emptied node is unhealthy, and its advice for lost peers works as it stands", () =>
  simulated(async () => {
    const cluster = await startedCluster({ nodes: 3 });
    await cluster.stopAll("SIGKILL");
    for (const file of globSync(`${cluster.plan(0).dbPath}*`)) rmSync(file, { recursive: true });
    const emptied = await cluster.start(0);
    await sleep(20_000);
    const why = (await emptied.status()).unreadable ?? "";
    const sick = await emptied.host.get("/v1/health?gaps=0");
    expect([sick.status, sick.text]).toEqual([503, expect.stringContaining(why)]);
    const [, addresses = "", advice = ""] =
      /waiting for (.*?)\).* run patina (.*?) on this node/.exec(why) ?? [];
    for (const address of addresses.split(", ")) {
      const words = advice.replace("ADDRESS", address).split(" ");
      expect(await cluster.run(0, ...words)).toMatchObject({ status: 0 });
    }
    await poll(async () => (await emptied.host.get("/v1/health?gaps=0")).status, {
      timeout: 60_000,
    }).toBe(200);
  }));

test("RD16: hosts that miss a reseed stop serving, also after a restart, and do not stop the reseeded side", () =>
  simulated(async () => {
    const cluster = await plannedCluster({ nodes: 3 });
    // Node 1 has no bootstrap nodes, so it learns of the reseed only by being dialled.
    cluster.argsOf = (i) =>
      i === 1 && cluster.log(1) === "" ? ["--set", "gossip.bootstrap="] : [];
    await cluster.startAll();
    await cluster.meet();
    await cluster.node(0).commit(["INSERT INTO kv VALUES ('a', '')"]);
    const backup = join(cluster.dir, "monday.backup");
    expect((await cluster.node(0).post("/v1/backup", { path: backup })).status).toBe(200);
    const reseed = async (i: number, ...args: string[]) => {
      await cluster.stop(i);
      const { stdout } = await cluster.run(i, "reseed", "--json", ...args);
      await cluster.start(i);
      return String(JSON.parse(stdout).reseed_id);
    };
    const answers = (i: number) =>
      Promise.all([
        cluster.node(i).post("/v1/queries?timeout=0.1", "SELECT * FROM kv"),
        cluster.node(i).post("/v1/transactions?timeout=0.1", ["REPLACE INTO kv VALUES ('k', '')"]),
      ]).then((all) => all.map(({ status }) => status));
    const patience = { timeout: 60_000 };

    const first = await reseed(0, backup);
    for (const i of [1, 2]) await poll(() => answers(i), patience).toEqual([503, 503]);
    cluster.cut([[0], [1], [2]]);
    await cluster.stop(2, "SIGKILL");
    await cluster.start(2);
    expect(await answers(2)).toEqual([503, 503]);
    expect((await cluster.node(2).status()).unready).toContain(`reseed --join ${first}`);
    cluster.heal();
    await reseed(1, "--join", first);
    for (const i of [0, 1]) await poll(() => answers(i), patience).toEqual([200, 200]);

    await reseed(0, backup);
    await poll(() => answers(1), patience).toEqual([503, 503]);
    await sleep(10_000);
    expect(await answers(0)).toEqual([200, 200]);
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
