/** Release 0.5.0 cannot read named lives, so nodes of this release begin to write them only when it is gone. */
import { expect, test } from "vitest";
import type { LocalCluster } from "../../../runtime/lab/cluster/local-cluster.ts";
import { complaintsIn, complaintsOfRelease } from "../../releases/complaints.ts";
import { releasedProgram } from "../../releases/sources.ts";
import { childrenOf, commandOf } from "../../support/child-processes.ts";
import { skipFor } from "../../support/needs.ts";
import { plannedCluster, startedCluster } from "../../support/node-process.ts";
import { patina } from "../../support/patina-process.ts";

const released = await releasedProgram("316f28c5");
const older = { program: released as string };
const needs = skipFor(released === null ? "needs git, tar and the commit 316f28c5" : null);
const schema = `
CREATE TABLE hits (page TEXT PRIMARY KEY NOT NULL, n INTEGER COUNTER NOT NULL DEFAULT 0);
CREATE TABLE kv (k TEXT PRIMARY KEY NOT NULL, v TEXT);
CREATE TABLE jobs (k TEXT PRIMARY KEY NOT NULL);`;
const all = [0, 1, 2];

const hit = (page: string) =>
  `INSERT INTO hits VALUES ('${page}', 1) ON CONFLICT (page) DO UPDATE SET n = n + 1`;
const namingOf = async (cluster: LocalCluster, i: number) =>
  (await cluster.node(i).status()).db.named_lives;
const expectNaming = (cluster: LocalCluster, i: number, expected: object) =>
  expect.poll(() => namingOf(cluster, i)).toMatchObject(expected);
const problemsOf = async (cluster: LocalCluster, i: number) =>
  (await cluster.node(i).status()).problems ?? [];
const tableOf = async (cluster: LocalCluster, i: number, table: string) =>
  Object.fromEntries((await cluster.node(i).rows(`SELECT * FROM ${table}`)) as [string, unknown][]);

async function olderCluster(): Promise<LocalCluster> {
  const cluster = await plannedCluster({ schema });
  await Promise.all(all.map((i) => cluster.start(i, [], older)));
  await cluster.meet();
  return cluster;
}

async function restart(cluster: LocalCluster, i: number, args: string[] = [], as = cluster.launch) {
  await cluster.stop(i);
  await cluster.start(i, args, as);
  await cluster.meet();
}

/** Deletes enough rows for a purge, and waits until a round has ended and the tombstones are gone. */
async function purge(cluster: LocalCluster, i: number): Promise<void> {
  const total = async (name: string) =>
    (await Promise.all(cluster.nodes.map((node) => node.metric(name)))).reduce((a, b) => a + b);
  const rounds = await total("patina_collections_total");
  const numbers = "WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < 1500)";
  await cluster.node(i).commit([`${numbers} INSERT INTO jobs SELECT '${Date.now()}/' || i FROM s`]);
  await cluster.node(i).commit(["DELETE FROM jobs"]);
  await expect.poll(() => total("patina_collections_total")).toBeGreaterThan(rounds);
  await expect.poll(() => total("patina_db_tombstones")).toBeLessThan(1000);
}

/** One client on each node. All count the same pages, and each replaces and deletes keys of its own. */
class Clients {
  readonly hits: Record<string, number> = {};
  readonly kv = new Map<string, string>();
  readonly #cluster: LocalCluster;
  readonly #stops = new Map<number, () => Promise<void>>();
  #writes = 0;

  constructor(cluster: LocalCluster) {
    this.#cluster = cluster;
  }

  start(i: number): void {
    const stop = new AbortController();
    const loop = async (): Promise<void> => {
      while (!stop.signal.aborted) await this.#write(i, this.#writes++);
    };
    const done = loop();
    this.#stops.set(i, () => {
      stop.abort();
      return done;
    });
  }

  async stop(i: number): Promise<void> {
    await this.#stops.get(i)?.();
  }

  async #write(i: number, write: number): Promise<void> {
    // New pages keep appearing, so that several nodes insert the same one at once, also during the switch.
    const pages = ["/", `/${Math.floor(write / 6)}`];
    const [key, deletes] = [`${i}/${write % 7}`, write % 5 === 0];
    const own = deletes
      ? `DELETE FROM kv WHERE k = '${key}'`
      : `REPLACE INTO kv VALUES ('${key}', '${write}')`;
    await this.#cluster.node(i).commit([...pages.map(hit), own]);
    for (const page of pages) this.hits[page] = (this.hits[page] ?? 0) + 1;
    if (deletes) this.kv.delete(key);
    else this.kv.set(key, String(write));
    await new Promise((resolve) => setTimeout(resolve, 25));
  }
}

test.for(["nothing", "its writer process", "the node"])(
  "CR39: a new cluster names its first write, after %s has restarted",
  async (restarted) => {
    const cluster = await startedCluster({ schema, nodes: 2 });
    if (restarted === "the node") await restart(cluster, 1);
    const node = cluster.node(1);
    if (restarted === "its writer process") {
      const [writer] = childrenOf(node.pid).filter((pid) => commandOf(pid).includes("writer"));
      process.kill(writer as number, "SIGKILL");
      await expect.poll(() => node.metric("patina_store_restarts_total")).toBe(1);
    }
    await node.commit([hit("/")]);
    for (const i of [0, 1]) await expectNaming(cluster, i, { state: "used" });
  },
);

