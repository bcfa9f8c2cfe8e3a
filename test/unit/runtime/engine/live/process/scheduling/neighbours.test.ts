/** What one subscription costs, others do not wait for. Counted in events, not in time. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { afterEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { inThread } from "../../../../../../support/live-in-thread.ts";
import { LiveProcess } from "../../../../../../../runtime/engine/live/host/live-process.ts";
import { SubscribedQuery } from "../../../../../../../runtime/engine/live/process/queries/live-query.ts";
import {
  type RunLimits,
  defaultLimits,
} from "../../../../../../../runtime/engine/live/process/limits.ts";
import { PooledReader } from "../../../../../../../runtime/engine/readers/pooled-reader.ts";
import { ReaderPool } from "../../../../../../../runtime/engine/readers/reader-pool.ts";
import { SqlInspector } from "../../../../../../../runtime/engine/rights/sql-inspector.ts";
import {
  ChangeListeners,
  listenTo,
} from "../../../../../../../runtime/engine/writer/change-listeners.ts";
import { Subscriber } from "../../../../../../search/live/subscriber.ts";
import { storeFiles } from "../../../store/files.ts";
import { alwaysReadable } from "../../../../../../support/always-readable.ts";

const schema = [
  "CREATE TABLE probe (id INTEGER PRIMARY KEY, n INT)",
  "CREATE TABLE knob (id INTEGER PRIMARY KEY, n INT)",
  "CREATE TABLE big (id INTEGER PRIMARY KEY, knob INT, v INT)",
  "CREATE INDEX big_knob ON big (knob)",
  "CREATE TABLE named (name TEXT NOT NULL PRIMARY KEY, big INT, up INT)",
  "CREATE INDEX named_big ON named (big, up)",
  "CREATE TABLE bare (name TEXT NOT NULL PRIMARY KEY, big INT, up INT) WITHOUT ROWID",
  "CREATE INDEX bare_big ON bare (big)",
];
const upTo = (rows: number): string =>
  `WITH RECURSIVE c (x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c WHERE x < ${rows})`;

describe("live queries", () => {
  const files = storeFiles(schema);
  let running: LiveProcess | null = null;
  // Before the store is closed.
  afterEach(() => running?.abandon());

  function started(limits: RunLimits = defaultLimits) {
    const store = files.open("a", { synchronous: "off" });
    const listeners: ChangeListeners = new ChangeListeners((order) =>
      listenTo(store, order, listeners),
    );
    const live = new LiveProcess({
      node: {
        ...alwaysReadable,
        onChange: (changed, wish = { tables: null }) => listeners.add(changed, wish),
        schema: () => ({ statements: schema, hash: "", tables: [], version: 0 }),
        onSchema: () => () => {},
      },
      path: files.path("state.db"),
      logPath: files.path("live"),
      keepMs: 600_000,
      logBytes: 1e9,
      start: inThread(2, limits),
    });
    running = live;
    const write = (sql: string): void => {
      expect(store.transact(Date.now(), (transaction) => transaction.run(sql)).type).not.toBe(
        "failed",
      );
    };
    const follow = async (
      sql: string,
      versions = false,
      signal?: AbortSignal,
    ): Promise<Subscriber> => {
      const inspector = new SqlInspector(() => schema);
      const found = inspector.inspect(sql);
      inspector.close();
      const reads = found.type === "statement" ? found.reads : null;
      const request = {
        statement: { sql, parameters: [] },
        reads,
        schemaVersion: 0,
        prompt: true,
        ordered: false,
      };
      const client = new Subscriber(false);
      await live.subscribe(
        request,
        { from: null, skipRows: false, ordered: false, versions },
        client,
        signal,
      );
      await expect.poll(() => client.change, { interval: 5 }).toBeGreaterThanOrEqual(0);
      return client;
    };
    return { live, write, follow, store };
  }
  const cellsOf = (client: Subscriber): string[] => client.rows.map(({ cells }) => cells);

  // Each would block this thread for days, and the test with it.
  test("LQ07: go on beside queries that one write makes endless", async () => {
    const { write, follow } = started();
    write("INSERT INTO probe VALUES (1, 0)");
    const from = "FROM knob CROSS JOIN big a CROSS JOIN big b CROSS JOIN big c";
    await follow(`SELECT count(*) ${from} WHERE a.v + b.v + c.v < n`);
    await follow("SELECT knob.id FROM knob, big, named, bare WHERE v + named.up + bare.up < n");
    const cheap = await Promise.all(
      ["n FROM probe", "max(n) FROM probe", "n FROM main.probe, json_each('[1]')"].map((sql) =>
        follow(`SELECT ${sql}`),
      ),
    );
    for (const table of ["big", "named", "bare"])
      write(`INSERT INTO ${table} ${upTo(10_000)} SELECT x, x, x FROM c`);
    write("INSERT INTO knob VALUES (1, 0)");
    for (const n of [1, 2]) {
      write(`UPDATE probe SET n = ${n}`);
      await expect.poll(() => cheap.flatMap(cellsOf)).toEqual([`[${n}]`, `[${n}]`, `[${n}]`]);
    }
  });

  const endless = (i: number): string =>
    `SELECT count(*) + ${i} FROM knob CROSS JOIN big a CROSS JOIN big b CROSS JOIN big c WHERE a.v + b.v + c.v < knob.n`;

  // The endless runs never end, so anything that waited for one would wait until the test fails.
  test("LQ08: by key, writes and plain queries continue while endless queries fill their readers", async () => {
    const { live, write, follow } = started();
    write(`INSERT INTO big ${upTo(30_000)} SELECT x, x, x FROM c`);
    const byKey = await follow("SELECT n FROM probe WHERE id = 1");
    for (let i = 0; i < 6; i++) await follow(endless(i));
    const kills = vi.spyOn(PooledReader.prototype, "kill");
    onTestFinished(() => kills.mockRestore());
    write("INSERT INTO knob VALUES (1, 0)");
    // Each has stalled a quick reader. Four then run in the slow lane, and two wait for it.
    await expect.poll(() => kills.mock.calls.length).toBeGreaterThanOrEqual(6);
    write("INSERT INTO probe VALUES (1, 7)");
    await expect.poll(() => cellsOf(byKey)).toEqual(["[7]"]);

    const join = await follow("SELECT lower(v) FROM probe JOIN big ON knob = n ORDER BY v");
    // Too many rows to visit in the shared process.
    const scan = await follow("SELECT id FROM big WHERE v = 9");
    expect([cellsOf(join), cellsOf(scan)]).toEqual([['["7"]'], ["[9]"]]);
    write("UPDATE big SET v = v + 1");
    await expect.poll(() => [cellsOf(join), cellsOf(scan)]).toEqual([['["8"]'], ["[8]"]]);

    const plain = new ReaderPool({
      path: files.path("state.db"),
      maxReaders: 1,
      idleMs: 0,
      lastIdleMs: 1000,
    });
    onTestFinished(() => plain.close());
    const { batches } = await plain.query({
      sql: "SELECT count(*) FROM big",
      parameters: [],
      timeoutMs: null,
    });
    for await (const rows of batches) expect(rows).toEqual([[30_000]]);
    const behind = (await live.list()).filter(
      ({ asks, lagSeconds }) => asks === "all" && lagSeconds > 0,
    );
    expect(behind).toHaveLength(6);
  });

  test.each([
    ["in the shared process", "id, v + # FROM big LIMIT 1500", "SELECT n FROM probe"],
    ["in readers", "sum(v) + # FROM big", "SELECT n FROM main.probe, json_each('[1]')"],
  ])("LQ08: deliver a write before a crowd on another table has run %s", async (_, select, sql) => {
    const { write, follow } = started();
    write(`INSERT INTO big ${upTo(3000)} SELECT x, x, x FROM c`);
    const client = await follow(sql);
    const crowd = await Promise.all(
      Array.from({ length: 100 }, (_none, i) => follow(`SELECT ${select.replace("#", String(i))}`)),
    );
    const told = () => crowd.filter(({ change }) => change !== 0).length;
    let before = 0;
    const take = client.take.bind(client);
    client.take = (event) => {
      before = told();
      return take(event);
    };
    write("UPDATE big SET v = 0 WHERE id = 1");
    while (told() === 0) await new Promise((resolve) => setImmediate(resolve));
    const first = told();
    write("INSERT INTO probe VALUES (1, 1)");
    await expect.poll(() => [told(), client.change], { interval: 5 }).toEqual([100, 1]);
    expect(before).toBeLessThan(Math.min(100, first + 60));
  });

  test("LQ08: give up their first run when their clients leave, or when it has waited too long", async () => {
    const { live, write, follow } = started();
    write(`INSERT INTO big ${upTo(10_000)} SELECT x, x, x FROM c`);
    write("INSERT INTO knob VALUES (1, 0)");
    const leaving = new AbortController();
    const refusals: string[] = [];
    for (let i = 0; i < 60; i++) {
      follow(endless(i), false, i % 2 === 0 ? leaving.signal : undefined).catch((error: Error) =>
        refusals.push(error.message),
      );
    }
    const count = async () => (await live.list()).length;
    await expect.poll(count).toBe(60);
    leaving.abort();
    // Those that have a slot go on: eight in the quick lane and four in the slow one.
    await expect.poll(count).toBeLessThanOrEqual(42);
    expect(await count()).toBeGreaterThanOrEqual(30);
    expect(await live.list()).toContainEqual(
      expect.objectContaining({ runs: "queued", lagSeconds: expect.toSatisfy((lag) => lag > 0) }),
    );
    const now = performance.now.bind(performance);
    const clock = vi.spyOn(performance, "now").mockImplementation(() => now() + 30_000);
    onTestFinished(() => clock.mockRestore());
    await expect.poll(count).toBeLessThanOrEqual(12);
    expect(refusals).toContainEqual(expect.stringContaining("has waited 30 s for its first run"));
  });

  test("LQ01: send a new client a write that came while their first run had no client", async () => {
    const { live, write, follow } = started();
    const sql = "SELECT n FROM main.probe, json_each('[1]')";
    const other = await follow("SELECT n FROM probe");
    const [read, go] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const runs = vi
      .spyOn(SubscribedQuery.prototype, "runLater")
      .mockImplementationOnce(async function (this: SubscribedQuery) {
        const replacing = await this.runLater();
        read.resolve();
        await go.promise;
        return replacing;
      });
    onTestFinished(() => runs.mockRestore());
    const leaving = new AbortController();
    const first = follow(sql, false, leaving.signal).catch(() => null);
    await read.promise;
    leaving.abort();
    write("INSERT INTO probe VALUES (1, 7)");
    await expect.poll(() => other.change).toBe(1);
    const second = follow(sql);
    await expect.poll(() => live.list()).toMatchObject([{}, { listeners: 1 }]);
    go.resolve();
    const client = await second;
    await expect.poll(() => cellsOf(client)).toEqual(["[7]"]);
    expect(await first).toBeNull();
  });

  test.each([
    "SELECT name FROM named WHERE up LIKE '%b%'",
    "SELECT name FROM big JOIN named ON big = big.id WHERE lower(up) = 'b'",
  ])("LQ07: %s is left to a reader for a row of megabytes", async (sql) => {
    const { live, write, follow } = started();
    write("INSERT INTO big VALUES (1, 1, 1)");
    const client = await follow(sql);
    write("INSERT INTO named VALUES ('small', 1, 'b')");
    await expect.poll(() => client.change).toBe(1);
    expect(await live.list()).toMatchObject([{ asks: "keys", runs: "shared" }]);
    write("INSERT INTO named VALUES ('wide', 1, 'a' || hex(zeroblob(1500000)))");
    await expect.poll(() => live.list()).toMatchObject([{ runs: "reader" }]);
  });

  test("LQ07: deliver a write while another one's many new rows are being sent", async () => {
    const { write, follow } = started({ ...defaultLimits, sliceMs: 0 });
    write(`INSERT INTO big ${upTo(3000)} SELECT x, 1, x FROM c`);
    const many = await follow("SELECT big.id FROM knob JOIN big ON knob = n");
    const cheap = await follow("SELECT n FROM probe");
    write("INSERT INTO knob VALUES (1, 1)");
    const turn = () => new Promise((resolve) => setImmediate(resolve));
    while (many.change === 0) await turn();
    write("INSERT INTO probe VALUES (1, 1)");
    while (cheap.change === 0) await turn();
    expect(many.rows.length).toBeLessThan(3000);
    await expect.poll(() => many.rows.length).toBe(3000);
  });

  test.each([
    "SELECT v FROM knob JOIN big ON knob = n WHERE v > 0",
    "SELECT name FROM big JOIN named ON big = big.id WHERE up = 1 AND knob IN (1, 2) ORDER BY name",
    "SELECT name FROM knob JOIN big ON knob = n JOIN bare ON big = big.id WHERE up > v",
    "SELECT printf('%s:%d', name, up) FROM named WHERE big = 7",
  ])("LQ07: %s is re-run by key, since it can be stopped", async (sql) => {
    const { live, follow } = started();
    await follow(sql);
    expect(await live.list()).toMatchObject([{ asks: "keys" }]);
  });

  test("LQ01: report no version until a run under the new schema has delivered its changes", async () => {
    const { write, follow, store } = started();
    const client = await follow("SELECT id FROM big", true);
    const rowsAtVersions: number[] = [];
    const take = client.take.bind(client);
    client.take = (event) => {
      if (event.type === "applied") rowsAtVersions.push(client.rows.length);
      return take(event);
    };
    const runs = vi
      .spyOn(SubscribedQuery.prototype, "runLater")
      .mockImplementationOnce(async function (this: SubscribedQuery) {
        const running = this.runLater();
        store.migrate(Date.now(), [...schema, "CREATE INDEX big_v ON big (v)"]);
        await follow("SELECT n FROM probe");
        return await running;
      });
    onTestFinished(() => runs.mockRestore());
    write(`INSERT INTO big ${upTo(2500)} SELECT x, 1, x FROM c`);
    await expect.poll(() => rowsAtVersions.length).toBeGreaterThan(0);
    expect(rowsAtVersions[0]).toBe(2500);
  });

  test("LQ07: deliver a write before the others have adopted a new schema", async () => {
    const { write, follow, store } = started();
    const others: Subscriber[] = [];
    for (let i = 0; i < 200; i++) others.push(await follow(`SELECT v FROM big WHERE id = ${i}`));
    const client = await follow("SELECT n FROM probe");
    const adoptions = vi.spyOn(SubscribedQuery.prototype, "adopt");
    onTestFinished(() => adoptions.mockRestore());
    const indexes = ["CREATE INDEX big_v ON big (v)", "CREATE INDEX probe_n ON probe (n)"];
    store.migrate(Date.now(), [...schema, ...indexes]);
    write("INSERT INTO probe VALUES (1, 1)");
    while (client.change === 0) await new Promise((resolve) => setImmediate(resolve));
    expect(adoptions.mock.calls.length).toBeLessThan(200);
    await expect.poll(() => adoptions.mock.calls.length).toBe(201);
    expect(cellsOf(client)).toEqual(["[1]"]);
    write(`INSERT INTO big ${upTo(200)} SELECT x - 1, 1, x FROM c`);
    await expect.poll(() => others.map(cellsOf)).toEqual(others.map((_, i) => [`[${i + 1}]`]));
  });

  test("LQ07: deliver a write before a crowd of new subscriptions has begun", async () => {
    const { live, write, follow } = started();
    const client = await follow("SELECT n FROM probe");
    const crowd = Array.from({ length: 100 }, (_, i) =>
      follow(`SELECT v FROM big WHERE id = ${i}`),
    );
    write("INSERT INTO probe VALUES (1, 1)");
    while (client.change === 0) await new Promise((resolve) => setImmediate(resolve));
    expect((await live.list()).length).toBeLessThan(100);
    await Promise.all(crowd);
  });

  test("LQ07: are not run again for new statistics", async () => {
    const { write, follow, store } = started();
    const [, other] = [await follow("SELECT id FROM big"), await follow("SELECT n FROM probe")];
    const adoptions = vi.spyOn(SubscribedQuery.prototype, "adopt");
    onTestFinished(() => adoptions.mockRestore());
    store.engine.db.exec("CREATE TABLE patina_other (x); ANALYZE");
    write("INSERT INTO probe VALUES (1, 1)");
    await expect.poll(() => other.change).toBe(1);
    expect(adoptions).not.toHaveBeenCalled();
  });

  test.each(["SELECT up FROM named", "SELECT length(group_concat(up)) FROM named"])(
    "LQ07: %s is left to a reader once its few rows are wide",
    async (sql) => {
      const { write, follow, store } = started();
      const client = await follow(sql);
      const runs = vi.spyOn(SubscribedQuery.prototype, "runLater");
      onTestFinished(() => runs.mockRestore());
      write(`INSERT INTO named ${upTo(4)} SELECT x, 1, 'a' || hex(zeroblob(2500000)) FROM c`);
      await expect.poll(() => client.change).toBeGreaterThan(0);
      expect(runs).toHaveBeenCalled();
      const expected = store.engine.db.prepare(sql).raw().safeIntegers(false).all();
      // A failure must not print megabytes.
      const isDelivered = () => `[${cellsOf(client).join()}]` === JSON.stringify(expected);
      await expect.poll(isDelivered).toBe(true);
    },
  );

  test.each(["up", "up, up", Array(40).fill("up").join()])(
    "LQ07: end alone when a row becomes too long for the shared process: case %#",
    async (columns) => {
      const { write, follow } = started();
      write("INSERT INTO named VALUES ('a', 1, 1)");
      const wide = await follow(`SELECT ${columns} FROM named`);
      const other = await follow("SELECT big FROM named");
      const bytes = 5e6 / columns.split(",").length;
      write(`UPDATE named SET big = 2, up = zeroblob(${bytes})`);
      await expect
        .poll(() => wide.ended?.message)
        .toBe("a row of the result is over 16 MB as JSON");
      expect([wide.change, cellsOf(other)]).toEqual([0, ["[2]"]]);
    },
  );

  test("LQ07: with a very long list are left to a reader", async () => {
    const { live, write, follow } = started();
    const list = Array.from({ length: 1000 }, (_, i) => i).join();
    const client = await follow(`SELECT n FROM probe WHERE id IN (${list})`);
    write("INSERT INTO probe VALUES (7, 8)");
    await expect.poll(() => cellsOf(client)).toEqual(["[8]"]);
    expect(await live.list()).toMatchObject([{ runs: "reader" }]);
  });

  test("LQ07: go on when their reader is killed amid rows that have changed since", async () => {
    const { write, follow } = started();
    write(`INSERT INTO big ${upTo(5000)} SELECT x, 1, x FROM c`);
    const client = await follow("SELECT v FROM main.big, json_each('[1]')");
    const { promise: killed, resolve } = Promise.withResolvers<void>();
    const sends = vi.spyOn(PooledReader.prototype, "more").mockImplementation(function (
      this: PooledReader,
      query,
    ) {
      sends.mockRestore();
      write("UPDATE big SET v = -2 WHERE id = 1");
      this.more(query);
      this.kill();
      resolve();
    });
    onTestFinished(() => sends.mockRestore());
    write("UPDATE big SET v = -1 WHERE id = 1");
    await killed;
    await expect.poll(() => client.ended ?? cellsOf(client).includes("[-2]")).toBe(true);
  });

  test("LQ01: drop a row that left while a reader was finding it", async () => {
    const { write, follow } = started();
    const client = await follow("SELECT id FROM big WHERE knob = 1");
    const runs = vi
      .spyOn(SubscribedQuery.prototype, "runLater")
      .mockImplementationOnce(async function (this: SubscribedQuery) {
        const replacing = await this.runLater();
        write("UPDATE big SET knob = 2 WHERE id = 7");
        // The report of the write asks for a turn, which finds the query still running.
        await nextTurn();
        return replacing;
      });
    onTestFinished(() => runs.mockRestore());
    write(`INSERT INTO big ${upTo(2500)} SELECT x, 1, x FROM c`);
    await expect.poll(() => client.change).toBe(2501);
    expect(cellsOf(client)).not.toContain("[7]");
  });
});
