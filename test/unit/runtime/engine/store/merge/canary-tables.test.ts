/** Versions that some nodes apply first, and the others hold back until they are released. */
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import type { Chunk } from "../../../../../../core/node/store.ts";
import type { CanaryOrder } from "../../../../../../runtime/engine/service/node-service.ts";
import { quarantinedVersions } from "../../../../../../runtime/engine/store/merge/quarantine.ts";
import type { SqliteStore } from "../../../../../../runtime/engine/store/sqlite-store.ts";
import { canariesOf, carryOut } from "../../../../../../runtime/engine/writer/process/canaries.ts";
import { testFolder } from "../../../../../support/folders.ts";
import { fullState, rows, sql, storeMaker, sync, t0 } from "../stores.ts";

const schema = [
  "CREATE TABLE kv (k TEXT NOT NULL PRIMARY KEY, v TEXT)",
  "CREATE TABLE other (id INTEGER PRIMARY KEY)",
];

describe("canary tables", () => {
  const make = storeMaker();
  const open = (letter: string, more: object = {}): SqliteStore =>
    make(letter, schema, { name: letter, ...more });
  const order = (
    store: SqliteStore,
    what: CanaryOrder["order"],
    first: readonly string[] = [],
  ): readonly Chunk[] => {
    const { ops } = carryOut(store, { order: what, tables: ["KV"], first });
    const outcome = store.schemaChanges.own.writeOrders(t0, ops);
    if (outcome.type === "failed") throw new Error(outcome.error);
    return outcome.chunks;
  };

  test("CN01, OR05: canary nodes apply a version, and all others hold it back with its actor's later ones of the same tables", () => {
    const [a, b, c] = [open("a"), open("b"), open("c")];
    const old = sql(c, "INSERT INTO kv VALUES ('old', '1')");
    a.receive(t0, old, []);
    const started = order(a, "start", ["a"]);
    for (const store of [b, c]) store.receive(t0, started, []);
    // What was written before the order comes late.
    b.receive(t0, old, []);
    const canary = sql(c, "INSERT INTO kv VALUES ('new', '0')");
    const plain = sql(c, "INSERT INTO other VALUES (2)");
    const mixed = sql(c, "UPDATE kv SET v = '1'", "INSERT INTO other VALUES (1)");
    const behind = sql(c, "DELETE FROM other WHERE rowid = 2");
    for (const store of [a, b]) store.receive(t0, [...canary, ...plain, ...mixed, ...behind], []);
    const all = [
      ["new", "1"],
      ["old", "1"],
    ];
    expect([a, b, c].map((store) => rows(store, "kv"))).toEqual([all, [["old", "1"]], all]);
    expect([a, b].map((store) => rows(store, "other"))).toEqual([[[1]], [[2]]]);
    expect([a, b].map(canariesOf)).toEqual([
      [{ table: "kv", first: ["a"], held: 0 }],
      [{ table: "kv", first: ["a"], held: 3 }],
    ]);
    expect(b.counts().quarantined).toBe(0);
    expect(b.holdings()).toEqual(a.holdings());
    expect(b.check()).toEqual([]);
  });

  test("CN02: a released version gives the same rows as if applied at once, and later versions are held back again", () => {
    const [a, b, c] = [open("a"), open("b"), open("c")];
    const started = order(a, "start", ["a"]);
    for (const store of [b, c]) store.receive(t0, started, []);
    for (const k of ["x", "y", "x"]) {
      sql(c, ["INSERT INTO kv VALUES (?, 'c') ON CONFLICT DO UPDATE SET v = v || 'c'", k]);
    }
    sync(c, a);
    sync(c, b);
    sql(b, "INSERT INTO kv VALUES ('x', 'b')", "DELETE FROM kv WHERE k = 'y'");
    sync(b, a);
    const released = order(a, "release");
    const late = sql(a, "INSERT INTO kv VALUES ('z', 'a')");
    for (const store of [b, c]) store.receive(t0, [...released, ...late], []);
    expect(rows(b, "kv")).toEqual(rows(a, "kv").filter(([k]) => k !== "z"));
    expect(canariesOf(b)).toEqual([{ table: "kv", first: ["a"], held: 1 }]);
    const stopped = order(b, "stop");
    for (const store of [a, c]) store.receive(t0, stopped, []);
    sync(b, c);
    expect([b, c].map(fullState)).toEqual([a, a].map(fullState));
    expect([a, b, c].map(canariesOf)).toEqual([[], [], []]);
    expect(quarantinedVersions(b.engine)).toEqual([]);
    expect([a, b, c].flatMap((store) => store.check())).toEqual([]);
  });

  test("CN03: a version with a hold time is applied automatically when it expires, and not before", () => {
    const [a, b] = [open("a"), open("b")];
    const { ops } = carryOut(a, { order: "start", tables: ["kv"], first: ["a"], after: 600 });
    const started = a.schemaChanges.own.writeOrders(t0, ops);
    if (started.type === "failed") throw new Error(started.error);
    b.receive(t0, started.chunks, []);
    const write = (ms: number, k: string): void => {
      const outcome = a.commit(ms, [["insert", "kv", { k }]]);
      if (outcome.type === "committed") b.receive(ms, outcome.chunks, []);
    };
    write(t0 + 1000, "x");
    write(t0 + 2000, "y");
    const shown = (ms: number): unknown => {
      b.schemaChanges.follower.releaseDue(ms);
      return rows(b, "kv").map(([k]) => k);
    };
    expect(shown(t0 + 600_999)).toEqual([]);
    expect(shown(t0 + 601_001)).toEqual(["x"]);
    expect(canariesOf(b)).toEqual([{ table: "kv", first: ["a"], held: 1, after: 600 }]);
    // An operator who looks closer stops the clock, and starts it again.
    b.receive(t0, order(a, "start", ["a"]), []);
    expect(shown(t0 + 900_000)).toEqual(["x"]);
    const again = a.schemaChanges.own.writeOrders(t0 + 900_000, ops);
    if (again.type === "committed") b.receive(t0 + 900_000, again.chunks, []);
    expect(shown(t0 + 900_000)).toEqual(["x", "y"]);
    expect(fullState(b)).toEqual(fullState(a));
    expect(b.check()).toEqual([]);
  });

  test("CN04: an order from a clock that is far ahead does not release the writes until then", () => {
    const [a, b, c] = [open("a"), open("b"), open("c")];
    a.commit(t0 + 3e10, [["insert", "kv", { k: "next year" }]]);
    b.receive(t0, order(a, "start", ["a"]), []);
    const outcome = c.commit(t0 + 1000, [["insert", "kv", { k: "held" }]]);
    if (outcome.type === "committed") b.receive(t0 + 1000, outcome.chunks, []);
    expect(outcome.type).toBe("committed");
    expect(rows(b, "kv")).toEqual([]);
  });

  test("CN04: a version timestamped far in the future is not held back until then", () => {
    const [a, b] = [open("a"), open("b")];
    b.receive(t0, order(a, "start", ["a"]), []);
    for (const [k, ms] of [
      ["soon", t0 + 20_000],
      ["next year", t0 + 3e10],
    ] as const) {
      const actor = k === "soon" ? a : open("c");
      const outcome = actor.commit(ms, [["insert", "kv", { k }]]);
      if (outcome.type === "committed") b.receive(t0, outcome.chunks, []);
    }
    expect(rows(b, "kv")).toEqual([["next year", null]]);
    expect(b.check()).toEqual([]);
  });

  test("CN01: a start keeps holding back, unless the node is one of the first by now; files still change the schema", () => {
    const dir = testFolder();
    const a = open("a");
    const path = join(dir, "b.db");
    const b = open("b", { path });
    b.receive(t0, order(a, "start", ["a"]), []);
    b.receive(t0, sql(a, "INSERT INTO kv VALUES ('x', '1')"), []);
    b.close();
    const again = open("b", { path });
    expect(rows(again, "kv")).toEqual([]);
    again.migrate(t0, [...schema, "CREATE TABLE more (id INTEGER PRIMARY KEY)"]);
    expect(again.tables.map(({ name }) => name)).toEqual(["kv", "more", "other"]);
    expect(rows(again, "kv")).toEqual([]);
    again.close();
    const renamed = make("b", null, { name: "a", path });
    expect(rows(renamed, "kv")).toEqual([["x", "1"]]);
    expect(renamed.check()).toEqual([]);
  });
});
