/** Schemas and SQL that every seed has of its own, schema files that reach nodes one by one, and the check that reads files. */
import { afterEach, describe, expect, test } from "vitest";
import { actorId } from "../../../../core/base/ids.ts";
import { sqliteStores } from "../../../../runtime/lab/disk/sqlite-disk.ts";
import { SqliteStore } from "../../../../runtime/engine/store/sqlite-store.ts";
import { EqualTables } from "../../../../sim/check/equal-tables.ts";
import { drawScenario } from "../../../../sim/random-schema/scenario.ts";
import { createRun, type Run } from "../../../../sim/run/run.ts";
import { parseScenario } from "../../../../sim/scenario/parse.ts";
import type { Fault, Scenario } from "../../../../sim/scenario/scenario.ts";
import type { FileLook } from "../../../../sim/store/store-factory.ts";
import { actorA, FakeContext, fakeNode, fakeStore, holds } from "../fake-cluster.ts";

const wallMs = 1_780_000_000_000;

describe("schemas that a seed draws", () => {
  test("SI32: are taken by the store, and so is each that follows", () => {
    const kinds = new Set<string>();
    const uniques: string[] = [];
    for (let i = 1; i <= 60; i++) {
      const { schema, faults } = drawScenario(`schema/${i}`);
      const later = faults.flatMap((fault) => (fault.kind === "schema" ? [fault.schema] : []));
      const store = new SqliteStore({ path: ":memory:", actor: actorId("a".repeat(32)), schema });
      for (const next of later) store.migrate(wallMs, next);
      store.close();
      for (const text of [schema, ...later].flat()) {
        for (const [word] of text.matchAll(features)) kinds.add(word.toUpperCase());
        if (text.startsWith("CREATE UNIQUE INDEX")) uniques.push(text);
      }
    }
    expect(kinds.size, [...kinds].join(", ")).toBe(featureList.length);
    // On expressions, and on some rows.
    for (const part of [/\(.*\(.*\)/, / WHERE /]) {
      expect(uniques.some((text) => part.test(text))).toBe(true);
    }
  });

  test("SI01: give the same run again, and others with another seed", () => {
    const traceHash = (seed: string): string => {
      const stores = sqliteStores();
      try {
        const run = createRun(drawScenario(seed), { seed, storeFactory: stores });
        run.step(Infinity);
        return run.result().traceHash;
      } finally {
        stores.dispose();
      }
    };
    expect(traceHash("one")).toBe(traceHash("one"));
    expect(traceHash("one")).not.toBe(traceHash("two"));
  });
});

/** What `docs/develop/tables.md` says that a schema file may have. */
const featureList = [
  "STORED VIRTUAL CHECK UNIQUE REFERENCES COLLATE STRICT COUNTER MAX MIN local".split(" "),
  [
    "FOREIGN KEY",
    "WITHOUT ROWID",
    "CREATE INDEX",
    "CREATE UNIQUE INDEX",
    "CREATE VIEW",
    "CREATE VIRTUAL",
  ],
  ["CREATE TRIGGER", "INSTEAD OF", "ON DELETE CASCADE", "ON UPDATE SET NULL"],
].flat();
const features = new RegExp(`\\b(${featureList.join("|")})\\b`, "gi");

describe("schema files that change", () => {
  const kv = "CREATE TABLE kv (k TEXT NOT NULL PRIMARY KEY, v TEXT)";
  const grown = [
    kv.replace("v TEXT", "v TEXT, n INTEGER DEFAULT 7"),
    "CREATE INDEX kv_n ON kv (n)",
  ];
  let stores = sqliteStores();
  afterEach(() => {
    stores.dispose();
    stores = sqliteStores();
  });

  function run(faults: readonly object[], workload: readonly object[]): Run {
    const json = { nodes: 3, durationMs: 4000, schema: [kv], faults, workload };
    const parsed = parseScenario(json, "schemas.json");
    if (!parsed.ok) throw new Error(parsed.error);
    const ran = createRun(parsed.scenario, { seed: "schemas", storeFactory: stores });
    ran.step(Infinity);
    return ran;
  }

  test("SI31: reach a node at their time, one that is down when it starts, and in the end everybody", () => {
    const sql = (atMs: number, node: number, text: string) => {
      return { kind: "sql", atMs, node, statements: [text] };
    };
    const ran = run(
      [
        { kind: "schema", atMs: 1000, node: 0, schema: grown },
        { kind: "crash", atMs: 1000, node: 1 },
        { kind: "schema", atMs: 1500, node: 1, schema: grown },
        { kind: "restart", atMs: 2000, node: 1 },
      ],
      [
        sql(500, 2, "INSERT INTO kv VALUES ('old', 'x')"),
        sql(1500, 0, "INSERT INTO kv (k, n) VALUES ('new', 1)"),
        sql(2500, 1, "UPDATE kv SET n = n + 1"),
        sql(2500, 2, "UPDATE kv SET n = 3"),
      ],
    );
    const { violations, writes, converged } = ran.result();
    expect(violations).toEqual([]);
    expect(converged).toBe(true);
    // Node 2 had no such column yet.
    expect(writes).toMatchObject({ acked: 3, failed: 1 });
    for (const { store } of ran.world.nodes) {
      expect([...(store?.rows("kv") ?? [])]).toEqual([
        ["new", null, 2],
        ["old", "x", 8],
      ]);
    }
  });

  test("SI13: an invalid schema is reported in one line, and a valid one round-trips", () => {
    const json = (schema: readonly string[]): object => {
      return { nodes: 1, durationMs: 10, faults: [{ kind: "schema", atMs: 1, node: 0, schema }] };
    };
    expect(parseScenario(json(["CREATE TABLE t (x)"]), "a.json")).toMatchObject({
      error: expect.stringMatching(/^a\.json: faults\[0\]\.schema: table t has no primary key/),
    });
    expect(parseScenario(json(["CREATE VIEW v AS SELECT 1"]), "a.json")).toMatchObject({
      error: "a.json: faults[0].schema: has no replicated table",
    });
    const { scenario } = parseScenario(json(grown), "a.json") as { scenario: Scenario };
    expect((scenario.faults[0] as Extract<Fault, { kind: "schema" }>).schema).toEqual(grown);
    expect(parseScenario(JSON.parse(JSON.stringify(scenario)), "a.json")).toMatchObject({
      scenario,
    });
  });
});

describe("comparing the database files of nodes", () => {
  const look = (parts: Partial<FileLook>): FileLook => ({
    tables: new Map([["kv", ["text 61", "text 62"]]]),
    searches: new Map([["kv_fts", ["a 1"]]]),
    conflicts: [],
    damage: [],
    ...parts,
  });

  function reports(looks: readonly FileLook[], versions: readonly number[] = [2, 2]): string[] {
    const context = new FakeContext();
    looks.forEach((one, n) => {
      const holdings = [holds(actorA, versions[n] as number)];
      const store = { ...fakeStore({ holdings }), look: () => one };
      context.nodes.push(fakeNode(n, { store, schema: ["x"] }));
    });
    new EqualTables(context).atEnd();
    return context.reports;
  }

  test.each([
    ["another type", { tables: new Map([["kv", ["text 61", "blob X'62'"]]]) }, /kv: text 62 there/],
    ["a row less", { tables: new Map([["kv", ["text 61"]]]) }, /text 62 there, nothing here/],
    ["a row more", { tables: new Map([["kv", ["text 61", "text 62", "x"]]]) }, /nothing there, x/],
    ["a word less", { searches: new Map([["kv_fts", []]]) }, /kv_fts: a 1 there, nothing here/],
    ["another conflict", { conflicts: ["unique"] }, /patina_conflicts: nothing there, unique here/],
    ["a file that is damaged", { damage: ["row 1 missing"] }, /SQLite finds row 1 missing/],
  ])("SI33: %s under equal versions is found", (_what, parts, told) => {
    expect(reports([look({}), look(parts)])).toEqual([expect.stringMatching(told)]);
  });

  test("SI33: equal tables pass, and nodes that hold other versions may differ", () => {
    expect(reports([look({}), look({})])).toEqual([]);
    expect(reports([look({}), look({ tables: new Map([["kv", []]]) })], [2, 3])).toEqual([]);
  });
});
