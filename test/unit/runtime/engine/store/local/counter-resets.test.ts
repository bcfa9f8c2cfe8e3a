/** Several nodes assign to a counter at once. */
import fc from "fast-check";
import { expect, test } from "vitest";
import type { CommitOutcome } from "../../../../../../core/node/store.ts";
import { storedObjects } from "../../../../../../core/schema/schema-source.ts";
import { failingCounterTriggers } from "../../../../../../runtime/engine/store/schema/counter-triggers.ts";
import type { Parameters } from "../../../../../../runtime/engine/store/local/local-transaction.ts";
import type { SqliteStore } from "../../../../../../runtime/engine/store/sqlite-store.ts";
import { operator } from "../../../../../../runtime/engine/rights/authenticator.ts";
import { withoutPrefixes } from "../../../../../../runtime/engine/service/result.ts";
import type {
  Parsed,
  Query,
  SessionFacts,
} from "../../../../../../runtime/front/postgres/sql/statement.ts";
import { Translator } from "../../../../../../runtime/front/postgres/sql/translator.ts";
import { ask, fullState, sql, storeMaker, sync, t0, trySql } from "../stores.ts";
import { withUnnamedInserts } from "../../../../../support/unnamed-inserts.ts";

const open = storeMaker();
const schema = `
  CREATE TABLE hits (k TEXT PRIMARY KEY, win INTEGER, cap INTEGER, n INTEGER COUNTER NOT NULL DEFAULT 0);
  CREATE TABLE request (id INTEGER PRIMARY KEY, win INTEGER);
  CREATE TRIGGER limited AFTER INSERT ON request BEGIN
    UPDATE hits SET n = iif(win < NEW.win, n + 2, n + 1), win = NEW.win;
  END;
  CREATE TRIGGER refilled AFTER DELETE ON request BEGIN UPDATE hits SET n = counter_reset(OLD.win); END;`;
const set = (assignments: string) => `UPDATE hits SET ${assignments}`;
const upsert = (value: string) =>
  `INSERT INTO hits VALUES ('k', 1, 0, 7) ON CONFLICT (k) DO UPDATE SET n = ${value}`;
const refusal = "column n of hits is a counter, and can only be added to or reset";

/** These are valid in both dialects. */
const portable: [string, number][] = [
  [set("n = counter_reset(21)"), 21],
  [set("(win, n) = (2, COUNTER_RESET(n + 5))"), 25],
  [set("n = counter_reset(v.n) FROM (SELECT 22 AS n) v"), 22],
  [upsert("counter_reset(excluded.n + 14)"), 21],
  [upsert("excluded.n + hits.n"), 41],
  [set("n = n"), 20],
  [set("n = n - 20"), -40],
  [set("win = 2, n = 1 + (n + cap) - 50"), 23],
  [set("n = coalesce(n, 0) + 1"), 23],
  [set("n = CAST(n + 1.0 AS INTEGER)"), 23],
  [set("n = n - CASE WHEN win = 1 THEN 20 ELSE 0 END"), -40],
  [set("n = CASE WHEN n < cap THEN n + 2 ELSE n END"), 26],
  [set("n = hits.n + v.n FROM (SELECT 22 AS n) v"), 86],
  ["UPDATE hits AS h SET n = h.n + hits.win FROM hits", 23],
];
const unclear = [
  set("n = 0"),
  set("n = 20"),
  set("win = 2, cap = 50, n = 25 WHERE win < 2"),
  set("(win, n) = (2, 25)"),
  set("n = cap"),
  set("n = n * 2"),
  set("n = 100 - n"),
  set("n = -n"),
  set("n = (SELECT n + 1 FROM hits)"),
  set("n = coalesce(n + win, 0)"),
  set("n = CASE WHEN win < 2 THEN 1 ELSE n + 1 END"),
  set("n = v.n + 1 FROM (SELECT 22 AS n) v"),
  set("n = v.n FROM (SELECT 22 AS n) v WHERE false"),
  "UPDATE hits AS h SET n = hits.n + 1 FROM hits",
  upsert("excluded.n"),
];

