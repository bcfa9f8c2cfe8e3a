/** The keys of SERIAL columns on real nodes. */
import { copyFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import pg from "pg";
import { expect, test } from "vitest";
import { removeDatabase } from "../../../runtime/engine/writer/rebuild/database-files.ts";
import type { LocalCluster } from "../../../runtime/lab/cluster/local-cluster.ts";
import { freePorts } from "../../../runtime/lab/cluster/free-ports.ts";
import { UdpNetwork } from "../../../runtime/lab/cluster/udp-network.ts";
import { releasedProgram } from "../../releases/sources.ts";
import { skipFor } from "../../support/needs.ts";
import { kvSchema, plannedCluster, startedCluster } from "../../support/node-process.ts";
import { patina } from "../../support/patina-process.ts";

/** `wide` uses up a claim in about a thousand rows. */
const withoutSmall = `CREATE TABLE item (id SERIAL PRIMARY KEY, v TEXT);
CREATE TABLE wide (id SERIAL PRIMARY KEY, v TEXT);
CREATE VIEW wide_id_seq /* patina: sequence */ AS SELECT 1000 AS increment;`;
const schema = `${withoutSmall} CREATE TABLE small (id SMALLSERIAL PRIMARY KEY, v TEXT);`;
const settings = { "gossip.profile": "fast" };

class Writes {
  readonly #cluster: LocalCluster;
  readonly #counts = new Map<string, number>();

  constructor(cluster: LocalCluster) {
    this.#cluster = cluster;
  }

  /** @returns "ok", or the answer */
  async attempt(i: number, table: string, rows: number): Promise<string> {
    const sql = `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${rows})
      INSERT INTO ${table} (v) SELECT i FROM n`;
    const answer = await this.#cluster.node(i).transact([sql]);
    if (typeof answer.version !== "number") return JSON.stringify(answer);
    this.#counts.set(table, (this.#counts.get(table) ?? 0) + rows);
    return "ok";
  }

  async insert(i: number, table = "item", rows = 10): Promise<void> {
    await expect.poll(() => this.attempt(i, table, rows)).toBe("ok");
  }

  /** Rows with the same key would have merged. */
  async expectAllKept(): Promise<void> {
    await this.#cluster.agree();
    for (const [table, count] of this.#counts)
      for (const node of this.#cluster.nodes)
        expect(await node.rows(`SELECT count(*) FROM ${table}`)).toEqual([[count]]);
  }
}

async function reservesFill(cluster: LocalCluster): Promise<void> {
  // A reserve may fill before its node has caught up. If a restored node is cut off then, it refuses writes.
  await cluster.meet();
  for (const node of cluster.nodes)
    await expect.poll(async () => (await node.status()).counters["sequence_reserve_low"]).toBe(0);
}

test("SQ06: a single node counts from 1 without gaps, also across claims and a restart", async () => {
  const cluster = await startedCluster({ nodes: 1, schema });
  const writes = new Writes(cluster);
  await writes.insert(0, "wide", 3000);
  await writes.insert(0);
  await cluster.stop(0);
  const node = await cluster.start(0);
  await writes.insert(0);
  expect(await node.rows("SELECT min(id), max(id) FROM item")).toEqual([[1, 20]]);
  expect(await node.rows("SELECT max(id) FROM wide")).toEqual([[2_999_001]]);
});

test("SQ06: a restored single node has small numbers left, and doctor names the sequence that has none", async () => {
  const cluster = await startedCluster({ nodes: 1, schema });
  const run = (...args: string[]) => patina([...args, "-c", cluster.plan(0).configFile]);
  const writes = new Writes(cluster);
  for (const table of ["item", "small"]) await writes.insert(0, table);
  const backup = join(cluster.dir, "backup.db");
  await run("backup", backup);
  await cluster.stop(0);
  removeDatabase(cluster.plan(0).dbPath);
  await run("restore", backup);
  const node = await cluster.start(0);
  await writes.insert(0, "small", 1);
  expect(await node.rows("SELECT max(id) FROM small")).toEqual([[257]]);
  const doctor = async () => (await run("doctor")).stdout;
  await expect.poll(doctor).toMatch(/ok +sequences.*: 32510, for small_id_seq/);
  await node.commit(["SELECT setval('item_id_seq', 2147483647)"]);
  await expect.poll(doctor).toMatch(/problem +sequences.*: 0, for item_id_seq/);
});

test("an export covers the numbers that another node gave, and leaves a SMALLSERIAL its range", async () => {
  const [cluster, target] = [
    await startedCluster({ nodes: 2, schema }),
    await startedCluster({ nodes: 1, schema }),
  ];
  const writes = new Writes(cluster);
  for (const i of [0, 1]) for (const table of ["item", "small"]) await writes.insert(i, table);
  await cluster.agree();
  const given = Number((await cluster.node(0).rows("SELECT max(id) FROM item"))[0]?.[0]);
  await cluster.node(0).commit(["DELETE FROM item"]);
  await cluster.agree();
  for (const i of [0, 1]) {
    const file = join(cluster.dir, `${i}.db`);
    await patina(["export", file, "-c", cluster.plan(i).configFile]);
    await target
      .node(0)
      .transact(["DELETE FROM item", "DELETE FROM small", "SELECT restartval('item_id_seq')"]);
    expect(await patina(["import", file, "-c", target.plan(0).configFile])).toMatchObject({
      status: 0,
    });
    for (const table of ["item", "small"]) await new Writes(target).insert(0, table, 1);
    expect(await target.node(0).rows(`SELECT id > ${given} AND id < 3e6 FROM item`)).toEqual([[1]]);
  }
});

test("SQ01, SQ07: two nodes that are cut off give distinct keys, also after a crash, until they run out", async () => {
  const network = await UdpNetwork.open(2, "sequences");
  const cluster = await startedCluster({ nodes: 2, schema, network, settings });
  const writes = new Writes(cluster);
  await reservesFill(cluster);
  network.cut([[0], [1]]);
  for (const i of [0, 1]) for (const table of ["item", "small"]) await writes.insert(i, table);
  await cluster.stop(1, "SIGKILL");
  await cluster.start(1);
  await writes.insert(1);
  const refusal = await writes.attempt(1, "wide", 5000);
  expect(refusal).toContain(`is waiting for ${cluster.plan(0).dialled}`);
  const doctor = await patina(["doctor", "-c", cluster.plan(1).configFile]);
  expect(doctor.stdout).toMatch(/sequences.*members that are away: 1/);
  network.heal();
  await cluster.meet();
  await Promise.all([0, 1].map((i) => writes.insert(i, "wide", 5000)));
  await cluster.node(0).commit(["SELECT setval('small_id_seq', 32766)"]);
  await cluster.agree();
  const last = await Promise.all([0, 1].map((i) => writes.attempt(i, "small", 1)));
  expect(last.sort()).toEqual(["ok", expect.stringContaining("no other node can spare one")]);
  await writes.expectAllKept();
});

test("SQ01, SQ03, SQ04: a restored backup, a copied file and a newcomer beside a dead host get keys of their own", async () => {
  const network = await UdpNetwork.open(4, "sequences");
  // Two restores may leave too few small numbers to fill every reserve.
  const cluster = await plannedCluster({ nodes: 4, schema: withoutSmall, network, settings });
  const writes = new Writes(cluster);
  const run = async (i: number, ...args: string[]): Promise<void> => {
    const finished = await patina([...args, "-c", cluster.plan(i).configFile]);
    expect(finished).toMatchObject({ status: 0 });
  };
  const allWriteApart = async (...nodes: number[]): Promise<void> => {
    await reservesFill(cluster);
    network.cut(nodes.map((i) => [i]));
    for (const i of nodes) await writes.insert(i);
    network.heal();
    await writes.expectAllKept();
  };
  await Promise.all([0, 1, 2].map((i) => cluster.start(i)));
  await allWriteApart(0, 1, 2);
  const backup = join(cluster.dir, "backup.db");
  await run(1, "backup", backup);
  await allWriteApart(0, 1, 2);

  await cluster.stopAll("SIGTERM");
  for (const i of [1, 2]) removeDatabase(cluster.plan(i).dbPath);
  await run(1, "restore", backup);
  copyFileSync(cluster.plan(0).dbPath, cluster.plan(2).dbPath);
  network.cut([[0], [1], [2]]);
  await Promise.all([0, 1, 2].map((i) => cluster.start(i)));
  for (const refusal of await Promise.all([1, 2].map((i) => writes.attempt(i, "item", 1))))
    expect(refusal).toContain("has not joined");
  network.heal();
  await allWriteApart(0, 1, 2);

  await cluster.stop(0, "SIGKILL");
  await cluster.start(3);
  for (const i of [1, 2, 3]) await writes.insert(i);
  const dead = cluster.plan(0).dialled;
  await expect.poll(() => writes.attempt(3, "wide", 5000)).toContain(`is waiting for ${dead}`);
  // It is refused while the member is only suspect.
  const forget = () => cluster.node(3).post("/v1/members/forget", { name: dead });
  await expect.poll(async () => (await forget()).status).toBe(200);
  await writes.insert(3, "wide", 5000);
  await writes.expectAllKept();
}, 400_000);

test("SQ07: a transaction over PostgreSQL's protocol waits for numbers, or is told why there are none", async () => {
  const [port] = await freePorts(1);
  const cluster = await plannedCluster({ nodes: 2, schema });
  await Promise.all([
    cluster.start(0, ["--set", `api.pg.addr=127.0.0.1:${port}`]),
    cluster.start(1),
  ]);
  await reservesFill(cluster);
  const client = new pg.Client({ host: "127.0.0.1", port, user: "patina" });
  await client.connect();
  const insert = (table: string) =>
    client.query(`INSERT INTO ${table} (v) VALUES ('') RETURNING id`);
  await client.query("BEGIN");
  await insert("small");
  await client.query("SELECT setval('item_id_seq', 500000000)");
  const { rows } = await insert("item");
  await client.query("COMMIT");
  expect(rows[0].id).toBeGreaterThan(500_000_000);
  expect((await client.query("SELECT id FROM item")).rows).toEqual(rows);
  await cluster.stop(1, "SIGKILL");
  await client.query("SELECT setval('item_id_seq', 900000000)");
  await expect(insert("item")).rejects.toMatchObject({ code: "53000" });
  await client.end();
});

const released = await releasedProgram("3bc6da54");

test(
  "SQ02: a node of 0.3.0 does not block claims",
  skipFor(released === null ? "needs git, tar and the commit of 0.3.0" : null),
  async () => {
    const cluster = await plannedCluster({ schema: kvSchema });
    const program = released as string;
    await Promise.all([cluster.start(0, [], { program }), cluster.start(1), cluster.start(2)]);
    await cluster.meet();
    const file = join(cluster.dir, "next.sql");
    writeFileSync(file, kvSchema + schema);
    const applied = await patina(["schema", "apply", file, "-c", cluster.plan(1).configFile]);
    expect(applied).toMatchObject({ status: 0 });
    const writes = new Writes(cluster);
    await Promise.all([1, 2].map((i) => writes.insert(i, "wide", 2000)));
    await writes.expectAllKept();
  },
);
