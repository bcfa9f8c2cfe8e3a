import { describe, expect, test } from "vitest";
import { actorId } from "../../../../core/base/ids.ts";
import type { Chunk, Op } from "../../../../core/node/store.ts";
import { writeAgain } from "../../../../core/node/write-again.ts";
import { traceChanges } from "../../../../core/trace/changes.ts";
import { SqliteStore } from "../../../../runtime/engine/store/sqlite-store.ts";
import { MemoryStore } from "../../../../sim/store/memory-store.ts";

const schema = [
  "CREATE TABLE kv (k TEXT NOT NULL PRIMARY KEY, v TEXT)",
  "CREATE TABLE visits (k TEXT NOT NULL PRIMARY KEY, n INTEGER COUNTER NOT NULL DEFAULT 0, v TEXT)",
];
const [former, fresh, peer] = ["a", "b", "c"].map((letter) => actorId(letter.repeat(32))) as [
  ReturnType<typeof actorId>,
  ReturnType<typeof actorId>,
  ReturnType<typeof actorId>,
];

const stores = {
  memory: (actor: typeof former) => new MemoryStore({ actor, schema }),
  sqlite: (actor: typeof former) => new SqliteStore({ path: ":memory:", actor, schema }),
};

describe.each(["memory", "sqlite"] as const)("a %s store", (kind) => {
  const open = stores[kind];

  test("AU05: rewrites its versions since that time, with the same timestamps", () => {
    const store = open(former);
    const write = (wallMs: number, ...ops: Op[]): void => void store.commit(wallMs, ops);
    for (let i = 0; i < 600; i++) write(1000 + i, ["insert", "kv", { k: `k${i}`, v: "1" }]);
    write(2000, ["update", "kv", { k: "k599" }, { v: "2" }], ["delete", "kv", { k: "k598" }]);
    store.renew(fresh);
    const before = store.summary();
    const again = writeAgain(store, former, 1100, 3000);
    expect(again).toHaveLength(501);
    expect(again.map(({ chunks }) => chunks[0]?.version)).toEqual(again.map((_, i) => i + 1));
    expect(again[0]?.chunks[0]?.hlc.ms).toBe(1100);
    expect(store.summary().rows).toBe(before.rows);
    // Its next version comes after them.
    const next = store.commit(3000, [["insert", "kv", { k: "next", v: "" }]]);
    expect(next).toMatchObject({ chunks: [{ actor: fresh, version: 502 }] });

    // Whoever has the first hundred, and another's versions of the other numbers, comes to hold the same rows.
    const other = open(peer);
    const chunks: Chunk[] = again.flatMap((version) => version.chunks);
    const old = store.serve([{ actor: former, from: 1, to: 100 }], Number.MAX_SAFE_INTEGER);
    other.receive(3000, [...old.chunks, ...chunks], []);
    if (next.type === "committed") other.receive(3000, next.chunks, []);
    expect(other.summary()).toEqual(store.summary());
  });

  test("AU05: leaves increments to the actor whose total has them", () => {
    const store = open(former);
    store.commit(1000, [["insert", "visits", { k: "a", n: 5, v: "x" }]]);
    store.commit(2000, [["update", "visits", { k: "a" }, { n: 7, v: "y" }]]);
    store.renew(fresh);
    const again = writeAgain(store, former, 2000, 3000);
    const old = store.serve([{ actor: former, from: 1, to: 2 }], Number.MAX_SAFE_INTEGER);
    const other = open(peer);
    other.receive(3000, [...old.chunks, ...again.flatMap(({ chunks }) => chunks)], []);
    expect(other.summary()).toEqual(store.summary());
    const eight = other.commit(4000, [["update", "visits", { k: "a" }, { n: 8 }]]);
    const chunks = eight.type === "committed" ? eight.chunks : [];
    expect(traceChanges(chunks)).toEqual([["visits", ["a"], 1, [["n", { add: 1 }]], former]]);
  });

  test("AU05: has nothing to write again where nothing was written", () => {
    const store = open(former);
    store.renew(fresh);
    expect(writeAgain(store, former, 0, 1000)).toEqual([]);
  });
});