function merged(stores: readonly SqliteStore[]): unknown {
  const [first] = stores as [SqliteStore];
  for (const from of stores) for (const to of stores) if (from !== to) sync(from, to);
  for (const store of stores) expect(fullState(store)).toEqual(fullState(first));
  return ask(first, "SELECT n FROM hits")[0]?.[0];
}

function atTwenty(stores = ["a", "b", "c"].map((name) => open(name, [schema]))): SqliteStore[] {
  sql(stores[0] as SqliteStore, "REPLACE INTO hits VALUES ('k', 1, 50, 5)");
  merged(stores);
  for (const store of stores) sql(store, set("n = n + 5"));
  expect(merged(stores)).toBe(20);
  return stores;
}

test.each<[string, number, Parameters?]>([
  ...portable,
  [`${set("n = counter_reset(7)")}; ${set("n = n + 1")}`, 10],
  ["INSERT INTO request (win) VALUES (21); DELETE FROM request", 21],
  ["INSERT INTO request (win) VALUES (2)", 26],
  ["INSERT INTO request (win) VALUES (1)", 23],
  [set("n = n - min(n, ?)"), 5, [5]],
  [set("n = counter_reset(?)"), 0, [0]],
])("CR30: at 20 on three nodes, %s gives %i", (text, expected, parameters = []) => {
  const stores = atTwenty();
  for (const store of stores)
    store.transact(t0, (transaction) => {
      for (const statement of text.split(";")) transaction.run(statement, parameters);
    });
  expect(merged(stores)).toBe(expected);
});

const translator = await Translator.load(() => ({ statements: schema.split(";", 1), version: 1 }));

function runAsPostgres(store: SqliteStore, text: string): CommitOutcome {
  const query = translator.translate(translator.parse(text)[0] as Parsed, [], operator) as Query;
  const bound = query.bind([2], {} as SessionFacts);
  return store.transact(
    t0,
    (transaction) => void transaction.run(bound.sql, withoutPrefixes(bound.parameters)),
  );
}

test.each([
  ...portable,
  [set("n = counter_reset(v.x + $1) FROM (SELECT 22 AS x) v RETURNING v.x"), 24],
  [set("n = n + v.x FROM (SELECT 22 AS x) v RETURNING v.x"), 86],
  [set("n = n - least(n, $1)"), 14],
  [set("n = n - 10 * $1"), -40],
])("CR30: in PostgreSQL's dialect, %s gives %i", (text, expected) => {
  const stores = atTwenty();
  for (const store of stores) expect(runAsPostgres(store, text)).not.toHaveProperty("error");
  expect(merged(stores)).toBe(expected);
});

test("CR30: an assignment that neither adds nor resets is refused in both dialects, with what to write", () => {
  const store = open("a", [schema]);
  const refused = { error: refusal, hint: expect.stringContaining("n = counter_reset(value)") };
  for (const text of unclear) expect(trySql(store, text), text).toMatchObject(refused);
  const ofPostgres = [set("n = $1"), set("n = v.x FROM (SELECT 22 AS x) v RETURNING v.x")];
  for (const text of [...unclear, ...ofPostgres])
    expect(runAsPostgres(store, text), text).toMatchObject(refused);
});

test("CR30: a schema with such an assignment in a trigger loads, and the trigger fails", () => {
  const trigger = `CREATE TRIGGER odd AFTER UPDATE ON request BEGIN ${set("n = NEW.win")}; END`;
  const store = open("a", [schema, trigger]);
  sql(store, "INSERT INTO request VALUES (1, 1)");
  expect(trySql(store, "UPDATE request SET win = 5")).toMatchObject({
    error: `trigger odd: ${refusal}`,
  });
  expect(ask(store, "SELECT win FROM request")).toEqual([[1]]);
  expect(failingCounterTriggers(storedObjects([schema, trigger]))).toMatchObject([{ name: "odd" }]);
});

