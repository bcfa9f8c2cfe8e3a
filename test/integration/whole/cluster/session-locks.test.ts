/** The locks of PostgreSQL sessions on different nodes. */
import { afterAll, beforeAll, expect, test } from "vitest";
import type { PgSession } from "../../../../runtime/lab/whole/clients/postgres.ts";
import { delay, openSimulation, sleep } from "../../../support/whole-cluster.ts";
import { type PlannedCluster, startedCluster } from "../../../support/whole/planned-cluster.ts";
import { poll } from "../../../support/whole/poll.ts";
import { sicknesses } from "../stalls/sickness.ts";

const { run, close } = openSimulation();
afterAll(close);
let cluster: PlannedCluster;

beforeAll(() =>
  run(async () => {
    cluster = await startedCluster({ nodes: 3, schema: "" });
    await cluster
      .host(0)
      .session()
      .query(
        "CREATE TABLE counts (id int PRIMARY KEY, n int); INSERT INTO counts VALUES (1, 0), (2, 0)",
      );
    await cluster.agree();
  }),
);

/** The rows, or the SQLSTATE. */
const ask = (session: PgSession, sql: string) =>
  session.ask(sql).then(({ code, rows }) => code ?? rows.join(" "));

/** Runs a script with a new session on each node. */
const onAll = (script: (a: PgSession, b: PgSession, c: PgSession) => Promise<void>) =>
  run(async () => {
    await cluster.host(0).session().query("UPDATE counts SET n = 0");
    await cluster.agree();
    const sessions = [0, 1, 2].map((i) => cluster.host(i).session());
    await script(...(sessions as [PgSession, PgSession, PgSession]));
    for (const session of sessions) session.close();
  });

/** Each session adds 1 ten times, to what it has read. */
async function countUnder(sessions: PgSession[], read: string, end: string): Promise<string> {
  const count = async (session: PgSession): Promise<void> => {
    for (let i = 0; i < 10; i++) {
      const n = Number((await session.query(read)).at(-1));
      await session.query(`UPDATE counts SET n = ${n + 1} WHERE id = 1`);
      await session.query(end);
    }
  };
  await Promise.all(sessions.map(count));
  await cluster.agree();
  return await ask(sessions[0]!, "SELECT n FROM counts WHERE id = 1");
}

test.each([
  ["SELECT pg_advisory_lock(1)", "SELECT pg_advisory_unlock(1)"],
  ["BEGIN; SELECT pg_advisory_xact_lock(1, 2)", "COMMIT"],
])("LK01, LK03: no update is lost under %s", (lock, end) =>
  onAll(async (...sessions) => {
    const read = `${lock}; SELECT n FROM counts WHERE id = 1`;
    expect(await countUnder(sessions, read, end)).toBe("30");
  }),
);

test.each([
  "BEGIN; SELECT n FROM counts WHERE id = 1 FOR UPDATE",
  "BEGIN; LOCK TABLE counts; SELECT n FROM counts WHERE id = 1",
])("LK07: no update is lost under %s", (read) =>
  onAll(async (...sessions) => {
    const all = [...sessions, cluster.host(0).session()];
    expect(await countUnder(all, read, "COMMIT")).toBe("40");
  }),
);

const nextJob = (limit: number) =>
  `SELECT id FROM jobs WHERE NOT done ORDER BY id LIMIT ${limit} FOR UPDATE SKIP LOCKED`;

test("LK07: workers on all nodes take each job once, in a block or in one statement, and none fails", () =>
  onAll(async (a, ...others) => {
    await a.query(`CREATE TABLE jobs (id int PRIMARY KEY, done bool NOT NULL DEFAULT false);
      INSERT INTO jobs (id) SELECT generate_series(1, 60)`);
    const taken: number[] = [];
    const inBlock = async (session: PgSession) => {
      const rows = await session.query(`BEGIN; ${nextJob(1)}`);
      await sleep(20);
      await session.query(`UPDATE jobs SET done = true WHERE id = ${rows[0]?.[0] ?? 0}; COMMIT`);
      return rows;
    };
    const atOnce = (session: PgSession) =>
      session.query(`UPDATE jobs SET done = true WHERE id IN (${nextJob(2)}) RETURNING id`);
    const work = async (session: PgSession, i: number): Promise<void> => {
      for (;;) {
        const rows = await (i % 2 === 0 ? inBlock : atOnce)(session);
        if (rows.length === 0) return;
        taken.push(...rows.map(Number));
      }
    };
    await Promise.all([a, ...others, ...[0, 1, 2].map((i) => cluster.host(i).session())].map(work));
    expect(taken.toSorted((x, y) => x - y)).toEqual(Array.from({ length: 60 }, (_, i) => i + 1));
  }));

