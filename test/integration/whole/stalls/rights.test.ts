/** Only progress keeps a right: the migration lock, a vote on numbers, a place in a wait. */
import { expect, test } from "vitest";
import type { WholeHost } from "../../../../runtime/lab/whole/hosts/host.ts";
import { onWholeNodes, partition, runningCluster, sleep } from "../../../support/whole-cluster.ts";
import { poll } from "../../../support/whole/poll.ts";
import { command, commit } from "../../../support/whole/steps.ts";
import { listNothing, lists } from "../problems/listed.ts";
import { schema, sicknesses } from "./sickness.ts";

const two = { schema, hosts: 2 };
const addColumn = "ALTER TABLE items ADD COLUMN note text";
const convert = "ALTER TABLE items ALTER price TYPE bigint USING price * 100";
const insert = (host: WholeHost, id: number, query = "") =>
  host.write([`INSERT INTO items (id, price) VALUES (${id}, ${id})`], query);

async function secondsOf(work: Promise<unknown>): Promise<number> {
  const { nowMs } = runningCluster();
  await work;
  return (runningCluster().nowMs - nowMs) / 1000;
}

test.each(Object.entries(sicknesses))(
  "TU05, SQ13: the others migrate and claim numbers without a member that has %s",
  (_, sicken) =>
    onWholeNodes({ schema }, async ([a, b, c]) => {
      // The first address leads the claims.
      const cure = sicken(a);
      const sessions = [b.session(), c.session()] as const;
      const create = "CREATE TABLE orders (id bigserial PRIMARY KEY, n int)";
      expect(await secondsOf(sessions[0].query(create))).toBeLessThan(11);
      expect(await secondsOf(sessions[1].query(addColumn))).toBeLessThan(1);
      const order = "INSERT INTO orders (n) VALUES (1)";
      for (const session of sessions) await session.query(order);
      // Numbers beyond the first claim need a second, which the witnesses win alone.
      await sessions[0].query("ALTER SEQUENCE orders_id_seq RESTART WITH 50000000");
      for (const session of sessions) await session.query(order);
      expect((await sessions[0].ask(convert)).message).toContain("absent: a (stalled)");
      cure();
      await poll(async () => (await a.session().ask(order)).code).toBe(null);
      for (const host of [a, b, c])
        await poll(() => host.rows("SELECT count(*) FROM orders")).toEqual([[5]]);
    }),
);

test("ST01: a hung writer is replaced, and the write that waited for it runs", () =>
  onWholeNodes(two, async ([a, b]) => {
    const writer = b.child("writer")!;
    writer.kill("SIGSTOP");
    const late = secondsOf(insert(b, 2).then((answer) => answer.required()));
    await lists(b, "store_stalled");
    expect(await late).toBeLessThan(13);
    expect(writer.status).not.toBeNull();
    await listNothing(a, b);
  }));

test.each(["a full disk", "a locked file"] as const)(
  "ST01: a node that has %s outlives its writer process",
  (sickness) =>
    onWholeNodes(two, async ([a, b]) => {
      const cure = sicknesses[sickness](b);
      b.child("writer")!.kill("SIGKILL");
      await insert(a, 1);
      await sleep(90_000);
      expect(await b.rows("SELECT count(*) FROM other")).toEqual([[0]]);
      await lists(a, "member_stalled");
      cure();
      await poll(() => b.rows("SELECT id FROM items")).toEqual([[1]]);
      await listNothing(a, b);
      expect(b.log).not.toContain("the node is exiting");
    }),
);

test("TU05, TU06: a write that a stalled member makes before it has the migration is converted", () =>
  onWholeNodes(two, async ([a, b]) => {
    await insert(a, 1, "?wait=all");
    const heal = partition([a], [b]);
    (await insert(b, 2)).required();
    const writer = b.child("writer")!;
    writer.kill("SIGSTOP");
    heal();
    await a.session().query(`SET patina.allow_absent = on; ${convert}`);
    writer.kill("SIGCONT");
    for (const host of [a, b])
      await poll(() => host.rows("SELECT price FROM items ORDER BY id")).toEqual([[100], [200]]);
  }));

