/** What clients get wrong, told by the store of a node: each is the client's own affair, and nothing of it stays. */
import { afterAll, describe, expect, test } from "vitest";
import { actorId, type NodeId } from "../../../../../../core/base/ids.ts";
import type { Value } from "../../../../../../core/crdt/value.ts";
import { NodeStore } from "../../../../../../runtime/engine/writer/process/node-store.ts";
import type {
  PlainResult,
  PlainStatement,
} from "../../../../../../runtime/engine/service/result.ts";
import { sql, storeMaker, sync, t0, trySql } from "../../store/stores.ts";

const schema = [
  `CREATE TABLE hits (page TEXT PRIMARY KEY NOT NULL, n INTEGER COUNTER NOT NULL DEFAULT 0);
   CREATE TABLE item (id INTEGER PRIMARY KEY, a INTEGER CHECK (a < 100), u TEXT UNIQUE, g AS (abs(a)), j TEXT);
   CREATE INDEX item_json ON item (json_extract(j, '$.x'));
   CREATE TABLE part (id INTEGER PRIMARY KEY, item INTEGER REFERENCES item);
   CREATE TABLE strict (id INTEGER PRIMARY KEY, i INT, t TEXT) STRICT;
   CREATE TABLE names (name TEXT PRIMARY KEY NOT NULL, v);
   CREATE TABLE own /* patina: local */ (n INTEGER PRIMARY KEY AUTOINCREMENT);
   CREATE VIEW pages AS SELECT page FROM hits;`,
];

const mistakes: readonly (readonly [sql: string, ...parameters: Value[]])[] = [
  // Types, ranges, counters
  ["UPDATE hits SET n = n + 0.1 WHERE page = 'home'"],
  ["UPDATE hits SET n = counter_reset('x') WHERE page = 'home'"],
  ["UPDATE hits SET n = n + 9223372036854775807 + 5 WHERE page = 'far'"],
  ["UPDATE hits SET n = n + 1 WHERE page = 'full'"],
  ["INSERT INTO hits VALUES ('new', 2.5)"],
  ["INSERT INTO hits VALUES ('new', ?)", ""],
  ["INSERT INTO hits VALUES ('new', x'31')"],
  ["INSERT INTO hits SELECT 'new', avg(n) FROM (SELECT 1 AS n UNION SELECT 2)"],
  ["INSERT INTO hits VALUES ('home', 1) ON CONFLICT DO UPDATE SET n = n - 1.5"],
  ["INSERT INTO strict VALUES (1, 'x', 'x')"],
  ["INSERT INTO strict VALUES (1, 1, x'00')"],
  ["INSERT INTO item (id) VALUES ('x')"],
  ["INSERT INTO names VALUES (CAST(x'FF41' AS TEXT), 1)"],
  ["UPDATE names SET name = CAST(x'FF41' AS TEXT)"],
  ["UPDATE names SET v = CAST(x'66FC72' AS TEXT)"],
  // Constraints
  ["INSERT INTO item (id, a) VALUES (9, 100)"],
  ["INSERT INTO item (id, u) VALUES (9, 'taken')"],
  ["INSERT INTO item (id) VALUES (1)"],
  ["INSERT INTO part VALUES (1, 99)"],
  ["INSERT INTO hits VALUES (NULL, 1)"],
  ["INSERT OR ROLLBACK INTO item (id) VALUES (1)"],
  ["INSERT OR FAIL INTO item (id) VALUES (8), (1)"],
  // Expressions
  ["SELECT abs(-9223372036854775807 - 1)"],
  ["INSERT INTO item (id, a) VALUES (9, -9223372036854775807 - 1)"],
  [
    "INSERT INTO item (id, a) SELECT 9, sum(n) FROM (SELECT 9223372036854775807 AS n UNION SELECT 1)",
  ],
  ["INSERT INTO item (id, j) VALUES (9, '{')"],
  ["UPDATE item SET j = json_set('{', '$.x', 1)"],
  ["INSERT INTO names SELECT value, 1 FROM json_each('[1, 2, {')"],
  ["INSERT INTO names VALUES ('x', zeroblob(3000000000))"],
  ["INSERT INTO names VALUES ('x', zeroblob(70000000))"],
  ["SELECT 'a' LIKE 'b' ESCAPE 'long'"],
  ["SELECT 'a' REGEXP 'b'"],
  ["SELECT load_extension('x')"],
  // Names, syntax, statements
  ["INSERT INTO nothing VALUES (1)"],
  ["UPDATE hits SET m = 1"],
  ["UPDATE item SET g = 1"],
  ["INSERT INTO pages VALUES ('x')"],
  ["INSERT INTO patina_state VALUES (1)"],
  ["DELETE FROM sqlite_schema"],
  ["UPDATE names SET rowid = 77"],
  ["SELEC 1"],
  [""],
  ["SELECT 'open"],
  ["SELECT 1; SELECT 2"],
  ["RELEASE nothing"],
  ["PRAGMA journal_mode = DELETE"],
  ["COMMIT"],
  [`SELECT ${"1 + ".repeat(5000)}1`],
  // Parameters
  ["INSERT INTO names VALUES (?, ?)", "x"],
  ["INSERT INTO names VALUES (?, ?)", "x", 1, 2],
  ["INSERT INTO names VALUES (:a, :b)", "x", 1],
];