test("CR30: a reset to the value that the counter has wins over an earlier reset", () => {
  const stores = atTwenty();
  for (const [i, value] of [50, 20].entries())
    sql(stores[i] as SqliteStore, set(`n = counter_reset(${value})`));
  expect(merged(stores)).toBe(20);
});

test("CR30: the counter of a row that stands aside is reset like any other", () => {
  const text =
    "CREATE TABLE t (id INTEGER PRIMARY KEY, u UNIQUE, n INTEGER COUNTER NOT NULL DEFAULT 0)";
  const [a, b] = [open("a", [text]), open("b", [text])];
  for (const [i, store] of [a, b].entries()) sql(store, `INSERT INTO t VALUES (${i}, 'same', 10)`);
  sync(a, b);
  sync(b, a);
  for (const store of [a, b]) sql(store, "UPDATE t SET n = counter_reset(100)");
  sync(a, b);
  expect(ask(b, "SELECT n FROM t UNION ALL SELECT n FROM patina_aside_t")).toEqual([[100], [100]]);
});

test.each([
  set("n = counter_reset(0) + 1"),
  set("n = iif(win, counter_reset(5), n)"),
  set("win = counter_reset(0)"),
  "INSERT INTO hits VALUES ('k', 1, 1, counter_reset(5))",
])("CR30: %s is refused, also in a trigger", (text) => {
  expect(() => sql(open("a", [schema]), text)).toThrow("must be the whole value");
  const trigger = `CREATE TRIGGER odd AFTER UPDATE ON request BEGIN ${text}; END`;
  expect(() => open("b", [schema, trigger])).toThrow("must be the whole value");
});

test("CR30: a counter ends at its last reset plus the increments that this had not seen", () => {
  const stores = atTwenty();
  let nowMs = t0 + 1e6;
  const step = fc.tuple(fc.constantFrom("add", "reset", "both", "sync"), fc.nat(2), fc.nat(2));
  const property = fc.property(fc.array(step, { maxLength: 24, size: "max" }), (steps) => {
    atTwenty(stores);
    // Each increment is another bit, so a sum is also a set.
    const seen = [0, 0, 0];
    let [start, all, cleared] = [20, 0, 0];
    steps.forEach(([kind, at, from], i) => {
      const store = stores[at] as SqliteStore;
      if (kind === "sync") {
        if (from !== at) sync(stores[from] as SqliteStore, store);
        seen[at] = (seen[at] ?? 0) | (seen[from] ?? 0);
        return;
      }
      store.transact((nowMs += 1000), (transaction) => {
        if (kind !== "add") {
          [start, cleared] = [(i + 1) * 2 ** 30, seen[at] ?? 0];
          transaction.run(set(`n = counter_reset(${start}), win = ${i + 2} WHERE win < ${i + 2}`));
        }
        if (kind === "reset") return;
        transaction.run(set("n = n + ?"), [2 ** i]);
        [all, seen[at]] = [all + 2 ** i, (seen[at] ?? 0) + 2 ** i];
      });
    });
    expect(merged(stores)).toBe(start + all - cleared);
  });
  fc.assert(property, { numRuns: 20 });
  for (const store of stores) expect(store.check()).toEqual([]);
});

test.each([false, true])(
  "CR28: a reset in the transaction that inserts the row is its initial value (named generations: %s)",
  (isNamed) => {
    const stores = ["a", "b"].map((letter) => open(letter, [schema]));
    const write = (store: (typeof stores)[number]) =>
      sql(
        store,
        "INSERT OR IGNORE INTO hits VALUES ('k', 0, 0, 0)",
        set("n = counter_reset(100), win = 1 WHERE win < 1"),
        set("n = n - 1"),
      );
    if (isNamed) stores.forEach(write);
    else withUnnamedInserts(() => stores.forEach(write));
    expect(merged(stores)).toBe(98);
  },
);
