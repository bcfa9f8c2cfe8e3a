/** A cluster of the last release is upgraded node by node, while clients write at every running node, and one node is off. */
import pg from "pg";
import { expect, test } from "vitest";
import { lastRelease } from "../../../bench/common/releases.ts";
import { PatinaClient } from "../../../runtime/client/client.ts";
import { freePorts } from "../../../runtime/lab/cluster/free-ports.ts";
import type { LocalCluster } from "../../../runtime/lab/cluster/local-cluster.ts";
import { releasedProgram } from "../../releases/sources.ts";
import { type AgreementCluster, withConsulApi } from "../../support/agreement-cluster.ts";
import { skipFor } from "../../support/needs.ts";
import { plannedCluster } from "../../support/node-process.ts";

const released = await releasedProgram(lastRelease);
const older = { program: released as string };
const needs = skipFor(released === null ? `needs git, tar and the commit ${lastRelease}` : null);
const complaint = /rejected|malformed|violation|could not be merged/;
const schema = `
CREATE TABLE hits (page TEXT PRIMARY KEY NOT NULL, n INTEGER COUNTER NOT NULL DEFAULT 0);
CREATE TABLE kv (k TEXT PRIMARY KEY NOT NULL, v TEXT);
CREATE TABLE holders (k TEXT PRIMARY KEY NOT NULL, v TEXT);
CREATE TABLE jobs (k TEXT PRIMARY KEY NOT NULL);`;
const all = [0, 1, 2];
/** The node that is off throughout. */
const off = 3;

const hit = (page: string) =>
  `INSERT INTO hits VALUES ('${page}', 1) ON CONFLICT (page) DO UPDATE SET n = n + 1`;
const tableOf = async (cluster: LocalCluster, i: number, table: string) =>
  Object.fromEntries((await cluster.node(i).rows(`SELECT * FROM ${table}`)) as [string, unknown][]);

interface Fleet extends AgreementCluster {
  readonly postgresPorts: readonly number[];
}

/** Three voters of the last release, and a fourth node that is off. */
async function olderFleet(): Promise<Fleet> {
  const cluster = await plannedCluster({ schema, nodes: off + 1 });
  const postgresPorts = await freePorts(off + 1);
  cluster.argsOf = (i) => ["--set", `api.pg.addr=127.0.0.1:${postgresPorts[i]}`];
  const group = await withConsulApi(cluster);
  await Promise.all([...all, off].map((i) => cluster.start(i, [], older)));
  await cluster.meet();
  await leaveBehind(cluster);
  await group.order({ order: "init", voters: ["n0", "n1", "n2"], prefixes: ["locks/"] });
  return { ...group, postgresPorts };
}

/** Stops a node that has writes of its own, and has the others forget it, so that they purge without it. */
async function leaveBehind(cluster: LocalCluster): Promise<void> {
  const rows = "('updated', 'before'), ('deleted there', ''), ('deleted here', '')";
  await cluster.node(0).commit([`INSERT INTO kv VALUES ${rows}`, hit("/off")]);
  await cluster.agree();
  await Promise.all(all.map((i) => cluster.stop(i)));
  await cluster
    .node(off)
    .commit([
      "INSERT INTO kv VALUES ('inserted', 'there')",
      "UPDATE kv SET v = 'there' WHERE k IN ('updated', 'deleted here')",
      "DELETE FROM kv WHERE k = 'deleted there'",
      hit("/off"),
    ]);
  await cluster.stop(off, "SIGKILL");
  await Promise.all(all.map((i) => cluster.start(i, [], older)));
  await cluster.meet();
  const name = cluster.plan(off).dialled;
  await expect
    .poll(async () => (await cluster.node(0).post("/v1/members/forget", { name })).ok)
    .toBe(true);
  await cluster.node(0).commit(["DELETE FROM kv WHERE k = 'deleted here'"]);
}

/** The node gets no snapshot until it is upgraded. */
async function bringBack(cluster: LocalCluster): Promise<void> {
  await cluster.start(off, [], older);
  const logs = () => all.map((i) => cluster.log(i)).join("");
  await expect.poll(logs).toMatch(/older release cannot be rebuilt.*n3/);
  expect((await cluster.node(0).status()).problems).toContainEqual(
    expect.objectContaining({ code: "member_too_old", message: expect.stringContaining("n3") }),
  );
  await cluster.stop(off);
  await cluster.start(off);
  await expect.poll(() => cluster.node(off).metric("patina_rebuilds_total").catch(String)).toBe(1);
}

