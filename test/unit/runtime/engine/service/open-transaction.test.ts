/** Transactions over several round trips commit as their clients saw them, or fail with a conflict. */
import Database from "better-sqlite3";
import fc from "fast-check";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { createToken } from "../../../../../runtime/engine/rights/token.ts";
import type { StatementResult } from "../../../../../runtime/engine/service/node-service.ts";
import type { OpenTransaction } from "../../../../../runtime/engine/service/open-transaction.ts";
import { operator } from "../../../../../runtime/engine/service/permissions.ts";
import type { TransactionLimits } from "../../../../../runtime/engine/service/transaction-log.ts";
import { OpenTransaction as StoreTransaction } from "../../../../../runtime/engine/store/local/local-transaction.ts";
import { fullState, sql, storeMaker, sync } from "../store/stores.ts";
import { commit, endOf, run, shown, statementsOf, WriterInProcess } from "./writer-in-process.ts";

const accounts = "CREATE TABLE account (id INTEGER PRIMARY KEY, n INTEGER CHECK (n >= 0));";
const notes = "CREATE TABLE note (id INTEGER PRIMARY KEY, body TEXT);";
const peer = storeMaker();

function writerOf(schema: string, limits: Partial<TransactionLimits> = {}): WriterInProcess {
  const writer = new WriterInProcess(schema, limits);
  onTestFinished(() => writer.close());
  return writer;
}

/** As SELECT … FOR UPDATE is translated. */
function lock(open: OpenTransaction, id: number, signal?: AbortSignal) {
  const text = `SELECT id FROM account WHERE id = ${id} AND pg_lock_row('x', 'account', id)`;
  return open.run(statementsOf([text]), { timeoutMs: null, locks: ["account"], signal });
}

