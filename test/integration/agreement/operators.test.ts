/** `patina agreement` on real nodes, with TLS and signatures. */
import { existsSync, rmSync } from "node:fs";
import { expect, test } from "vitest";
import { voterFileOf } from "../../../runtime/engine/agreement/lazy-host.ts";
import { agreementCluster, withConsulApi } from "../../support/agreement-cluster.ts";
import { needsLinux } from "../../support/needs.ts";
import { plannedCluster } from "../../support/node-process.ts";
import { clientsOf, pauseWriter } from "./keys.ts";

test("of two inits one wins; a lock stays held while prefixes and voters change and all nodes crash", async () => {
  const group = await withConsulApi(
    await plannedCluster({ nodes: 5, settings: { "catalog.enabled": true } }),
  );
  const { cluster, order, leader } = group;
  const { call, put, get, acquire, mirror, run } = clientsOf(group);
  await cluster.startAll();
  await expect.poll(() => cluster.isReady()).toBe(true);
  expect(await cluster.node(0).metric("patina_agreement_voter")).toBeNaN();
  expect(existsSync(voterFileOf(cluster.plan(0).dbPath))).toBe(false);
  await put(0, "plain/a", "1");
  const init = { order: "init", voters: ["n0", "n1", "n2"], prefixes: ["locks/"] };
  for (const [wrong, why] of [
    [{ prefixes: ["plain/"] }, "has keys"],
    [{ prefixes: ["/locks"] }, "leading"],
    [{ prefixes: ["a/,b/"] }, "comma"],
    [{ voters: ["n0", "n1"] }, "three or five"],
    [{ voters: ["n0", "n1", "n1"] }, "different"],
    [{ voters: ["n0", "n1", "n9"] }, "no such running member: n9"],
  ] as const)
    await expect(order({ ...init, ...wrong })).rejects.toThrow(why);
  const rivals = [init, { ...init, voters: ["n3"] }];
  const ends = await Promise.allSettled(rivals.map((one, i) => order(one, 3 * i)));
  const winners = rivals.filter((_, i) => ends[i]?.status === "fulfilled");
  expect(winners).toHaveLength(1);
  await order(winners[0]!, 4);
  expect(await acquire(4, "locks/a")).toBe(true);
  const five = await order({ order: "voters", voters: ["n0", "n1", "n2", "n3", "n4"] });
  expect(five.group?.voters).toHaveLength(5);
  await expect(order({ order: "voters", voters: ["n0"] })).rejects.toThrow("no failure");
  await order({ ...init, order: "voters" });

  await expect(order({ order: "add_prefix", prefix: "plain/" })).rejects.toThrow("has keys");
  await order({ order: "add_prefix", prefix: "more/" });
  expect(await put(3, "more/a?cas=0", "1")).toBe("true");
  await expect(order({ order: "remove_prefix", prefix: "more/" })).rejects.toThrow("has keys");
  await call(3, "DELETE", "kv/more/a");
  await order({ order: "remove_prefix", prefix: "more/" });
  await put(3, "more/b", "2");
  await expect.poll(() => mirror(4)).toEqual({ "plain/a": "1", "locks/a": "held", "more/b": "2" });

  await cluster.stopAll("SIGKILL");
  rmSync(voterFileOf(cluster.plan(2).dbPath));
  await cluster.startAll();
  await expect
    .poll(async () => (await run(3, "doctor")).stdout)
    .toMatch(/warning +agreement +0 more voters may fail; n2 is lost.*replace n2 n2/);
  expect((await run(3, "agreement", "replace", "n2", "n2")).stdout).toMatch(
    /n2 +\S+ +(follower|leader)/,
  );
  const old = `n${await leader()}`;
  for (let i = 0; i < 2; i++) {
    const status = await order({ order: "replace", old, new: "n3" });
    expect(status.group?.voters.map(({ name }) => name).sort()).toEqual([
      ...init.voters.filter((name) => name !== old),
      "n3",
    ]);
  }
  await expect
    .poll(async () => cluster.node(await leader()).metric("patina_agreement_spare_voters"))
    .toBe(1);
  await cluster.stop(3, "SIGKILL");
  await leader();
  await order({ order: "replace", old: "n3", new: "n4" });
  expect(await acquire(4, "locks/a")).toBe(false);
  expect((await get(0, "locks/a")).value).toBe("held");
});