test("ST01: a long write makes no node unready or exit, and a full disk only while it is full", () =>
  onWholeNodes({ schema, hosts: 1, settings: { "watchdog.restart": true } }, async ([a]) => {
    const { pid } = a.child("writer")!;
    const end = sicknesses["an endless write"](a);
    await sleep(60_000);
    expect([await a.isReady(), a.child("writer")?.pid]).toEqual([true, pid]);
    end();
    await listNothing(a);
    const cure = sicknesses["a full disk"](a);
    expect((await insert(a, 1)).status).toBe(507);
    await sleep(150_000);
    expect(await a.isReady()).toBe(false);
    cure();
    await sleep(2000);
    expect(await a.isReady()).toBe(true);
  }));

test("TU08: a session that idles loses its migration lock, and goes on if nothing has changed for it", () =>
  onWholeNodes(two, async ([a, b]) => {
    const session = a.session();
    await session.query(`BEGIN; ${addColumn}`);
    expect(await secondsOf(insert(b, 1))).toBeCloseTo(30, 0);
    await session.query("UPDATE items SET note = 'seen'; COMMIT");
    expect(await b.rows("SELECT note FROM items")).toEqual([["seen"]]);
  }));

test("TU08: a tool that computes between its statements keeps the migration lock, for as long as it has said", () =>
  onWholeNodes(two, async ([a, b]) => {
    const session = a.session();
    await session.query(`BEGIN; ${addColumn}`);
    const waited = secondsOf(insert(b, 1));
    for (const sql of ["SELECT * FROM items", "SET patina.idle_in_migration_timeout = '2min'"]) {
      await sleep(25_000);
      await session.query(sql);
    }
    await sleep(60_000);
    await session.query("COMMIT");
    expect(await waited).toBeGreaterThan(110);
  }));

test.each([
  ["a write has changed what it read", 1, "INSERT INTO items VALUES (1, 1)"],
  ["another node has migrated", 1, "CREATE INDEX late ON other (id)"],
  ["another session of its node has migrated", 0, "CREATE INDEX late ON other (id)"],
])("TU08: a session that has lost its migration lock fails, and says why, if %s", (_, n, sql) =>
  onWholeNodes(two, async (hosts) => {
    const session = hosts[0].session();
    await session.query("SET patina.idle_in_migration_timeout = '2s'");
    await session.query(`BEGIN; ${addColumn}; SELECT * FROM items`);
    await hosts[n]!.session().query(sql);
    const { code, message } = await session.ask("COMMIT");
    expect(`${code} ${message}`).toMatch(/^40001 .*patina.idle_in_migration_timeout/);
    await session.query(addColumn);
  }),
);

test("TU08: a node that stalls gives up the migration lock, and its queued commit takes it again", () =>
  onWholeNodes(two, async ([a, b]) => {
    const session = a.session();
    await session.query(`BEGIN; ${addColumn}`);
    const cure = sicknesses["an endless write"](a);
    await sleep(2000);
    const committed = session.query("COMMIT");
    expect(await secondsOf(insert(b, 1))).toBeLessThan(6);
    cure();
    await committed;
    expect(await b.rows("SELECT id, note FROM items")).toEqual([[1, null]]);
  }));

test("TU09: every node names the session that blocks it, and any can end it", () =>
  onWholeNodes(two, async ([a, b]) => {
    for (const asked of [b, a]) {
      const session = a.session("deploy");
      const id = (await session.query("SELECT pg_backend_pid()")).join();
      await session.query(`BEGIN; ${addColumn}`);
      for (const host of [a, b])
        await lists(host, "migration_blocking", `session ${id} (user deploy) on node a`);
      expect((await asked.run("schema", "terminate", "1")).stderr).toContain("no such session");
      await command(asked, "schema", "terminate", id);
      expect((await session.ask("COMMIT")).code).not.toBeNull();
      await listNothing(a, b);
    }
    expect(await secondsOf(insert(b, 1))).toBeLessThan(1);
  }));

test("WT11, CT21: a member that cannot store delays no wait, and is named for the purge that it blocks", () =>
  onWholeNodes({ schema }, async ([a, b, c]) => {
    const cure = sicknesses["a full disk"](c);
    for (const [id, peers] of ["all", "decided"].entries()) {
      const answer = insert(b, id, `?wait=${peers}&wait_timeout=60`);
      expect(await secondsOf(answer)).toBeLessThan(1);
      expect(await answer).toMatchObject({
        status: 202,
        json: { peers: { wanted: 2, applied: 1 } },
      });
    }
    await commit(a, [
      "WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < 3000) INSERT INTO other SELECT i FROM s",
    ]);
    await commit(a, ["DELETE FROM other"]);
    await lists(a, "purge_blocked", `c (${c.address}) is stalled`);
    cure();
    await listNothing(a, b, c);
  }));