describe("isolation", () => {
  test.each([0, 16])(
    "interleaved transactions commit as shown or fail, and equal a serial run (kept from %i)",
    async (keptFrom) => {
      const writer = writerOf(accounts, { keptFrom });
      const model = new Database(":memory:").exec(accounts);
      const id = fc.integer({ min: 1, max: 3 });
      const statement = fc
        .tuple(fc.nat(6), id, fc.nat(5))
        .map(
          ([kind, key, n]) =>
            [
              `SELECT n FROM account WHERE id = ${key}`,
              "SELECT count(*), sum(n) FROM account",
              `INSERT INTO account VALUES (${key}, ${n})`,
              `UPDATE account SET n = n + ${n} WHERE id = ${key}`,
              `UPDATE account SET n = n - ${n} WHERE id = ${key} RETURNING n`,
              `UPDATE account SET n = (SELECT max(n) FROM account) WHERE id = ${key}`,
              `DELETE FROM account WHERE id = ${key}`,
            ][kind] as string,
        );
      const action = fc.oneof(
        { weight: 3, arbitrary: statement },
        { weight: 2, arbitrary: fc.constantFrom("commit", "commit", "savepoint", "back") },
      );
      // The clients that act in one round share a group.
      const rounds = fc.array(
        fc.array(fc.option(action, { freq: 3 }), { minLength: 3, maxLength: 3 }),
        { minLength: 8, maxLength: 20 },
      );
      const ends = new Set<string>();
      const fresh = () => ({
        open: writer.begin("serializable"),
        seen: [] as [string, StatementResult][],
        saved: [0, 0],
      });
      const property = fc.asyncProperty(rounds, async (all) => {
        const reset = ["DELETE FROM account", "INSERT INTO account VALUES (1, 4), (2, 4)"];
        await commit(writer.begin(), ...reset);
        model.exec(reset.join(";"));
        const clients = [fresh(), fresh(), fresh()];
        const act = async (what: string | null, i: number): Promise<void> => {
          const client = clients[i] as ReturnType<typeof fresh>;
          const { open, seen } = client;
          if (what === "savepoint") client.saved = [open.savepoint(), seen.length];
          else if (what === "back") {
            open.rollbackTo(client.saved[0] as number);
            seen.length = client.saved[1] as number;
          } else if (what === "commit") {
            const end = await commit(open);
            ends.add(end);
            clients[i] = fresh();
            // A transaction that only reads has its place in the serial order at its last statement.
            if (end !== "ok" || seen.every(([text]) => text.startsWith("SELECT"))) return;
            for (const [text, { rowsAffected, answer }] of seen) {
              const serial = model.prepare(text);
              if (serial.reader) expect(serial.raw().all()).toEqual(answer?.rows);
              else expect(serial.run().changes).toBe(rowsAffected);
            }
          } else if (what !== null) {
            const ran = await run(open, what);
            if (ran.error === null) seen.push([what, ran.results[0] as StatementResult]);
          }
        };
        for (const round of [...all, ["commit", "commit", "commit"]]) {
          await Promise.all(round.map(act));
          const query = "SELECT * FROM account ORDER BY id";
          expect(writer.rows(query)).toEqual(model.prepare(query).raw().all());
        }
      });
      await fc.assert(property, { numRuns: 60 });
      expect(ends).toEqual(new Set(["ok", "conflict"]));
      expect(writer.store.sqlite.check()).toEqual([]);
    },
  );

  test("at READ COMMITTED a write that takes no locks conflicts only with locked rows that were read", async () => {
    const writer = writerOf(accounts + notes);
    await commit(writer.begin(), "INSERT INTO account VALUES (1, 0), (2, 0), (3, 0)");
    const opens = [writer.begin(), writer.begin(), writer.begin(), writer.begin()] as const;
    const [reading, blind, updating, locking] = opens;
    const [sum, insert] = ["SELECT sum(n) FROM account", "INSERT INTO note (body) VALUES ('')"];
    await shown(reading, sum);
    expect(reading.isLogging).toBe(false);
    await shown(reading, insert, sum);
    await shown(blind, "UPDATE account SET n = n + 1 WHERE id = 1", "SELECT * FROM note");
    await shown(updating, "UPDATE account SET n = n + 1 WHERE id = 2", sum);
    await lock(locking, 3);
    await shown(locking, sum, insert);
    sql(writer.store.sqlite, "UPDATE account SET n = 10");
    const ends = await Promise.all(opens.map((open) => commit(open)));
    expect(ends).toEqual(["ok", "ok", "conflict", "conflict"]);
    expect(writer.rows("SELECT n FROM account").flat()).toEqual([11, 10, 10]);
  });

  test("unique values are locked as their index compares them", async () => {
    const writer =
      writerOf(`CREATE TABLE u (id INTEGER PRIMARY KEY, a TEXT COLLATE NOCASE UNIQUE, b TEXT);
      CREATE UNIQUE INDEX initial ON u (substr(b, 1, 1) DESC) WHERE id < 5;`);
    await shown(writer.begin(), "INSERT INTO u VALUES (1, 'a', 'bx'), (2, NULL, NULL)");
    const ends: string[] = [];
    for (const row of ["3, 'A', NULL", "3, NULL, 'by'", "3, NULL, NULL", "5, 'b', 'bx'"])
      ends.push(endOf(await run(writer.begin(), `INSERT INTO u VALUES (${row})`)));
    expect(ends).toEqual(["locked", "locked", "ok", "ok"]);
  });

  test("the stricter levels check a read that a rollback to a savepoint passed over", async () => {
    const writer = writerOf(accounts);
    const open = writer.begin("serializable");
    await shown(open, "SELECT count(*) FROM account", "INSERT INTO account VALUES (5, 5)");
    open.rollbackTo(0);
    expect(await shown(open, "SELECT count(*) FROM account WHERE id = 5")).toEqual([[0]]);
    open.rollbackTo(0);
    await commit(writer.begin(), "INSERT INTO account VALUES (1, 1)");
    expect(await commit(open, "INSERT INTO account VALUES (2, 2)")).toBe("conflict");
  });

  test("a read-only transaction refuses writes, never shows two states, and always commits", async () => {
    const writer = writerOf(accounts);
    const open = writer.service.begin(operator, { isolation: "repeatable read", readOnly: true });
    expect(endOf(await run(open, "DELETE FROM account"))).toBe("not_readonly");
    await shown(open, "SELECT count(*) FROM account");
    await commit(writer.begin(), "INSERT INTO account VALUES (1, 1)");
    expect(endOf(await run(open, "SELECT sum(n) FROM account"))).toBe("conflict");
    expect(await commit(open)).toBe("ok");
  });

  test.each(["INSERT INTO account VALUES (1, 1)", "SELECT * FROM nothing"])(
    "the statements before a failed one keep their results: %s",
    async (bad) => {
      const writer = writerOf(accounts);
      const batch = statementsOf([
        "INSERT INTO account VALUES (1, 7) RETURNING n",
        bad,
        "SELECT 1",
      ]);
      const failed = { results: [{ answer: { rows: [[7]] } }], error: { code: "sql" } };
      expect(await writer.begin().commit(batch, { timeoutMs: null })).toMatchObject(failed);
      expect(writer.rows("SELECT * FROM account")).toEqual([]);
      const open = writer.begin();
      expect(await open.run(batch, { timeoutMs: null })).toMatchObject(failed);
      expect(await commit(open)).toBe("ok");
      expect(writer.rows("SELECT * FROM account")).toEqual([[1, 7]]);
    },
  );
});

