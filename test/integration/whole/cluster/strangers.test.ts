/** Nodes that have the same certificates and cluster id, but no common past. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { voterFileOf } from "../../../../runtime/engine/agreement/lazy-host.ts";
import { removeDatabase } from "../../../../runtime/engine/writer/rebuild/database-files.ts";
import { simulated } from "../../../support/whole-cluster.ts";
import { type PlannedCluster, plannedCluster } from "../../../support/whole/planned-cluster.ts";
import { poll } from "../../../support/whole/poll.ts";

const settings = { "catalog.enabled": true };
const refusal = /another cluster.*voter-\* files away.*gossip.merge_with/;

function operate(cluster: PlannedCluster) {
  const restart = async (i: number, seeds: number[], key = "bootstrap") => {
    await cluster.stop(i);
    const list = seeds.map((seed) => cluster.plan(seed).dialled).join(",");
    return await cluster.start(i, ["--set", `gossip.${key}=${list}`]);
  };
  const unready = (i: number) => poll(async () => (await cluster.node(i).status()).unready);
  const keys = async (i: number) =>
    (await cluster.node(i).rows("SELECT k FROM kv ORDER BY k")).join("");
  const found = async (i: number, key: string) => {
    const node = await restart(i, [i]);
    await unready(i).toBe(null);
    await node.commit([`INSERT INTO kv VALUES ('${key}', '')`]);
    return node;
  };
  return { restart, unready, keys, found };
}

test("LN01, LN02, LN05: two clusters stay apart, also with a common newcomer, until they are merged", () =>
  simulated(async () => {
    const cluster = await plannedCluster({ settings });
    const { restart, unready, keys, found } = operate(cluster);
    await Promise.all([found(0, "a"), found(1, "x"), restart(2, [2])]);
    await restart(2, [0, 1]);
    await unready(2).toBe(null);
    await poll(() => cluster.log(2)).toMatch(refusal);
    expect([await keys(0), await keys(1)]).toEqual(["a", "x"]);
    expect(await keys(2)).toMatch(/^[ax]$/);
    const doctor = await cluster.run(2, "doctor");
    expect(doctor.stdout).toMatch(refusal);
    await restart(1, [0], "merge_with");
    for (const i of [0, 1, 2]) await poll(() => keys(i)).toBe("ax");
  }));

test("LN05, CT24: two clusters that have both purged lose no row in a merge", () =>
  simulated(async () => {
    const cluster = await plannedCluster({ nodes: 4 });
    const { restart, unready, keys, found } = operate(cluster);
    for (const [i, key] of [
      [0, "a"],
      [2, "x"],
    ] as const) {
      await found(i, key);
      await restart(i + 1, [i]);
      await unready(i + 1).toBe(null);
      await cluster.node(i + 1).commit([`INSERT INTO kv VALUES (upper('${key}'), '')`]);
      expect(await cluster.run(i + 1, "purge")).toMatchObject({ status: 0 });
    }
    await restart(2, [0], "merge_with");
    for (const i of [0, 1, 2, 3])
      await poll(() => keys(i).catch(String), { timeout: 120_000 }).toBe("AXax");
  }));

test("LN01: a stranger's delete is refused, and so is its voter's file without the database", () =>
  simulated(async () => {
    const cluster = await plannedCluster({ nodes: 2, settings });
    const { restart, unready, keys, found } = operate(cluster);
    const [, stranger] = await Promise.all([found(0, "a"), found(1, "a")]);
    await stranger.commit(["DELETE FROM kv"]);
    await restart(1, [0]);
    await unready(1).toMatch(refusal);
    await restart(1, [1]);
    await unready(1).toBe(null);
    const init = { order: "init", voters: ["n1"], prefixes: ["locks/"] };
    expect((await cluster.node(1).post("/v1/agreement", init)).status).toBe(200);
    await cluster.stop(1);
    removeDatabase(cluster.plan(1).dbPath);
    await restart(1, [0]);
    await unready(1).toMatch(refusal);
    await unready(0).toBe(null);
    await cluster.stop(1);
    removeDatabase(cluster.plan(1).dbPath);
    rmSync(voterFileOf(cluster.plan(1).dbPath));
    await restart(1, [0]);
    await poll(() => keys(1)).toBe("a");
  }));

test("AG28: a stranger's sole voter serves no lock while it is refused, but does when its peers are merely absent", () =>
  simulated(async () => {
    const cluster = await plannedCluster({ nodes: 2, settings });
    const { restart, found } = operate(cluster);
    const [, stranger] = await Promise.all([found(0, "a"), found(1, "x")]);
    const init = { order: "init", voters: ["n1"], prefixes: ["locks/"] };
    expect((await stranger.post("/v1/agreement", init)).status).toBe(200);
    const openAfterRestart = async () => {
      const answer = await (await restart(1, [0])).post("/v1/locks/open", { ttl: 5 });
      return [answer.status, await answer.text()];
    };
    expect(await openAfterRestart()).toEqual([503, expect.stringContaining("another cluster")]);
    await cluster.stop(0);
    await poll(openAfterRestart).toEqual([200, expect.stringContaining("session")]);
  }));

test("LN01: another cluster's backup joins only if it was restored with --other-cluster", () =>
  simulated(async () => {
    const cluster = await plannedCluster({ nodes: 2, settings });
    const { restart, unready, keys, found } = operate(cluster);
    await Promise.all([found(0, "a"), found(1, "x")]);
    const backup = join(cluster.dir, "backup.db");
    await cluster.run(1, "backup", backup);
    const restore = async (...flags: string[]) => {
      await cluster.stop(1);
      removeDatabase(cluster.plan(1).dbPath);
      expect((await cluster.run(1, "restore", backup, ...flags)).status).toBe(0);
      await restart(1, [0]);
    };
    await restore();
    await unready(1).toMatch(refusal);
    await restore("--other-cluster");
    await poll(() => keys(0)).toBe("ax");
  }));

test("LN08: a node that went on from a backup refuses a member that has given the same keys", () =>
  simulated(async () => {
    const cluster = await plannedCluster({
      nodes: 2,
      settings,
      schema: "CREATE TABLE kv (id SERIAL PRIMARY KEY, k TEXT);",
    });
    const { restart, keys } = operate(cluster);
    const backup = join(cluster.dir, "backup.db");
    const insert = (k: string) => cluster.node(0).transact([`INSERT INTO kv (k) VALUES ('${k}')`]);
    const goBackAndInsert = async (k: string) => {
      await cluster.stop(0);
      removeDatabase(cluster.plan(0).dbPath);
      rmSync(`${cluster.plan(0).dbPath}-peers`, { force: true });
      expect((await cluster.run(0, "restore", backup)).status).toBe(0);
      await restart(0, [0]);
      await insert(k);
    };
    await restart(0, [0]);
    await insert("a");
    await cluster.run(0, "backup", backup);
    await goBackAndInsert("b");
    await restart(1, [0]);
    await poll(() => keys(1)).toBe("ab");
    await cluster.stop(1);
    await goBackAndInsert("c");
    await restart(1, [0]);
    for (const i of [0, 1]) await poll(() => cluster.log(i)).toMatch(refusal);
    expect((await cluster.run(1, "doctor")).stdout).toMatch(refusal);
    expect([await keys(0), await keys(1)]).toEqual(["ac", "ab"]);
    const ids = (i: number) => cluster.node(i).rows("SELECT id FROM kv ORDER BY id");
    expect(await ids(0)).toEqual(await ids(1));
  }));
