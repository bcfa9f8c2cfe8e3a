/** A migration commits only if what its session read was current, and a majority of the members knows of it. */
import { expect, test } from "vitest";
import type { PgSession } from "../../../../runtime/lab/whole/clients/postgres.ts";
import { delay, simulated, sleep } from "../../../support/whole-cluster.ts";
import {
  type PlannedCluster,
  plannedCluster,
  startedCluster,
} from "../../../support/whole/planned-cluster.ts";
import { poll } from "../../../support/whole/poll.ts";

const setup = `CREATE TABLE schema_migrations (name text PRIMARY KEY); CREATE TABLE steps (name text PRIMARY KEY);
  CREATE TABLE roles (id text PRIMARY KEY); CREATE TABLE items (id int PRIMARY KEY, price int); INSERT INTO items VALUES (1, 1), (2, 2)`;
const record = (name: string, history = "schema_migrations") =>
  `INSERT INTO ${history} VALUES ('${name}')`;
const seed = (id: string) => `INSERT INTO roles VALUES ('${id}'); ${record(id)}`;

function withNodes(
  nodes: number,
  script: (cluster: PlannedCluster, ...sessions: PgSession[]) => Promise<void>,
) {
  return simulated(async () => {
    const cluster = await startedCluster({ nodes, schema: "" });
    await cluster.host(0).session().query(setup);
    await cluster.agree();
    await script(cluster, ...cluster.plans.map((_, i) => cluster.host(i).session()));
  });
}

/** "ok", or the error. A failed block is rolled back. */
async function outcomeOf(session: PgSession, ...queries: string[]): Promise<string> {
  for (const sql of queries) {
    const { code, message } = await session.ask(sql);
    if (code === null) continue;
    await session.ask("ROLLBACK");
    return `${code} ${message}`;
  }
  return "ok";
}

const rows = async (session: PgSession, sql: string) => (await session.query(sql)).join(" ");

test("TU12: a session migrates only by reads that are current", () =>
  withNodes(2, async (cluster, a, b) => {
    const addColumn = (name: string) => `ALTER TABLE items ADD ${name} text`;
    // No row of this table changes, so the read stays current.
    await b.query("SELECT * FROM roles");
    await a.query(addColumn("one"));
    expect(await outcomeOf(b, addColumn("two"))).toBe("ok");

    // The record comes after the migration, and a different query does not replace the first.
    await b.query("SELECT name FROM steps");
    await outcomeOf(a, addColumn("three"), record("3", "steps"));
    await cluster.agree();
    await b.query("SELECT count(*) FROM steps");
    expect(await outcomeOf(b, addColumn("four"))).toMatch(/^40001/);

    // Repeating only the transaction does not help. Repeating the read does.
    const convert = `ALTER TABLE items ALTER price TYPE bigint USING price * 100; ${record("5", "steps")}`;
    await b.query("SELECT name FROM steps");
    await a.query(convert);
    for (let i = 0; i < 3; i++) expect(await outcomeOf(b, convert)).toMatch(/^40001/);
    await b.query("SELECT name FROM steps");
    expect(await outcomeOf(b, `${addColumn("six")}; ${record("6", "steps")}`)).toBe("ok");
    expect(await rows(a, "SELECT price FROM items ORDER BY id")).toBe("100 200");

    // The migration has arrived before the read, and only its record after it.
    await a.query(addColumn("seven"));
    await b.query("SELECT name FROM schema_migrations");
    await a.query(record("7"));
    expect(await outcomeOf(b, addColumn("eight"))).toMatch(/^40001.* read schema_migrations/);

    // The history did not exist yet.
    const late = cluster.host(1).session();
    expect(await outcomeOf(late, "SELECT * FROM log")).toMatch(/^42P01/);
    await a.query("CREATE TABLE log (name text PRIMARY KEY); INSERT INTO log VALUES ('9')");
    expect(await outcomeOf(late, addColumn("nine"))).toMatch(/^40001/);
  }));

