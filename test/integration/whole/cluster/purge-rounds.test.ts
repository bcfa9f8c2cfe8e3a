/** Deleted rows that nodes purge, and a node that comes after. */
import { rmSync, writeFileSync } from "node:fs";
import Database from "better-sqlite3";
import { expect, test } from "vitest";
import { actorId } from "../../../../core/base/ids.ts";
import { SqliteStore } from "../../../../runtime/engine/store/sqlite-store.ts";
import { epochWallMs } from "../../../../sim/host/wall-clock.ts";
import { kvSchema } from "../../../support/kv-schema.ts";
import { onWholeNodes, runningCluster, simulated, sleep } from "../../../support/whole-cluster.ts";
import { type PlannedCluster, plannedCluster } from "../../../support/whole/planned-cluster.ts";
import { poll } from "../../../support/whole/poll.ts";
import { commit, metric } from "../../../support/whole/steps.ts";

const fill = `WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < 3000)
  INSERT INTO kv SELECT 'k' || i, 'row' FROM s`;

/** With TLS versions are signed, and the snapshot has to prove its rows. */
test.each([false, true])(
  "CT01, CT05, CT10: deleted rows are forgotten everywhere, and a new node starts from a snapshot (plaintext: %s)",
  (plaintext) =>
    simulated(async () => {
      const cluster = await plannedCluster({ plaintext });
      const seed = ["--set", `gossip.bootstrap=${cluster.plan(0).gossip}`];
      const first = await cluster.start(0, seed);
      const second = await cluster.start(1, seed);
      await first.commit([[fill, []]]);
      await cluster.agree();
      await second.commit([["DELETE FROM kv WHERE k <> 'k7'", []]]);
      await cluster.agree();
      const left = (): Promise<unknown> => first.rows("SELECT count(*) FROM kv");
      await poll(left).toEqual([[1]]);
      await first.commit([["INSERT INTO kv VALUES ('k8', 'again')", []]]);
      // The node that leads a round counts it.
      const inAll = async (name: string): Promise<number> =>
        (await first.metric(name)) + (await second.metric(name));
      const isForgotten = async (): Promise<boolean> =>
        (await inAll("patina_collections_total")) > 0 &&
        (await inAll("patina_db_tombstones")) === 0;
      await poll(isForgotten, { timeout: 120_000 }).toBe(true);
      const third = await cluster.start(2, seed);
      const rows = (): Promise<unknown> =>
        third.rows("SELECT k, v FROM kv ORDER BY k").catch(String);
      const whole = [
        ["k7", "row"],
        ["k8", "again"],
      ];
      await poll(rows, { timeout: 120_000 }).toEqual(whole);
      await third.commit([["INSERT INTO kv VALUES ('k9', 'of the third')", []]]);
      await cluster.agree();
      expect(await first.rows("SELECT count(*) FROM kv")).toEqual([[3]]);
      expect(cluster.log(2)).toMatch(/was rebuilt from/);
    }),
);

test.each([false, true])(
  "CT14: the seed node loses its disk and forgets rows alone; it is rebuilt, and no write is lost (plaintext: %s)",
  (plaintext) =>
    simulated(async () => {
      const cluster = await plannedCluster({ plaintext });
      const seed = ["--set", `gossip.bootstrap=${cluster.plan(0).gossip}`];
      const [first, second] = [await cluster.start(0, seed), await cluster.start(1, seed)];
      await second.commit([["INSERT INTO kv VALUES ('old', 'row')", []]]);
      await cluster.agree();
      // Histories that begin within a second count as equally old.
      await sleep(1100);
      await second.end("SIGTERM");
      await first.end("SIGTERM");
      const path = cluster.plan(0).dbPath;
      for (const suffix of ["", "-wal", "-shm", "-peers"]) rmSync(path + suffix, { force: true });
      const empty = await cluster.start(0, seed);
      await empty.commit([[fill, []]]);
      await empty.commit([["DELETE FROM kv WHERE k <> 'k7'", []]]);
      const rounds = (): Promise<number> => empty.metric("patina_collections_total");
      await poll(rounds, { timeout: 120_000 }).toBeGreaterThan(0);
      const intact = await cluster.start(1, seed);
      for (const node of [intact, empty]) {
        const rows = (): Promise<unknown> => node.rows("SELECT k FROM kv ORDER BY k").catch(String);
        await poll(rows, { timeout: 120_000 }).toEqual([["k7"], ["old"]]);
      }
      expect(cluster.log(0)).toMatch(/was rebuilt from/);
      expect(cluster.log(1)).not.toMatch(/was rebuilt from/);
    }),
);