/** Each node in turn asks the others for all that needs their answers, whichever release they run. */
async function askEachOther({ cluster, consul, postgresPorts }: Fleet, upgraded: number) {
  for (const i of all) {
    const node = cluster.node(i);
    const lock = await new PatinaClient({ address: node.api }).lock("turns");
    // The second transaction assigns the value that the row has, for which the release waits for nobody.
    for (const wait of i <= upgraded ? ["all", "decided"] : ["decided"]) {
      const sql = `INSERT INTO holders VALUES ('last', 'n${i}') ON CONFLICT DO UPDATE SET v = excluded.v`;
      const answer = await node.transact([sql], `?wait=${wait}&wait_timeout=60`);
      expect(answer).toMatchObject({ peers: { wanted: 2, applied: 2 } });
    }
    await lock.release();

    const session = new pg.Client({ host: "127.0.0.1", port: postgresPorts[i], user: "app" });
    await session.connect();
    await session.query("SELECT pg_advisory_lock(7)");
    const { rows } = await session.query("SELECT v FROM holders");
    await session.query("SELECT pg_advisory_unlock(7)");
    await session.end();
    expect(rows).toEqual([{ v: `n${i}` }]);

    const value = `${upgraded}/${i}`;
    await fetch(`${consul(i)}/v1/kv/primary`, { method: "PUT", body: value });
    const read = await fetch(`${consul(upgraded)}/v1/kv/primary?raw&consistent`);
    expect(await read.text()).toBe(value);
  }
}

/** The older members keep no history, and apply a revert like any write. */
async function undoMistake(cluster: LocalCluster, upgraded: number): Promise<void> {
  const client = new PatinaClient({ address: cluster.node(upgraded).api });
  const before = await tableOf(cluster, upgraded, "holders");
  await cluster.node(upgraded).commit(["DELETE FROM holders"]);
  const { transactions, members } = await client.history({ table: "holders", limit: 1 });
  const silent = members.flatMap(({ name, error }) => (error === null ? [] : name));
  expect(silent).toEqual(all.filter((i) => i > upgraded).map((i) => `n${i}`));
  await client.revert({ transactions: transactions.map(({ id }) => id), apply: true });
  await cluster.node(upgraded).transact([hit("/undone")], "?wait=all&wait_timeout=60");
  for (const i of all) expect(await tableOf(cluster, i, "holders")).toEqual(before);
}

async function restart(cluster: LocalCluster, i: number): Promise<void> {
  await cluster.stop(i);
  await cluster.start(i);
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

/** `patina purge` at the first node. @returns each member's state */
async function purgeNow(cluster: LocalCluster): Promise<string[]> {
  const { members } = await new PatinaClient({ address: cluster.node(0).api }).purge();
  return all.map((i) => members.find(({ name }) => name === `n${i}`)?.state ?? "");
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
    // New pages keep appearing, so that several nodes insert the same one at once.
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

test(
  "a rolling upgrade under writes, waits, locks, reverts and purges ends with the right rows",
  needs,
  async () => {
    const fleet = await olderFleet();
    const { cluster } = fleet;
    const clients = new Clients(cluster);
    for (const i of all) clients.start(i);
    for (const i of all) {
      if (i < 2) await purge(cluster, i);
      else expect(await purgeNow(cluster)).toEqual(["blocked", "blocked", "older"]);
      await clients.stop(i);
      await restart(cluster, i);
      clients.start(i);
      await askEachOther(fleet, i);
      await undoMistake(cluster, i);
    }
    for (const state of await purgeNow(cluster)) expect(state).toMatch(/erased|keeping/);
    await bringBack(cluster);
    for (const i of all) await clients.stop(i);
    await cluster.agree();

    const kv = { ...Object.fromEntries(clients.kv), inserted: "there", updated: "there" };
    for (const i of [...all, off]) {
      expect(await tableOf(cluster, i, "hits")).toEqual({
        ...clients.hits,
        "/off": 2,
        "/undone": 3,
      });
      expect(await tableOf(cluster, i, "kv")).toEqual(kv);
      const { db, counters } = await cluster.node(i).status();
      expect([db.left_out, counters["rebuilds_total"]]).toEqual([0, Number(i === off)]);
      const lines = cluster.log(i).split("\n");
      expect(lines.filter((line) => complaint.test(line))).toEqual([]);
    }
  },
);