test("TU13: sessions that declare themselves run a migration once without failing, whatever their history and transactions", () =>
  withNodes(3, async (cluster, a) => {
    const tool = async (i: number): Promise<string> => {
      const session = cluster.host(i).session("migrate");
      const history = await rows(session, "SELECT name FROM steps");
      await sleep(500);
      const steps = ["UPDATE items SET price = price * 100", record("cents", "steps")];
      return outcomeOf(session, ...(history === "" ? steps : [])).finally(() => session.close());
    };
    expect(await Promise.all([0, 1, 2].map(tool))).toEqual(["ok", "ok", "ok"]);
    expect(await rows(a, "SELECT price FROM items ORDER BY id")).toBe("100 200");

    // One connection keeps a block open for the history, while another migrates.
    const [one, two] = [cluster.host(0).session("migrate"), cluster.host(0).session("migrate")];
    await one.query("BEGIN; SELECT name FROM steps");
    expect(await outcomeOf(two, "SET lock_timeout = '2s'", "ALTER TABLE items ADD note text")).toBe(
      "ok",
    );
    expect(await outcomeOf(one, record("note", "steps"), "COMMIT")).toBe("ok");

    // What a block has read stays as it is, and connections that stay in a pool give the migration lock back.
    const other = cluster.host(1).session();
    await one.query("BEGIN; SELECT * FROM items");
    expect(await outcomeOf(other, "SET LOCAL lock_timeout = 100; DELETE FROM items")).toMatch(
      /^55P03/,
    );
    await one.query("COMMIT");
    for (let i = 0; i < 11; i++) await sleep(1000).then(() => one.query("SELECT 1"));
    expect(await outcomeOf(other, "SET lock_timeout = '1s'", "ALTER TABLE items DROP note")).toBe(
      "ok",
    );
  }));

test("TU12, TU13: a tool that reads its history through one connection and migrates through the next repeats nothing", () =>
  withNodes(3, async (cluster, a) => {
    const tool = async (i: number, name: string, pauseMs: number): Promise<string> => {
      const reader = cluster.host(i).session("migrate");
      const history = await rows(reader, "SELECT name FROM steps");
      reader.close();
      if (history.includes(name)) return "found";
      await sleep(pauseMs);
      const writer = cluster.host(i).session("migrate");
      const steps = ["SELECT 1", "UPDATE items SET price = price * 10", record(name, "steps")];
      const outcome = await outcomeOf(writer, ...steps);
      writer.close();
      return outcome.slice(0, 5);
    };
    const onAll = async (name: string, pauseMs: number) =>
      (await Promise.all([0, 1, 2].map((i) => tool(i, name, pauseMs)))).toSorted();
    expect(await onAll("quick", 50)).toEqual(["found", "found", "ok"]);
    expect(await onAll("slow", 1800)).toEqual(["40001", "40001", "ok"]);
    expect(await rows(a, "SELECT price FROM items ORDER BY id")).toBe("100 200");
  }));

test("TU13: a tool that finds nothing to do leaves no record, although it writes its lock table", () =>
  withNodes(2, async (cluster, a, b) => {
    await a.query(
      "CREATE TABLE knex_migrations_lock (id int PRIMARY KEY, is_locked int); INSERT INTO knex_migrations_lock VALUES (1, 0)",
    );
    // Any migration makes the read of a view outdated.
    await a.query("CREATE VIEW names AS SELECT name FROM steps");
    await b.query("SELECT * FROM names");
    const tool = cluster.host(0).session("migrate");
    for (const value of [1, 0])
      await tool.query(`UPDATE knex_migrations_lock SET is_locked = ${value}`);
    await tool.query("BEGIN; SELECT * FROM steps; COMMIT");
    expect(await outcomeOf(b, "ALTER TABLE items ADD one text")).toBe("ok");
    await cluster.host(0).session("migrate").query("DELETE FROM roles");
    expect(await outcomeOf(b, "ALTER TABLE items ADD two text")).toMatch(/^40001/);
  }));