test("TR04: a node that is killed before it has installed its snapshot does not fetch another", () =>
  simulated(async () => {
    const cluster = await plannedCluster({ nodes: 2, settings: { "log.level": "info" } });
    const patience = { timeout: 120_000 };
    const first = await cluster.start(0, ["--set", `gossip.bootstrap=${cluster.plan(0).gossip}`]);
    await first.commit([fill]);
    await first.commit(["DELETE FROM kv WHERE k <> 'k7'"]);
    await poll(() => first.metric("patina_collections_total"), patience).toBeGreaterThan(0);
    // Without the column v, the node cannot finish.
    const narrow = `${cluster.dir}/narrow.sql`;
    writeFileSync(narrow, "CREATE TABLE kv (k TEXT PRIMARY KEY)");
    const stuck = await cluster.start(1, ["--set", `db.schema_paths=${narrow}`]);
    await poll(() => cluster.log(1), patience).toContain("snapshot cannot be used yet");
    await stuck.end("SIGKILL");
    const again = await cluster.start(1);
    await poll(() => again.rows("SELECT * FROM kv").catch(String), patience).toEqual([
      ["k7", "row"],
    ]);
    expect(cluster.log(1)).toContain("resuming with the snapshot");
    expect(cluster.log(1)).not.toContain("was refused");
  }));

const longWait = { timeout: 120_000 };
const keptRows = [
  ["k7", "row"],
  ["of n1", "row"],
];

/** Starts the first members. Two of them write, and a purge strips their versions. @returns the arguments of a node that knows only n1 */
async function purgedBy(cluster: PlannedCluster, members: number): Promise<string[]> {
  const seed = ["--set", `gossip.bootstrap=${cluster.plan(1).gossip}`];
  await cluster.start(1, seed);
  for (let i = 0; i < members; i++) if (i !== 1) await cluster.start(i, seed);
  await cluster.meet();
  await cluster.node(1).commit(["INSERT INTO kv VALUES ('of n1', 'row')"]);
  await cluster.node(0).commit([fill, "DELETE FROM kv WHERE k NOT IN ('k7', 'of n1')"]);
  await cluster.node(0).commit([fill.replace("'k'", "'x'")]);
  await cluster.node(0).commit(["DELETE FROM kv WHERE k GLOB 'x*'"]);
  await cluster.agree();
  for (const node of cluster.nodes)
    await poll(() => node.metric("patina_db_tombstones"), longWait).toBe(0);
  await sleep(5000);
  return seed;
}

const rowsOf = (cluster: PlannedCluster, i: number) => () =>
  cluster.node(i).rows("SELECT * FROM kv ORDER BY k").catch(String);

const problemsOf = (cluster: PlannedCluster, i: number) => async () =>
  (await cluster.run(i, "status", "--json")).stdout;