describe("what must repeat", () => {
  const varying = `
    CREATE TABLE event (id INTEGER PRIMARY KEY, at TEXT DEFAULT CURRENT_TIMESTAMP, ms REAL DEFAULT (unixepoch('subsec')),
      token TEXT DEFAULT (hex(randomblob(8))), v);
    CREATE TABLE audit (id INTEGER PRIMARY KEY, at TEXT, dice INTEGER);
    CREATE TRIGGER audited AFTER INSERT ON event BEGIN
      INSERT INTO audit (at, dice) VALUES (strftime('%Y %f', 'now'), random() % 1000000000);
    END;`;

  test("keys, times and random values repeat, in defaults and triggers and after a restart", async () => {
    const writer = writerOf(varying);
    const insert = "INSERT INTO event (v) VALUES (julianday('now')), (random() % 1000000000)";
    // Statements that were prepared before the functions are replaced must follow.
    await commit(writer.begin(), insert, "DELETE FROM event", "DELETE FROM audit");
    const timeMs = Date.UTC(2001, 1, 3, 4, 5, 6, 789);
    const open = writer.service.begin(operator, {
      isolation: "read committed",
      readOnly: false,
      timeMs,
    });
    const events = await shown(
      open,
      insert,
      ["INSERT INTO event (v) VALUES (?)", 1],
      "SELECT id, at, token FROM event",
    );
    writer.restart();
    const audits = await shown(open, "SELECT * FROM audit");
    expect(await commit(open)).toBe("ok");
    expect(writer.rows("SELECT id, at, token FROM event")).toEqual(events);
    expect(writer.rows("SELECT * FROM audit")).toEqual(audits);
    expect(writer.rows("SELECT DISTINCT at, ms FROM event")).toEqual([
      ["2001-02-03 04:05:06", timeMs / 1000],
    ]);
    expect(writer.rows("SELECT count(DISTINCT token) FROM event")).toEqual([[3]]);
    expect(writer.rows("SELECT at, count(DISTINCT dice) FROM audit")).toEqual([["2001 06.789", 3]]);
    const before = Date.now() - 1;
    await commit(writer.begin(), insert, insert);
    expect(
      writer.rows(`SELECT count(DISTINCT token) FROM event WHERE ms * 1000 >= ${before}`),
    ).toEqual([[4]]);
  });

  test("the replaced functions give SQLite's results to every transaction", async () => {
    const writer = writerOf(varying);
    const query = `SELECT length(randomblob(0)), length(randomblob('3')), length(randomblob(5000)), length(randomblob(NULL)),
      typeof(random()), typeof(julianday('now')), typeof(unixepoch()), date(NULL), date('no'), date(2460000.5), timediff('now', 'NOW'),
      datetime(86400, 'unixepoch', '+1 month'), strftime('%j', '2024-03-01'), current_timestamp = datetime('now'),
      current_date = date(), current_time = time(), length(time('subsec'))`;
    const expected = new Database(":memory:").prepare(query).raw().all();
    expect(await shown(writer.begin(), query)).toEqual(expected);
    const { results } = await writer.begin().commit(statementsOf([query]), { timeoutMs: null });
    expect(results[0]?.answer?.rows).toEqual(expected);
  });

  test("a key is given to one transaction only, across schema changes and restarts", async () => {
    const writer = writerOf(notes);
    const keys: unknown[] = [];
    const insert = async (): Promise<OpenTransaction> => {
      const open = writer.begin();
      keys.push(...(await shown(open, "INSERT INTO note (body) VALUES ('') RETURNING id")).flat());
      return open;
    };
    await insert();
    writer.migrate(notes + accounts);
    const opens = [await insert(), await insert()];
    writer.restart();
    opens.push(await insert());
    for (const open of opens.toReversed()) expect(await commit(open)).toBe("ok");
    expect(new Set(keys).size).toBe(4);
    expect(new Set(writer.rows("SELECT id FROM note").flat())).toEqual(new Set(keys.slice(1)));
  });

  test("a trigger inserts no more rows in a later replay", async () => {
    const trigger =
      "CREATE TRIGGER each AFTER INSERT ON account BEGIN INSERT INTO note (body) SELECT id FROM account; END;";
    const writer = writerOf(accounts + notes + trigger);
    const open = writer.begin();
    await shown(open, "INSERT INTO account VALUES (1, 1)");
    await commit(writer.begin(), "INSERT INTO account VALUES (2, 2)");
    const seen = await shown(open, "SELECT * FROM note");
    expect(await commit(open)).toBe("ok");
    expect([seen.length, writer.rows("SELECT * FROM note")]).toEqual([2, seen]);
  });

  test("an index still refuses the time 'now', or the writer asks for a new connection", async () => {
    const indexed = `${notes} CREATE INDEX by_day ON note (date(body));`;
    const writer = writerOf(indexed);
    const open = writer.begin();
    await shown(open, "SELECT date('now'), time('now')");
    expect((await run(open, "INSERT INTO note (body) VALUES ('now')")).error?.message).toMatch(
      /non-deterministic/,
    );
    expect(writer.store.groups.needsNewConnection).toBe(false);
    writer.migrate(`${indexed} CREATE INDEX by_time ON note (time(body));`);
    expect(writer.store.groups.needsNewConnection).toBe(true);
  });
});