test("TU13: a transaction that turns out to be a migration covers the rows that were written since it began", () =>
  withNodes(2, async (_, a, b) => {
    await a.query(
      "BEGIN; UPDATE items SET price = 0 WHERE price IS NULL; UPDATE items SET price = price + 10",
    );
    await b.query("INSERT INTO items VALUES (3, NULL)");
    expect(await outcomeOf(a, "ALTER TABLE items ALTER price SET NOT NULL", "COMMIT")).toBe("ok");
    expect(await rows(b, "SELECT price FROM items ORDER BY id")).toBe("11 12 10");

    // The client relies on having found its row.
    await a.query("BEGIN; UPDATE items SET price = 20 WHERE price = 10");
    await b.query("DELETE FROM items WHERE id = 3");
    expect(await outcomeOf(a, record("gone"), "COMMIT")).toMatch(/^40001/);

    await a.query("ROLLBACK");
    await a.query("BEGIN ISOLATION LEVEL REPEATABLE READ; UPDATE items SET price = price + 1");
    await b.query("INSERT INTO items VALUES (4, 0)");
    expect(await outcomeOf(a, record("counted"), "COMMIT")).toMatch(/^40001/);
  }));

test("TU13: under an advisory lock the migration lock outlasts a pause after a mark, but not a life of ordinary writes", () =>
  withNodes(3, async (cluster, a, b) => {
    await cluster.stop(2);
    await a.query(`SELECT pg_advisory_lock(1); ${record("begun")}`);
    await sleep(15_000);
    const backfill = "UPDATE items SET price = price + 1";
    expect(await outcomeOf(a, backfill)).toMatch(/^55000.*n2 \(stopped\).*allow_absent = minority/);
    for (let i = 0; i < 12; i++)
      await sleep(1000).then(() => a.query(`INSERT INTO roles VALUES ('${i}')`));
    expect(await outcomeOf(a, backfill)).toBe("ok");
    expect(await outcomeOf(b, "SET lock_timeout = '1s'", "ALTER TABLE items ADD note text")).toBe(
      "ok",
    );
  }));