test("without a majority only agreed keys stop, and recover takes them from the survivor", async () => {
  const group = await agreementCluster();
  const { cluster, order } = group;
  const { call, put, get, acquire, mirror, run } = clientsOf(group);
  const recover = { order: "recover", voters: ["n0", "n1", "n2"], old_voters_are_gone: true };
  await expect(order(recover)).rejects.toThrow("still has a majority");
  expect(await acquire(0, "locks/a")).toBe(true);
  const before = await get(0, "locks/a");
  await expect.poll(() => mirror(2)).toEqual({ "locks/a": "held" });
  await expect.poll(() => cluster.node(2).metric("patina_agreement_keys")).toBe(1);
  for (const i of [0, 1]) {
    await cluster.stop(i, "SIGKILL");
    rmSync(voterFileOf(cluster.plan(i).dbPath));
  }
  await cluster.startAll();
  expect(
    await Promise.all([
      call(2, "GET", "kv/locks/a?stale"),
      call(0, "PUT", "kv/locks/b", "1"),
      run(1, "agreement", "status"),
      order({ ...recover, old_voters_are_gone: false }).catch(String),
      order({ ...recover, voters: ["n0"] }).catch(String),
      put(0, "plain", "1"),
    ]),
  ).toMatchObject([
    expect.stringMatching(/^5/),
    expect.stringMatching(/^5/),
    { status: 1, stdout: expect.stringContaining("no leader") },
    expect.stringContaining("old_voters_are_gone"),
    expect.stringContaining("n2 has the newest keys"),
    "true",
  ]);
  await expect.poll(() => mirror(2)).toEqual({ "locks/a": "held", plain: "1" });
  const { stdout } = await run(
    0,
    "agreement",
    "recover",
    ...recover.voters,
    "--old-voters-are-gone",
  );
  expect(stdout).toMatch(/keys from n2.*no lock is granted for up to 180 s/s);
  expect((await get(1, "locks/a")).index).toBeGreaterThan(before.index + 1e4);
  expect([await acquire(1, "locks/a"), await acquire(1, "locks/new")]).toEqual([false, false]);
  expect(await put(1, "locks/b?cas=0", "1")).toBe("true");
  expect((await run(1, "doctor")).stdout).toMatch(/warning +agreement .*no lock is granted/);
  expect((await run(1, "lock", "--wait", "0", "new", "true")).stderr).toContain("after a recovery");
  await order({ ...recover, delay_ms: 0 });
  expect(await acquire(1, "locks/new")).toBe(true);
});

test(
  "an init that was interrupted after its claim stops plain writes, and can be run again",
  needsLinux,
  async () => {
    const group = await withConsulApi(await plannedCluster({ nodes: 2 }));
    const { cluster, order } = group;
    await cluster.startAll();
    await expect.poll(() => cluster.isReady()).toBe(true);
    await cluster.agree();
    const init = { order: "init", voters: ["n0"], prefixes: ["locks/"] };
    const resume = pauseWriter(cluster.node(1).pid);
    const first = order(init).catch(String);
    await expect
      .poll(() => cluster.node(0).rows("SELECT value ->> 'id' FROM catalog_keys"))
      .toEqual([[0]]);
    const plain = await cluster
      .node(0)
      .transact(["INSERT INTO catalog_keys (key) VALUES ('locks/a')"]);
    expect(plain.results[0]?.code).toBe("refused");
    await cluster.stop(0, "SIGKILL");
    await first;
    resume("SIGCONT");
    await cluster.start(0);
    await cluster.agree();
    await expect(order({ ...init, voters: ["n1"] }, 1)).rejects.toThrow("unfinished");
    await order(init, 1);
    expect(await clientsOf(group).acquire(1, "locks/a")).toBe(true);
  },
);