test("CT10, CT11: a new host waits for a second member and a third, and names the one whose file was edited", () =>
  simulated(async () => {
    const cluster = await plannedCluster({ nodes: 4 });
    const seed = await purgedBy(cluster, 3);
    await cluster.stop(1);
    const db = new Database(cluster.plan(1).dbPath);
    db.function("patina_writes_only_through_a_node", () => 1);
    db.exec("UPDATE kv SET v = 'forged' WHERE k = 'k7'");
    db.close();
    await cluster.start(1, seed);
    await cluster.meet();
    for (const i of [0, 2]) await cluster.stop(i);
    await cluster.start(3, seed);
    const status = problemsOf(cluster, 3);
    await poll(status, longWait).toMatch(/confirm the snapshot of n1: waiting for n[02], n[02]/);
    await cluster.start(0, seed);
    await poll(status, longWait).toMatch(/n1 and n0 differ in table kv, .*waiting for n2/);
    await cluster.start(2, seed);
    await poll(rowsOf(cluster, 3), longWait).toEqual(keptRows);
    await poll(status).toMatch(/"snapshot_refuted".*the snapshot of n1 differed/s);
  }));

test("CT11: hosts that replace the dead one of a pair go on once it is forgotten, and do not wait for each other", () =>
  simulated(async () => {
    const cluster = await plannedCluster({ nodes: 4 });
    const seed = await purgedBy(cluster, 2);
    await cluster.stop(0, "SIGKILL");
    await sleep(120_000);
    for (const i of [2, 3]) await cluster.start(i, seed);
    for (const i of [2, 3])
      await poll(problemsOf(cluster, i), longWait).toContain("waiting for n0; start it");
    expect(await cluster.run(1, "members", "forget", "n0")).toMatchObject({ status: 0 });
    for (const i of [2, 3]) await poll(rowsOf(cluster, i), longWait).toEqual(keptRows);
  }));

/** Puts a row into a database that none of its versions makes. */
function spoil(path: string): void {
  const actor = actorId("e".repeat(32));
  const stray = new SqliteStore({ path: ":memory:", actor, schema: [kvSchema] });
  stray.commitSql(epochWallMs, ["INSERT INTO kv VALUES ('stray', 'x')"]);
  const none = new Uint8Array(0);
  const store = new SqliteStore({ path, actor, schema: null });
  store.mergeRows(epochWallMs, stray.readRows("kv", none, none, 1e6).rows);
  store.close();
  stray.close();
}

test("SY25: a node whose rows disagree with its versions repairs itself", () =>
  simulated(async () => {
    const cluster = await plannedCluster();
    const [, , odd] = [await cluster.start(0), await cluster.start(1), await cluster.start(2)];
    await odd.commit([["INSERT INTO kv VALUES ('a', 'b')", []]]);
    await cluster.agree();
    await odd.end("SIGTERM");
    spoil(cluster.plan(2).dbPath);
    const again = await cluster.start(2);
    const rows = (): Promise<unknown> => again.rows("SELECT k FROM kv").catch(String);
    expect(await rows()).toEqual([["a"], ["stray"]]);
    await poll(rows, { timeout: 150_000 }).toEqual([["a"]]);
    await cluster.agree();
    expect(await again.metric("patina_rebuilds_total")).toBe(1);
    expect(await again.metric("patina_rebuilds_total")).toBe(1);
  }));

test("SY28: a new host whose source of a snapshot dies asks another member within seconds", () =>
  onWholeNodes({ hosts: 2, schema: kvSchema }, async ([a, b]) => {
    await commit(a, [fill.replace("3000", "1200")]);
    await commit(a, ["DELETE FROM kv"], "?wait=all&wait_timeout=60");
    const purges = "patina_collections_total";
    await poll(async () => (await metric(a, purges)) + (await metric(b, purges))).toBe(1);
    const cluster = runningCluster();
    const late = cluster.addHost("late");
    cluster.join(late);
    const asked = () => [a, b].find((one) => late.log.includes(`a snapshot from ${one.address}`));
    for (let ms = 0; ms < 10_000 && asked() === undefined; ms++) await sleep(1);
    asked()?.machine.powerOff();
    await sleep(500);
    expect(await late.isReady()).toBe(false);
    await poll(() => late.log, { timeout: 6000 }).toContain("was rebuilt from");
  }));