describe("a client's mistake", () => {
  const id = "a".repeat(32);
  const options = { path: ":memory:", actor: actorId(id), node: id as NodeId, schema };
  const store = new NodeStore(options, () => {});
  afterAll(() => store.sqlite.close());
  let group = 0;

  function run(...members: (readonly PlainStatement[])[]): PlainResult[] {
    const all = members.map((statements) => ({ statements, deadlineMs: null, key: null }));
    return store.groups.run(t0 + group, group++, all).results;
  }

  test("is reported as such, changes nothing, and the rest of its group is committed", () => {
    const before = [
      "INSERT INTO hits VALUES ('home', 3), ('far', -9223372036854775807), ('full', 9223372036854775807)",
      "INSERT INTO item (id, u, j) VALUES (1, 'taken', '{}')",
      "INSERT INTO names VALUES ('\ufffdA', 1)",
      "INSERT INTO own VALUES (9223372036854775807)",
    ];
    expect(run(before.map((sql) => [sql, []]))[0]).toMatchObject({ type: "committed" });
    const state = store.sqlite.tableDigests();
    const all = [...mistakes, ["INSERT INTO own DEFAULT VALUES"] as const];
    for (const [sql, ...parameters] of all) {
      const bad: PlainStatement[] = [
        ["INSERT INTO names VALUES ('with it', 1)", []],
        [sql, parameters],
      ];
      for (const statements of [bad, bad.slice(1)]) {
        const [good, result] = run([["DELETE FROM names WHERE name = ?", ["none"]]], statements);
        const where = sql.slice(0, 100);
        expect([where, good?.type, result?.type]).toEqual([where, "committed", "failed"]);
        if (result?.type !== "failed") continue;
        expect([where, result.error.code, result.error.message]).toEqual([
          where,
          expect.stringMatching(/^(sql|refused)$/),
          expect.stringMatching(/./),
        ]);
      }
      expect([sql, store.sqlite.tableDigests()]).toEqual([sql, state]);
    }
    expect(store.sqlite.check()).toEqual([]);
  });

  test("in a counter or a text comes with what to write instead", () => {
    for (const sql of [
      "UPDATE hits SET n = n + 0.1 WHERE page = 'home'",
      "UPDATE hits SET n = n + 9223372036854775807 + 5 WHERE page = 'far'",
      "UPDATE names SET v = CAST(x'66FC72' AS TEXT)",
    ]) {
      const [result] = run([[sql, []]]);
      expect(result).toMatchObject({ type: "failed", error: { hint: expect.stringMatching(/./) } });
    }
  });
});

describe("an invalid counter value", () => {
  const open = storeMaker();

  test("is a mistake also where a timestamp from the far future has the whole transaction looked at beforehand", () => {
    const [ahead, store] = [open("a", schema), open("b", schema)];
    ahead.transact(t0 + 86_400_000, (transaction) => {
      transaction.run("INSERT INTO hits VALUES ('home', 3)", []);
    });
    sync(ahead, store);
    const bad = trySql(
      store,
      "INSERT INTO hits VALUES ('a', 1)",
      "UPDATE hits SET n = counter_reset('x') WHERE page = 'home'",
    );
    expect(bad).toMatchObject({ type: "failed", code: "SQLITE_MISMATCH" });
    sql(store, "UPDATE hits SET n = n + 1 WHERE page = 'home'");
    expect([...store.rows("hits")]).toEqual([["home", 4]]);
  });
});