test(
  "CR39: a rolling upgrade from 0.5.0 under writes and purges ends with named lives and the right rows",
  needs,
  async () => {
    const cluster = await olderCluster();
    const clients = new Clients(cluster);
    for (const i of all) clients.start(i);
    for (const i of all) {
      await purge(cluster, i);
      if (i > 0) expect((await namingOf(cluster, 0))?.reason).toMatch(/n[12] runs release 0.5.0/);
      await clients.stop(i);
      await restart(cluster, i);
      clients.start(i);
    }
    for (const i of all) await expectNaming(cluster, i, { state: "used", waits_for: null });
    await purge(cluster, 0);
    for (const i of all) await clients.stop(i);
    await cluster.agree();

    for (const i of all) {
      expect(await tableOf(cluster, i, "hits")).toEqual(clients.hits);
      expect(await tableOf(cluster, i, "kv")).toEqual(Object.fromEntries(clients.kv));
      const { db, counters } = await cluster.node(i).status();
      expect([db.left_out, counters["rebuilds_total"]]).toEqual([0, 0]);
      const log = cluster.log(i);
      const sinceUpgrade = log.slice(log.lastIndexOf(" listening "));
      expect([...complaintsOfRelease(log), ...complaintsIn(sinceUpgrade)]).toEqual([]);
    }
  },
);

test(
  "CR39: db.allow_downgrade on one node keeps the way back to 0.5.0 open for all",
  needs,
  async () => {
    const cluster = await olderCluster();
    const defers = ["--set", "db.allow_downgrade=true"];
    for (const i of all) await restart(cluster, i, i === 0 ? defers : []);
    const reason = "member n0 has db.allow_downgrade set";
    for (const i of all) {
      await expectNaming(cluster, i, {
        state: "waiting",
        reason,
        waits_for: cluster.plan(0).gossip,
      });
      await cluster.node(i).commit([hit("/")]);
    }
    const { stdout } = await patina(["status", "--api-addr", cluster.node(1).api]);
    expect(stdout).toMatch(new RegExp(`^named lives +not yet: ${reason}$`, "m"));
    await restart(cluster, 2, [], older);
    await cluster.agree();
    expect(await tableOf(cluster, 2, "hits")).toEqual({ "/": 3 });

    for (const i of [2, 0]) await restart(cluster, i);
    for (const i of all) await expectNaming(cluster, i, { state: "allowed" });
  },
);

test.each([
  ["a purge", true],
  ["no purge", false],
])(
  "CR39: a node of 0.5.0 that was off throughout the upgrade and %s is named as a problem, and loses nothing",
  needs,
  async (_, purges) => {
    const cluster = await olderCluster();
    const [upgraded, late] = [[0, 1], 2];
    await cluster
      .node(0)
      .commit([hit("/"), "INSERT INTO kv VALUES ('changed', ''), ('deleted', '')"]);
    await cluster.agree();
    // Its last writes reach nobody.
    for (const i of upgraded) await cluster.stop(i);
    await cluster
      .node(late)
      .commit([hit("/"), hit("/both"), "INSERT INTO kv VALUES ('unsent', '')"]);
    await cluster.node(late).commit([hit("/"), "UPDATE kv SET v = 'late' WHERE k = 'changed'"]);
    await cluster.stop(late, "SIGKILL");

    await Promise.all(upgraded.map((i) => cluster.start(i)));
    await cluster.meet();
    for (const i of upgraded)
      await expectNaming(cluster, i, { state: "waiting", waits_for: cluster.plan(late).gossip });
    const forgotten = await cluster.node(0).post("/v1/members/forget", { name: "n2" });
    expect(forgotten.ok, await forgotten.text()).toBe(true);
    for (const i of upgraded) await expectNaming(cluster, i, { state: "allowed" });
    await cluster.node(1).commit([hit("/"), hit("/both"), "DELETE FROM kv WHERE k = 'deleted'"]);
    for (const i of upgraded) await expectNaming(cluster, i, { state: "used" });
    if (purges) await purge(cluster, 0);

    await cluster.start(late, [], older);
    for (const i of upgraded)
      await expect
        .poll(() => problemsOf(cluster, i))
        .toContainEqual({
          code: "member_too_old",
          severity: "warning",
          message:
            "member n2 runs release 0.5.0 or earlier, which cannot read this cluster's writes",
          remedy: "upgrade it",
        });
    if (!purges) await expect.poll(() => tableOf(cluster, 0, "kv")).toHaveProperty("unsent");
    const effort = async (i: number) => ({
      lines: cluster.log(i).split("\n").length,
      bytes: await cluster.node(i).metric("patina_transport_sent_bytes_total"),
    });
    const before = await Promise.all(upgraded.map(effort));
    await new Promise((resolve) => setTimeout(resolve, 10_000));
    for (const i of upgraded) {
      const { lines, bytes } = await effort(i);
      expect(lines - (before[i]?.lines ?? 0)).toBeLessThan(10);
      expect(bytes - (before[i]?.bytes ?? 0)).toBeLessThan(200_000);
      expect((await cluster.node(i).status()).ready).toBe(true);
      expect(cluster.log(i)).not.toContain("sending a snapshot");
    }

    await restart(cluster, late);
    await expect.poll(() => cluster.isReady()).toBe(true);
    await cluster.agree();
    for (const i of all) {
      expect(await tableOf(cluster, i, "hits")).toEqual({ "/": 4, "/both": 2 });
      expect(await tableOf(cluster, i, "kv")).toEqual({ changed: "late", unsent: "" });
      await expect.poll(() => problemsOf(cluster, i)).toEqual([]);
      await expectNaming(cluster, i, { state: "used" });
    }
    expect(await cluster.node(late).metric("patina_rebuilds_total")).toBe(Number(purges));
    expect(cluster.unexpectedExit).toBeNull();
  },
);