test("TU10: a minority changes the schema and records that, but writes no other rows", () =>
  withNodes(3, async (cluster, a, _, c) => {
    await c.query("BEGIN");
    await c.query(seed("cut"));
    cluster.cut([[0, 1], [2]]);
    // Its grants are still fresh.
    const refusal = /^55000.* roles .*majority.*n0 \(.*n1 \(/;
    expect(await outcomeOf(c, "COMMIT")).toMatch(refusal);
    expect(await outcomeOf(c, `ALTER TABLE items ADD one text; ${record("1")}`)).toBe("ok");
    expect(
      await outcomeOf(c, "CREATE TABLE kinds (id int PRIMARY KEY); INSERT INTO kinds VALUES (1)"),
    ).toMatch(/^55000/);
    const fill = (value: string) => `ALTER TABLE items ADD n int; UPDATE items SET n = ${value}`;
    expect(await outcomeOf(c, fill("id + 1"))).toMatch(/^55000 cannot write the rows of items/);
    expect(await outcomeOf(c, fill("price"))).toMatch(/^55000 cannot convert/);
    expect(await outcomeOf(c, "SET patina.allow_absent = minority", seed("c"))).toMatch(refusal);

    const tool = cluster.host(2).session("migrate");
    await tool.query("SELECT * FROM steps; SELECT * FROM roles");
    expect(await outcomeOf(tool, `ALTER TABLE items ADD two text; ${record("2", "steps")}`)).toBe(
      "ok",
    );
    expect(await outcomeOf(tool, "ALTER TABLE items ADD three text", record("3", "steps"))).toBe(
      "ok",
    );
    expect(await outcomeOf(tool, "INSERT INTO roles VALUES ('tool')")).toMatch(refusal);
    expect(await outcomeOf(tool, "TRUNCATE roles")).toMatch(refusal);
    expect(await outcomeOf(tool, "SET patina.allow_absent = on", seed("allowed"))).toBe("ok");

    expect(await outcomeOf(a, seed("majority"))).toBe("ok");
    cluster.heal();
    await poll(() => rows(a, "SELECT id FROM roles ORDER BY 1")).toBe("allowed majority");
  }));

test("TU10: one of two nodes migrates while the other is stopped, and the two never take turns at that", () =>
  withNodes(2, async (cluster, a) => {
    await cluster.stop(1);
    expect(await outcomeOf(a, seed("one"))).toBe("ok");
    await cluster.stop(0);
    await cluster.start(1);
    expect(await outcomeOf(cluster.host(1).session(), seed("two"))).toMatch(/^55000/);

    // Each hears the other announce its stop.
    await cluster.start(0);
    await cluster.meet();
    await cluster.agree();
    await sleep(20_000);
    await cluster.stopAll("SIGTERM");
    const outcomes = [];
    for (const i of [0, 1]) {
      await cluster.start(i);
      outcomes.push(await outcomeOf(cluster.host(i).session(), seed(`alone ${i}`)));
      await cluster.stop(i);
    }
    expect(outcomes.map((one) => one.slice(0, 5))).toEqual(["55000", "55000"]);
  }));

test("TU14, TU15: hosts that have been gone for a minute count for no majority, also after a restart of all", () =>
  withNodes(5, async (cluster) => {
    await sleep(3000);
    for (const i of [3, 4]) await cluster.stop(i);
    await sleep(70_000);
    await cluster.stopAll("SIGKILL");
    cluster.cut([
      [0, 1],
      [2, 3, 4],
    ]);
    await cluster.startAll();
    expect(await outcomeOf(cluster.host(4).session(), seed("former"))).toMatch(/^55000.*majority/);
    expect(await outcomeOf(cluster.host(0).session(), seed("electors"))).toBe("ok");
  }));

test.each(["SIGTERM", "SIGKILL"] as const)(
  "MR04, TU10: a host that joins a lone node counts the members that only this node remembers (%s)",
  (signal) =>
    simulated(async () => {
      const cluster = await plannedCluster({ nodes: 4, schema: "" });
      await Promise.all([0, 1, 2].map((i) => cluster.start(i)));
      await cluster.meet();
      await cluster.host(0).session().query(setup);
      await cluster.agree();
      await sleep(3000);
      for (const i of [2, 0, 1]) await cluster.stop(i, signal);
      await cluster.start(0);
      await poll(async () => (await cluster.node(0).status()).ready).toBe(true);
      await cluster.start(3);
      const tool = cluster.host(3).session("migrate");
      const outcome = await outcomeOf(tool, "SELECT name FROM schema_migrations", seed("again"));
      expect(outcome).toMatch(/^55000.*majority.* n[12] \(.* n[12] \(/);
    }),
);

test("TU11: the others do not repeat a migration whose node is cut off as it commits", () =>
  withNodes(3, async (cluster, a, b) => {
    const [from, ...others] = [0, 1, 2].map((i) => cluster.host(i));
    await a.query(`BEGIN; ${seed("first")}`);
    // The announcement gets through, and the answers to it are the last packets that do.
    const lifts = others.map((other) => delay(other, from!, () => 400));
    const committed = outcomeOf(a, "COMMIT");
    await sleep(200);
    cluster.cut([[0], [1, 2]]);
    for (const lift of lifts) lift();
    expect(await committed).toBe("ok");
    expect(await rows(b, "SELECT name FROM schema_migrations")).toBe("");
    expect(await outcomeOf(b, seed("second"))).toMatch(/^55000.*were committing one: n0 /);
    expect(await outcomeOf(b, "ALTER TABLE items ADD note text")).toBe("ok");

    // Once it has told the outcome, it may be absent like any other.
    await cluster.stop(0, "SIGKILL");
    cluster.heal();
    await cluster.start(0);
    await cluster.meet();
    await cluster.agree();
    await sleep(5000);
    await cluster.stop(0, "SIGKILL");
    expect(await rows(b, "SELECT name FROM schema_migrations")).toBe("first");
    expect(await outcomeOf(b, seed("third"))).toBe("ok");
  }));

test("TU12, TU13: a tool that has read a known history under its lock repeats no step, even outside a transaction", () =>
  withNodes(2, async (_, a, b) => {
    // As if each had taken the same lock on its side of a partition.
    for (const [key, tool] of [a, b].entries())
      await tool.query(`SELECT pg_advisory_lock(${key}); SELECT name FROM schema_migrations`);
    const steps = [
      "UPDATE items SET price = price * 100",
      record("cents"),
      "SELECT pg_advisory_unlock_all()",
    ];
    expect(await outcomeOf(a, ...steps)).toBe("ok");
    expect(await outcomeOf(b, ...steps)).toMatch(/^40001/);
    expect(await rows(b, "SELECT price FROM items ORDER BY id")).toBe("100 200");
  }));