describe("with other features", () => {
  const features = `${notes}
    CREATE TABLE hits (page TEXT PRIMARY KEY NOT NULL, n INTEGER COUNTER NOT NULL DEFAULT 0);
    CREATE TABLE person (id INTEGER PRIMARY KEY, email TEXT UNIQUE);
    CREATE TABLE child (id INTEGER PRIMARY KEY, note INTEGER REFERENCES note);
    CREATE TABLE near /* patina: regional */ (id INTEGER PRIMARY KEY, v);
    CREATE TABLE own /* patina: local */ (id INTEGER PRIMARY KEY, v);`;

  /** Person 1 or 2 stands aside. */
  async function withRowAside() {
    const [writer, other] = [writerOf(features), peer("b", [features])];
    await commit(
      writer.begin(),
      "INSERT INTO person VALUES (1, 'a')",
      "INSERT INTO hits VALUES ('home', 1)",
      "INSERT INTO own VALUES (1, 1)",
    );
    sync(writer.store.sqlite, other);
    await commit(writer.begin(), "UPDATE person SET email = 'x'");
    sql(other, "INSERT INTO person VALUES (2, 'x')");
    sync(other, writer.store.sqlite);
    expect(writer.store.info().conflicts).toBe(1);
    return { writer, other };
  }

  test.each([[[]], [["own"]]])(
    "rehearsals leave no trace, alone or in a group (exact: %j)",
    async (exact) => {
      const { writer } = await withRowAside();
      const { sqlite } = writer.store;
      const reported: unknown[] = [];
      sqlite.engine.changes.listen((changes) => reported.push(...changes), null, new Set(exact));
      const state = () =>
        structuredClone([
          fullState(sqlite),
          sqlite.holdings(),
          writer.store.info().conflicts,
          writer.rows("SELECT * FROM own"),
        ]);
      const before = state();
      const writes = [
        "DELETE FROM person",
        "UPDATE hits SET n = n + 1",
        "UPDATE own SET v = 2",
        "INSERT INTO near (v) VALUES (1)",
      ];
      const first = writer.begin();
      await shown(first, ...writes);
      for (let i = 0; i < 20; i++) await shown(first, ...writes);
      first.rollback();
      await Promise.all(writes.map((write) => shown(writer.begin(), write)));
      expect([state(), reported, sqlite.check()]).toEqual([before, [], []]);
    },
  );

  test("a merge in between adds to a counter, and conflicts only with what was shown", async () => {
    const { writer, other } = await withRowAside();
    const [blind, reading, freeing] = [writer.begin(), writer.begin(), writer.begin()];
    sql(other, "INSERT INTO hits VALUES ('shop', 1)");
    sync(other, writer.store.sqlite);
    await shown(blind, "UPDATE hits SET n = n + 10 WHERE page = 'home'");
    await shown(reading, "UPDATE hits SET n = n + 1 WHERE page = 'shop' RETURNING n");
    await shown(freeing, "UPDATE person SET email = 'y' WHERE id = (SELECT id FROM person)");
    sql(other, "UPDATE hits SET n = n + 100");
    sync(other, writer.store.sqlite);
    expect([await commit(reading), await commit(blind), await commit(freeing)]).toEqual([
      "conflict",
      "ok",
      "ok",
    ]);
    expect(writer.rows("SELECT n, (SELECT count(*) FROM person) FROM hits")).toEqual([
      [111, 2],
      [101, 2],
    ]);
    sync(writer.store.sqlite, other);
    expect(fullState(other)).toEqual(fullState(writer.store.sqlite));
  });

  test("regional and local tables commit as in any transaction", async () => {
    const writer = writerOf(features);
    const [first, second, mixed] = [writer.begin(), writer.begin(), writer.begin()];
    const own = "INSERT INTO own (v) VALUES (1) RETURNING id";
    const near = await shown(first, own, "INSERT INTO near (v) VALUES (1) RETURNING id");
    await shown(second, own);
    await shown(mixed, "INSERT INTO near (v) VALUES (1)", "INSERT INTO note (body) VALUES ('')");
    // SQLite itself generates the keys of a local table, so both were shown the same.
    expect([await commit(first), await commit(second)]).toEqual(["ok", "conflict"]);
    expect((await mixed.commit([], { timeoutMs: null })).error?.message).toMatch(/regional/);
    expect(writer.rows("SELECT id FROM near")).toEqual(near);
  });

  test("a deferred foreign key is checked at the commit", async () => {
    const writer = writerOf(features);
    const opens = [writer.begin(), writer.begin()] as const;
    await Promise.all(
      opens.map((open, i) =>
        shown(open, "PRAGMA defer_foreign_keys = ON", `INSERT INTO child (note) VALUES (${i})`),
      ),
    );
    const ends = await Promise.all(
      opens.map((open) => commit(open, "REPLACE INTO note VALUES (1, '')")),
    );
    expect(ends).toEqual(["SQLITE_CONSTRAINT_FOREIGNKEY", "ok"]);
  });

  test("a schema change in between is a conflict", async () => {
    const writer = writerOf(notes);
    const [open, empty] = [writer.begin(), writer.begin()];
    await shown(open, "INSERT INTO note VALUES (1, '')");
    writer.migrate(notes + accounts);
    expect([await commit(open), await commit(empty, "DELETE FROM account")]).toEqual([
      "conflict",
      "ok",
    ]);
  });

  test("rights are checked for each statement, and again at the commit", async () => {
    const writer = writerOf(notes + accounts);
    const { token, hash } = createToken();
    const grant = (write: string[]) =>
      writer.service.reloadTokens([{ name: "app", hash, read: ["note"], write, admin: false }]);
    grant(["note"]);
    const caller = { principal: writer.service.tokens.authenticate(token), token };
    const open = writer.begin("read committed", caller);
    await shown(open, "INSERT INTO note VALUES (1, '')");
    expect(endOf(await run(open, "SELECT * FROM account"))).toBe("forbidden");
    grant([]);
    expect([await commit(open), writer.rows("SELECT * FROM note")]).toEqual(["forbidden", []]);
  });
});