test("LK07: a row that another node holds is skipped, refused or awaited, and no other row is", () =>
  onAll(async (a, b, c) => {
    const row = (id: number, how: string) => `SELECT n FROM counts WHERE id = ${id} FOR ${how}`;
    await a.query(`BEGIN; ${row(1, "SHARE")}; SAVEPOINT s; ${row(2, "UPDATE")}`);
    expect(await ask(b, "SELECT id FROM counts FOR SHARE SKIP LOCKED")).toBe("1");
    expect(await ask(b, row(2, "SHARE NOWAIT"))).toBe("55P03");
    expect(await ask(b, `SET LOCAL lock_timeout = 50; ${row(1, "UPDATE")}`)).toBe("55P03");
    expect(await ask(b, `SET LOCAL statement_timeout = 50; ${row(1, "UPDATE")}`)).toBe("57014");
    expect(await ask(c, `SET patina.lock_scope = node; ${row(2, "UPDATE NOWAIT")}`)).toBe("0");
    await a.query("ROLLBACK TO s; RELEASE s");
    expect(await ask(b, `BEGIN; ${row(2, "UPDATE NOWAIT")}`)).toBe("0");
    const outcomes = await Promise.all([ask(a, row(2, "UPDATE")), ask(b, row(1, "UPDATE"))]);
    expect(outcomes.toSorted()).toEqual(["0", "40P01"]);
  }));

test("LK08: of two serializable transactions on different nodes with a write skew, one fails", () =>
  onAll(async (a, b) => {
    const begin = "BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT sum(n) FROM counts";
    await a.query(`${begin}; UPDATE counts SET n = 1 WHERE id = 1`);
    await b.query(`${begin}; UPDATE counts SET n = 1 WHERE id = 2`);
    const outcomes = await Promise.all([ask(a, "COMMIT"), ask(b, "COMMIT")]);
    expect(outcomes.toSorted()).toEqual(["", "40001"]);

    const add = async (session: PgSession): Promise<void> => {
      await session.query("SET default_transaction_isolation = serializable");
      for (let i = 0; i < 5; i++) await session.query("UPDATE counts SET n = n + 1 WHERE id = 1");
    };
    await Promise.all([a, b].map(add));
    await cluster.agree();
    expect(await ask(a, "SELECT sum(n) FROM counts")).toBe("11");
  }));

test("a commit at remote_write or remote_apply is on another node, or is answered with an error", () =>
  onAll(async (a, b, c) => {
    await a.query("SET synchronous_commit = remote_apply; UPDATE counts SET n = 1");
    cluster.cut([[0], [1, 2]]);
    const read = "SELECT n FROM counts WHERE id = 1";
    expect([await ask(b, read), await ask(c, read)]).toContain("1");
    await a.query("SET synchronous_commit = remote_write; SET patina.commit_timeout = 100");
    const write = "UPDATE counts SET n = 2 WHERE n = 1";
    // The second time it finds no row, because of a write that no peer has.
    for (const sql of [write, write, `BEGIN; ${write}; COMMIT`])
      expect(await ask(a, sql)).toBe("08007");
    expect(await ask(a, `BEGIN; ${read} FOR UPDATE; COMMIT`)).toBe("2");
    expect(await ask(a, `SET LOCAL synchronous_commit = on; ${write}`)).toBe("");
    cluster.heal();
    await cluster.meet();
    expect(await ask(a, `SET patina.commit_timeout = 0; ${write}`)).toBe("");
    expect(await ask(a, "CREATE TABLE confirmed (id int PRIMARY KEY)")).toBe("");
  }));

test("LK01: modes, keys, counts and savepoints mean across nodes what they mean on one", () =>
  onAll(async (a, b, c) => {
    const tryAll = `SELECT pg_try_advisory_xact_lock(1), pg_try_advisory_xact_lock_shared(2),
      pg_try_advisory_xact_lock(2), pg_try_advisory_xact_lock(3), pg_try_advisory_xact_lock(0, 1)`;
    await a.query("SELECT pg_advisory_lock(1), pg_advisory_lock(1), pg_advisory_lock_shared(2)");
    await a.query("BEGIN; SELECT pg_advisory_xact_lock(1); SAVEPOINT s");
    await a.query("SELECT pg_advisory_xact_lock(3)");
    expect(await ask(b, tryAll)).toBe("f,t,f,f,t");
    await a.query("ROLLBACK TO s; COMMIT; SELECT pg_advisory_unlock(1)");
    expect(await ask(b, tryAll)).toBe("f,t,f,t,t");
    expect(await ask(c, `SET patina.lock_scope = node; ${tryAll}`)).toBe("t,t,t,t,t");
    await a.query("SELECT pg_advisory_unlock_all()");
    expect(await ask(b, tryAll)).toBe("t,t,t,t,t");
  }));

