/** Columns with a custom merge policy, on SQLite stores. */
import fc from "fast-check";
import { beforeEach, expect, test } from "vitest";
import { type CustomPolicy, installPolicies } from "../../../../../../core/crdt/custom-policy.ts";
import { findUnseen } from "../../../../../../core/rejoin/unseen.ts";
import { writeUnseen } from "../../../../../../core/rejoin/write-unseen.ts";
import {
  failedVersions,
  missingInSchema,
  releaseQuarantined,
  retryFailed,
} from "../../../../../../runtime/engine/store/merge/quarantine.ts";
import type { SqliteStore } from "../../../../../../runtime/engine/store/sqlite-store.ts";
import { checkStoredPolicies } from "../../../../../../runtime/engine/writer/process/start/stored-policies.ts";
import { rebuild } from "../../../../../../runtime/engine/writer/rebuild/build-store.ts";
import { ask, collect, fullState, rows, sql, storeMaker, sync, t0, trySql } from "../stores.ts";

const open = storeMaker();
const table = "CREATE TABLE t (k INTEGER PRIMARY KEY, v TEXT /* patina: merge letters */, w TEXT)";
const plain = table.replace(/\/\*.*\*\//, "");

function join(a: string, b: string): string {
  if (/[^a-z]/.test(a + b)) throw new Error("not a letter");
  return [...new Set(a + b)].sort().join("");
}
const install = (more: Partial<CustomPolicy<string>> = {}) =>
  installPolicies({ letters: { join, version: "1", ...more } });
beforeEach(() => install());

const put = (v: string, k = 1) =>
  `INSERT INTO t (k, v) VALUES (${k}, '${v}') ON CONFLICT DO UPDATE SET v = excluded.v`;
const values = (store: SqliteStore) => ask(store, "SELECT v FROM t ORDER BY k").flat();
const pair = (schema = [table]) => [open("a", schema), open("b", schema)] as const;
const change = (store: SqliteStore, text: string) =>
  store.changeSchema(t0, [{ name: "s.sql", text }], { mayDrop: () => true });

function agree(...stores: SqliteStore[]): void {
  for (const from of [...stores, ...stores])
    for (const to of stores) if (from !== to) sync(from, to);
  for (const store of stores) {
    expect(store.check()).toEqual([]);
    expect(store.counts().quarantined).toBe(0);
    expect(fullState(store)).toEqual(fullState(stores[0] as SqliteStore));
  }
}

/** Gives a set other bytes with every join, even with itself. */
const unordered: Partial<CustomPolicy<string>> = {
  join: (a, b) => [...new Set(a + b)].reverse().join(""),
  equal: (a, b) => join(a, "") === join(b, ""),
};

test.each([
  ["a canonical form", {}],
  ["equal", unordered],
])(
  "CR31: any order of writes gives one state, which served versions, repair and a verified snapshot reproduce, with %s",
  async (_, policy) => {
    install(policy);
    const step = fc.tuple(fc.nat(2), fc.oneof(fc.nat(2), fc.stringMatching(/^[a-e]{1,2}$/)));
    await fc.assert(
      fc.asyncProperty(fc.array(step, { maxLength: 14, size: "max" }), async (steps) => {
        const stores = [...pair(), open("c", [table])] as const;
        const [a] = stores;
        // A store that signs keeps the contents that prove its rows.
        a.setSealer({ seal: () => new Uint8Array(1) });
        let all = "a";
        sql(a, put(all));
        for (const [at, what] of steps) {
          const store = stores[at] as SqliteStore;
          if (typeof what === "number") sync(stores[what] as SqliteStore, store);
          else {
            sql(store, put(what), `UPDATE t SET w = '${what}'`);
            all = join(all, what);
          }
        }
        agree(...stores);
        expect(values(a).map((value) => join(value as string, ""))).toEqual([all]);
        const [late, repaired, verified] = [
          open("d", [table]),
          open("e", [table]),
          open("f", [table]),
        ];
        a.checkpoint();
        agree(a, late);
        const end = new Uint8Array(0);
        repaired.mergeRows(t0, a.readRows("t", end, end, 1e6).rows);
        expect(repaired.tableDigests()).toEqual(a.tableDigests());
        collect(a);
        expect(await rebuild(a, verified, () => Promise.resolve(null))).toEqual({ type: "proven" });
        expect(fullState(verified)).toEqual(fullState(a));
      }),
      { seed: 1, numRuns: 12 },
    );
  },
);

test("CR31: concurrent writes are served until one write includes them", () => {
  const [a, b] = pair([
    "CREATE TABLE t (k INTEGER PRIMARY KEY, v TEXT /* patina: merge letters */)",
  ]);
  const served = () => {
    a.checkpoint();
    return a.serve(
      a.holdings().map(({ actor, head }) => ({ actor, from: 1, to: head })),
      1e6,
    ).chunks.length;
  };
  sql(a, put("w"));
  agree(a, b);
  sql(a, put("x"));
  sql(b, put("y"));
  agree(a, b);
  const before = served();
  sql(a, put("z"));
  expect(served()).toBe(before - 1);
});

test("CR31: a rebuilt node carries over the siblings of several actors", () => {
  const [a, b, c] = [...pair(), open("c", [table])];
  sql(a, put("a"));
  agree(a, b, c);
  sql(a, put("x"));
  sql(b, put("y"));
  sql(c, put("z"));
  sync(b, a);
  const into = open("d", [table]);
  sync(c, into);
  expect(writeUnseen(findUnseen(a, into, t0 + 1e4)).leftOut).toEqual([]);
  agree(into, c);
  expect(values(c)).toEqual(["axyz"]);
});

test.each([
  ["a plain table", table],
  ["whole rows", table.replace("t (", "t /* patina: whole rows */ (")],
  [
    "a counter and a unique column",
    table.replace("w TEXT", "w TEXT UNIQUE, n INTEGER COUNTER NOT NULL DEFAULT 0"),
  ],
  [
    "a trigger",
    `${table}; CREATE TRIGGER r AFTER UPDATE OF v ON t BEGIN UPDATE t SET w = coalesce(w, '') || '.' WHERE k = new.k; END`,
  ],
])("CR32: every write of a transaction is joined, with %s", (_, schema) => {
  const [a, b] = pair([schema]);
  sql(a, put("ba"), put("c"));
  sql(b, put("x"));
  agree(a, b);
  sql(b, "UPDATE t SET w = 'other'");
  sql(a, put("e"), put("d"), "UPDATE t SET v = NULL");
  agree(a, b);
  expect(values(b)).toEqual(["abcdex"]);
  sql(a, put("q"), "REPLACE INTO t (k, v) VALUES (1, 'z')");
  sql(b, put("m", 2));
  sql(b, "UPDATE t SET k = 3 WHERE k = 2");
  agree(a, b);
  expect(values(b)).toEqual(["z", "m"]);
});

test("CR32: a write fails whole if the policy throws, breaks a law or is missing, or the join breaks a CHECK", () => {
  const a = open("a", [table.replace("w TEXT", "CHECK (length(v) < 3)")]);
  sql(a, put("a"));
  const fails = (v: string, why: string) =>
    expect(trySql(a, "INSERT INTO t VALUES (0, NULL)", put(v))).toMatchObject({
      error: expect.stringContaining(why),
    });
  fails("1", "merge policy letters of column v failed: Error: not a letter");
  fails("bc", "CHECK");
  install({ join: (x, y) => x + y });
  fails("b", "not idempotent");
  install({ join: (_, y) => y });
  fails("b", "not commutative");
  installPolicies({});
  fails("b", "not loaded");
  expect(values(a)).toEqual(["a"]);
  expect(a.check()).toEqual([]);
});

test.each([
  ["is not loaded", () => installPolicies({})],
  ["has version 2 here, not 1", () => install({ version: "2" })],
  ["not a letter", () => install({ join: (x, y) => join(x, x === y ? y : "!") })],
])("CR33: a version waits until the policy is corrected: %s", (why, spoil) => {
  const [a, b] = [
    open("a", [table]),
    open("b", [table], { journal: { interrupted: null, merging() {} } }),
  ];
  sql(a, put("x"));
  sql(b, put("y"));
  spoil();
  sync(a, b);
  expect(JSON.stringify([missingInSchema(b.engine), failedVersions(b.engine, 1)])).toContain(why);
  expect(values(b)).toEqual(["y"]);
  install({ version: "2", accepts: ["1"] });
  retryFailed(b.engine);
  releaseQuarantined(b.engine, t0);
  agree(a, b);
  expect(values(b)).toEqual(["xy"]);
});

test("CR33: nodes whose files declare different policies take none of each other's writes", () => {
  const [a, b] = [open("a", [table]), open("b", [plain])];
  sql(a, put("x"));
  sql(b, put("y"));
  sync(a, b);
  sync(b, a);
  expect([a, b].map((one) => [values(one), one.counts().quarantined])).toEqual([
    [["x"], 1],
    [["y"], 1],
  ]);
});

test.each([
  ["a dropped column", table.replace(", w TEXT", "")],
  [
    "an added column",
    table.replace("w TEXT", "w TEXT, u TEXT /* patina: merge letters */ DEFAULT 'u'"),
  ],
  ["a new default", table.replace("*/", "*/ DEFAULT 'd'")],
  ["a new type", table.replace("v TEXT", "v BLOB")],
  ["a new key", table.replace("k INTEGER", "k TEXT")],
  ["a new name", table.replace("v TEXT", "u /* patina: was v */ TEXT")],
])("CR31: siblings and a concurrent write survive %s", (_, next) => {
  const [a, b] = pair([]);
  change(a, table);
  agree(a, b);
  sql(a, put("x"));
  sql(b, put("y"));
  agree(a, b);
  sql(a, put("q"));
  change(a, next);
  sql(b, put("z"));
  sync(a, b);
  Array.from(b.schemaChanges.carry(t0));
  sync(b, a);
  Array.from(a.schemaChanges.carry(t0));
  agree(a, b);
  expect(rows(a, "t")[0]?.[1]).toBe("qxyz");
});

test("CR33: a column gets a policy only if that takes its values, and can lose it again", () => {
  const [a, b] = pair([]);
  change(a, plain);
  sql(a, put("ba"), put("1", 2));
  expect(() => change(a, table)).toThrow("not a letter");
  sql(a, "DELETE FROM t WHERE k = 2");
  change(a, table);
  agree(a, b);
  sql(a, put("x"));
  sql(b, put("y"));
  agree(a, b);
  change(b, plain);
  agree(a, b);
  expect(values(a)).toEqual(["abxy"]);
});

test.each([
  ["an integer key", table],
  ["a text key", table.replace("k INTEGER", "k TEXT NOT NULL")],
  ["whole rows", table.replace("t (", "t /* patina: whole rows */ (")],
  [
    "a trigger",
    `${table}; CREATE TRIGGER r AFTER UPDATE OF k, v ON t BEGIN UPDATE t SET w = new.v WHERE k = new.k; END`,
  ],
])("CR32: a cell's writes follow its row from key to key, with %s", async (_, schema) => {
  const key = fc.integer({ min: 1, max: 3 });
  const kind = fc.constantFrom("put", "move", "move and edit", "delete");
  const transactions = fc.array(fc.tuple(kind, key, key), { minLength: 1, maxLength: 8 });
  const [a, b] = pair([schema]);
  await fc.assert(
    fc.asyncProperty(transactions, async (steps) => {
      sql(a, "DELETE FROM t", put("x", 1), put("y", 2));
      const model = new Map([
        [1, "x"],
        [2, "y"],
      ]);
      const statements = steps.map(([what, from, to], i) => {
        const [held, letter] = [model.get(from), "abcdefgh".charAt(i)];
        model.delete(from);
        if (what === "delete") return `DELETE FROM t WHERE k = ${from}`;
        if (what === "put") {
          model.set(from, join(held ?? "", letter));
          return put(letter, from);
        }
        if (held !== undefined) model.set(to, what === "move" ? held : join(held, letter));
        return `UPDATE OR REPLACE t SET k = ${to}${what === "move" ? "" : `, v = '${letter}'`} WHERE k = ${from}`;
      });
      sql(a, ...statements);
      expect(values(a)).toEqual([1, 2, 3].flatMap((k) => model.get(k) ?? []));
    }),
    { seed: 1, numRuns: 80 },
  );
  agree(a, b);
});

test.each(["v = 'b'", "v = 'b', k = k + 10"])(
  "CR32: a row that stands aside keeps every write: SET %s",
  (set) => {
    const [a, b] = pair([table.replace("w TEXT", "w TEXT UNIQUE")]);
    sql(a, "INSERT INTO t VALUES (1, 'x', 'same')");
    sql(b, "INSERT INTO t VALUES (2, 'y', 'same')");
    agree(a, b);
    expect(values(a)).toHaveLength(1);
    for (const k of [1, 2])
      sql(a, `UPDATE t SET v = 'a' WHERE k = ${k}`, `UPDATE t SET ${set} WHERE k = ${k}`);
    for (const k of [1, 2, 11, 12]) sql(a, `UPDATE t SET w = k WHERE k = ${k}`);
    agree(a, b);
    expect(values(b)).toEqual(["abx", "aby"]);
  },
);

test("CR35: stored writes of a version that is no longer accepted are reported until it is accepted or they are gone", () => {
  const a = open("a", [table]);
  const faultsWith = (policy: Partial<CustomPolicy<string>>) => {
    install(policy);
    return checkStoredPolicies(a);
  };
  const fault = [expect.stringContaining('add "1" to its accepts')];
  expect(faultsWith({ version: "0" })).toEqual([]);
  expect(faultsWith({ version: "1" })).toEqual([]);
  sql(a, put("x"));
  expect(faultsWith({ version: "2" })).toEqual(fault);
  expect(faultsWith({ version: "2" })).toEqual(fault);
  expect(faultsWith({ version: "2", accepts: ["1"] })).toEqual([]);
  expect(faultsWith({ version: "2" })).toEqual(fault);
  sql(a, "REPLACE INTO t (k, v) VALUES (1, 'x')");
  a.checkpoint();
  expect(faultsWith({ version: "2" })).toEqual([]);
  installPolicies({});
  expect(checkStoredPolicies(a)).toEqual([expect.stringContaining("not loaded")]);
});