describe("limits", () => {
  const large = ["INSERT INTO note (body) VALUES (?)", "x".repeat(4000)] as const;

  test("the size of a log, and of all logs, is limited; a rollback frees it", async () => {
    const writer = writerOf(notes, { logBytes: 10_000, allLogsBytes: 15_000 });
    const [first, second] = [writer.begin(), writer.begin()];
    await shown(first, large, large);
    await shown(second, large);
    expect((await run(first, large)).error?.message).toMatch(/of a transaction exceed/);
    expect((await run(second, large)).error?.message).toMatch(/all open transactions/);
    first.rollbackTo(1);
    await shown(second, large);
    expect([await commit(first), await commit(second)]).toEqual(["ok", "ok"]);
    expect(writer.rows("SELECT count(*) FROM note")).toEqual([[3]]);
  });

  test.each([{ replayMs: 0 }, { allReplaysMs: 0 }])(
    "past %j a transaction can only commit",
    async (limits) => {
      const open = writerOf(notes, limits).begin();
      await shown(open, large);
      await run(open, large);
      expect([endOf(await run(open, large)), await commit(open)]).toEqual(["too_large", "ok"]);
    },
  );

  test("a wait for a lock can be cancelled, and ends when the holder returns to a savepoint", async () => {
    const writer = writerOf(accounts);
    await commit(writer.begin(), "INSERT INTO account VALUES (1, 1)");
    const [holder, cancel] = [writer.begin(), new AbortController()];
    await lock(holder, 1);
    writer.restart();
    const waiting = [lock(writer.begin(), 1, cancel.signal), lock(writer.begin(), 1)];
    expect(endOf(await run(writer.begin(), "DELETE FROM account"))).toBe("locked");
    cancel.abort();
    holder.rollbackTo(0);
    expect((await Promise.all(waiting)).map(endOf)).toEqual(["cancelled", "ok"]);
  });

  test("a statement that writes very many rows locks their table", async () => {
    const writer = writerOf(accounts + notes);
    const rows = "WITH RECURSIVE r (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM r LIMIT 100010)";
    await shown(writer.begin(), `${rows} INSERT INTO account SELECT i, 0 FROM r`);
    expect(endOf(await run(writer.begin(), "INSERT INTO account VALUES (0, 0)"))).toBe("locked");
    expect(endOf(await run(writer.begin(), large))).toBe("ok");
  });

  test("a long transaction runs its log again only after other work, a savepoint or a restart", async () => {
    const writer = writerOf(notes + accounts, { keptFrom: 0 });
    const runs = vi.spyOn(StoreTransaction.prototype, "run");
    onTestFinished(() => runs.mockRestore());
    const open = writer.begin();
    const keys: unknown[] = [];
    const insert = async (): Promise<number> => {
      runs.mockClear();
      for (let i = 0; i < 100; i++)
        keys.push(...(await shown(open, "INSERT INTO note (body) VALUES ('') RETURNING id")));
      return runs.mock.calls.length;
    };
    expect([await insert(), await insert()]).toEqual([100, 100]);
    await commit(writer.begin(), "INSERT INTO account SELECT 1, count(*) FROM note");
    expect(await insert()).toBe(300);
    open.rollbackTo((keys.length = 50));
    expect(await insert()).toBe(150);
    writer.restart();
    expect([await insert(), await commit(open)]).toEqual([250, "ok"]);
    expect(writer.rows("SELECT id FROM note")).toEqual(keys);
    expect([writer.rows("SELECT n FROM account"), writer.store.sqlite.check()]).toEqual([
      [[0]],
      [],
    ]);
  });
});