test("LK01: a wait ends at its timeout or with its connection, and a short timeout spares a free lock", () =>
  onAll(async (a, b, c) => {
    await a.query("SELECT pg_advisory_lock(1)");
    const lift = delay(cluster.host(0), cluster.host(1), () => 100);
    await b.query("SET lock_timeout = 10");
    expect(await ask(b, "SELECT pg_advisory_lock(2)")).toBe("");
    expect(await ask(b, "SELECT pg_advisory_lock(1)")).toBe("55P03");
    lift();
    await b.query("SET lock_timeout = 0; SET statement_timeout = 300");
    expect(await ask(b, "SELECT pg_advisory_lock(1)")).toBe("57014");
    void c.ask("SELECT pg_advisory_lock(1)");
    await sleep(200);
    c.close();
    a.close();
    expect(await ask(b, "SELECT pg_advisory_lock(1)")).toBe("");
  }));

test("LK06: one session of a deadlock across nodes fails, also if a row lock is part of it", () =>
  onAll(async (a, b) => {
    const other = cluster.host(0).session();
    await a.query("BEGIN; SELECT pg_advisory_xact_lock(1)");
    await b.query("BEGIN; SELECT pg_advisory_xact_lock(2)");
    await other.query("BEGIN; UPDATE counts SET n = 1 WHERE id = 2");
    const finish = (session: PgSession, sql: string) =>
      session.ask(sql).then(({ code }) => session.query("ROLLBACK").then(() => code ?? "ok"));
    const outcomes = await Promise.all([
      finish(a, "UPDATE counts SET n = 2 WHERE id = 2"),
      finish(b, "SELECT pg_advisory_xact_lock(1)"),
      finish(other, "SELECT pg_advisory_xact_lock(2)"),
    ]);
    expect(outcomes.toSorted()).toEqual(["40P01", "ok", "ok"]);
  }));

test("LK01, TU13: tools with a lock and any history migrate once, and none fails", () =>
  onAll(async (...sessions) => {
    const tool = async (session: PgSession): Promise<string> => {
      await session.query("SELECT pg_advisory_lock(7); CREATE TABLE IF NOT EXISTS steps (n int)");
      const isDone = (await ask(session, "SELECT n FROM steps")) === "1";
      const steps = "ALTER TABLE counts ADD note text; UPDATE counts SET n = n + 1";
      if (!isDone) await session.query(steps);
      if (!isDone) await session.query("INSERT INTO steps VALUES (1)");
      await session.query("SELECT pg_advisory_unlock(7)");
      return isDone ? "found" : "ran";
    };
    expect((await Promise.all(sessions.map(tool))).toSorted()).toEqual(["found", "found", "ran"]);
  }));

test("LK01, TU13: a session that waits for a lock leaves the migration lock to its holder", () =>
  onAll(async (a) => {
    const tool = cluster.host(1).session("migrate");
    await a.query("SELECT pg_advisory_lock(7)");
    await tool.query("SELECT n FROM counts");
    const waiting = ask(tool, "SELECT pg_advisory_lock(7)");
    await a.query("SET lock_timeout = '3s'; ALTER TABLE counts ADD other text");
    await a.query("SELECT pg_advisory_unlock(7)");
    expect(await waiting).toBe("");
    tool.close();
  }));

test("LK04: a node that cannot store the last holder's writes gets no lock, and keeps it from nobody", () =>
  onAll(async (a, b, c) => {
    const cure = sicknesses["a full disk"](cluster.host(1));
    await a.query("SELECT pg_advisory_lock(1); UPDATE counts SET n = 5");
    const waiting = ask(b, "SELECT pg_advisory_lock(1); SELECT n FROM counts WHERE id = 1");
    await a.query("SELECT pg_advisory_unlock(1)");
    await c.query("SET lock_timeout = '12s'; SELECT pg_advisory_lock(1); UPDATE counts SET n = 6");
    await c.query("SELECT pg_advisory_unlock(1)");
    cure();
    expect(await waiting).toBe(" 6");
  }));

test("LK09: a tool on a stalled node leaves its lock to the next, and any other holder keeps its own", () =>
  onAll(async (a, b) => {
    const tool = cluster.host(0).session("migrate");
    await a.query("SELECT pg_advisory_lock(1)");
    await tool.query("SELECT pg_advisory_lock(2)");
    await cluster.host(0).session().query("CREATE TABLE other (id int PRIMARY KEY)");
    const cure = sicknesses["an endless write"](cluster.host(0));
    const outcome = ask(tool, "ALTER TABLE counts ADD never text");
    expect(await ask(b, "SET lock_timeout = '15s'; SELECT pg_advisory_lock(2)")).toBe("55P03");
    expect(await ask(b, "SET lock_timeout = '15s'; SELECT pg_advisory_lock(2)")).toBe("");
    expect(await outcome).toBe("57P01");
    expect(await ask(b, "SELECT pg_try_advisory_lock(1)")).toBe("f");
    cure();
    expect(await ask(a, "SELECT pg_advisory_unlock(1)")).toBe("t");
  }));

test("LK02: an idle holder keeps its lock while others migrate and restart, and loses it with its node", () =>
  onAll(async (a, b) => {
    await a.query("SELECT pg_advisory_lock(1); UPDATE counts SET n = 7");
    await b.query("ALTER TABLE counts ADD later text");
    await sleep(40_000);
    await cluster.stop(2, "SIGKILL");
    await cluster.start(2);
    const restarted = cluster.host(2).session();
    expect(await ask(restarted, "SELECT pg_try_advisory_lock(1)")).toBe("f");
    await cluster.stop(0, "SIGKILL");
    const take = "SELECT pg_advisory_lock(1); SELECT n FROM counts WHERE id = 1";
    expect(await ask(restarted, `SET lock_timeout = '8s'; ${take}`)).toBe(" 7");
    restarted.close();
    await cluster.start(0);
    await cluster.meet();
  }));

/** Pauses n0 during `meanwhile`. What `sent` sends is the first thing that n0 finds when it resumes. */
async function acrossPause<T>(
  meanwhile: () => Promise<unknown>,
  sent: () => Promise<T>,
): Promise<T> {
  const { agent } = cluster.host(0);
  agent?.kill("SIGSTOP");
  await meanwhile();
  const outcome = sent();
  await sleep(200);
  agent?.kill("SIGCONT");
  await outcome;
  await cluster.meet();
  await cluster.agree();
  return await outcome;
}

test.each([
  ["BEGIN; SELECT n FROM counts WHERE id = 1 FOR UPDATE", "COMMIT", "40001"],
  ["BEGIN; LOCK TABLE counts", "COMMIT", "40001"],
  ["SELECT pg_advisory_lock(1)", "SELECT pg_advisory_unlock(1)", "57P01"],
  ["SELECT pg_advisory_lock(1)", "SELECT 1", "57P01"],
])("LK10: a paused holder of %s does not commit after its successor's %s", (lock, end, code) =>
  onAll(async (a, b) => {
    await a.query(lock);
    const outcome = await acrossPause(
      () => b.query(`${lock}; UPDATE counts SET n = 1 WHERE id = 1`).then(() => b.query(end)),
      () => ask(a, "UPDATE counts SET n = 2 WHERE id = 1; COMMIT"),
    );
    expect(outcome).toBe(code);
    expect(await ask(b, "SELECT n FROM counts WHERE id = 1")).toBe("1");
    expect(b.isClosed).toBe(false);
  }),
);

test("LK10: a paused holder keeps a lock that was taken over only before it had it, and commits", () =>
  onAll(async (a, b) => {
    const borrow = (key: number) => () =>
      b.query(`SELECT pg_advisory_lock(${key}); SELECT pg_advisory_unlock(${key})`);
    await acrossPause(borrow(1), () => ask(a, "SELECT 1"));
    await a.query("SELECT pg_advisory_lock(1)");
    for (const meanwhile of [borrow(2), () => sleep(30_000)])
      expect(await acrossPause(meanwhile, () => ask(a, "UPDATE counts SET n = n + 1"))).toBe("");
    expect(await ask(b, "SELECT pg_try_advisory_lock(1); SELECT max(n) FROM counts")).toBe("f 2");
  }));

test("LK10: a paused holder that finds itself cut off still commits", () =>
  onAll(async (a) => {
    await a.query("SELECT pg_advisory_lock(1)");
    cluster.cut([[0], [1, 2]]);
    const write = () => ask(a, "UPDATE counts SET n = 1").finally(() => cluster.heal());
    expect(await acrossPause(() => sleep(3000), write)).toBe("");
  }));

test("LK05: a holder whose lock was taken while it was cut off is disconnected when it returns", () =>
  onAll(async (a, b) => {
    await a.query("SELECT pg_advisory_lock(1)");
    const [other, lockRow] = [cluster.host(0).session(), "SELECT 1 FROM counts FOR UPDATE"];
    await other.query(`BEGIN; ${lockRow}`);
    cluster.cut([[0], [1, 2]]);
    await b.query(`SELECT pg_advisory_lock(1); BEGIN; ${lockRow}`);
    cluster.heal();
    await poll(() => a.isClosed, { timeout: 60_000 }).toBe(true);
    expect(await a.ask("SELECT 1")).toMatchObject({ code: "57P01", message: /n1 took .* lock 1/ });
    await sleep(2000);
    expect(await ask(other, "UPDATE counts SET n = 1")).toBe("40001");
    expect(await ask(b, "SELECT pg_advisory_unlock(1)")).toBe("t");
    await cluster.meet();
  }));
