/** Canary tables that are started, released and stopped anywhere, amid writes that come in any order: in the end all is as if there had been none. */
import fc from "fast-check";
import { expect, test } from "vitest";
import { actorId } from "../../../core/base/ids.ts";
import type { Chunk, CommitOutcome, Op } from "../../../core/node/store.ts";
import { SqliteStore } from "../../../runtime/engine/store/sqlite-store.ts";
import { canariesOf, carryOut } from "../../../runtime/engine/writer/process/canaries.ts";
import { deep } from "../../depth.ts";
import { anyThresholds } from "../arbitraries.ts";

const t0 = 1_780_000_000_000;
const names = ["a", "b", "c"];
const schema = [
  "CREATE TABLE kv (k INTEGER PRIMARY KEY, v TEXT, n INTEGER COUNTER NOT NULL DEFAULT 0)",
  "CREATE TABLE part (id INTEGER PRIMARY KEY, k INTEGER UNIQUE)",
];

const step = fc.record({
  at: fc.nat(2),
  hears: fc.nat(2),
  what: fc.constantFrom(
    "kv",
    "kv",
    "part",
    "both",
    "delete",
    "checkpoint",
    "start",
    "release",
    "stop",
  ),
  n: fc.nat(3),
});

test("CN02: whatever is held back and released meanwhile, all nodes end with the rows of one that never held anything", () => {
  fc.assert(
    fc.property(fc.array(step, { maxLength: 40 }), anyThresholds, (steps, thresholds) => {
      const make = (name: string): SqliteStore =>
        new SqliteStore({
          path: ":memory:",
          thresholds,
          actor: actorId(name.repeat(32)),
          schema,
          name,
        });
      const stores = names.map(make);
      // It goes first for every order.
      const plain = make("d");
      const log: Chunk[] = [];
      let wallMs = t0;
      const take = (outcome: CommitOutcome): void => {
        if (outcome.type === "committed") log.push(...outcome.chunks);
      };
      const order = (store: SqliteStore, what: "start" | "release" | "stop", n: number): void => {
        const tables = n % 2 === 0 ? ["kv"] : ["kv", "part"];
        const { ops } = carryOut(store, { order: what, tables, first: ["d", names[n] ?? "d"] });
        if (ops.length > 0) take(store.schemaChanges.own.writeOrders(wallMs, ops));
      };
      try {
        for (const { at, hears, what, n } of steps) {
          const store = stores[at] as SqliteStore;
          wallMs++;
          const kv: Op = ["upsert", "kv", { k: n, v: `${wallMs}` }];
          const part: Op = ["upsert", "part", { id: n, k: wallMs % 3 }];
          if (what === "kv") take(store.commit(wallMs, [kv]));
          else if (what === "part") take(store.commit(wallMs, [part]));
          else if (what === "both") take(store.commit(wallMs, [kv, part]));
          else if (what === "delete") take(store.commit(wallMs, [["delete", "kv", { k: n }]]));
          else if (what === "checkpoint") store.checkpoint();
          else order(store, what, n);
          stores[hears]?.receive(wallMs, n === 0 ? log.toReversed() : log, []);
        }
        const all = [...stores, plain];
        for (const store of all) store.receive(wallMs, log, []);
        order(plain, "stop", 1);
        for (const store of all) store.receive(wallMs, log, []);
        const looks = all.map((store) => ({
          rows: schema.map((_, i) => [...store.rows(i === 0 ? "kv" : "part")]),
          summary: store.summary(),
          canaries: canariesOf(store),
          quarantined: store.counts().quarantined,
          problems: store.check(),
        }));
        for (const look of looks) expect(look).toEqual(looks[3]);
        expect(looks[3]).toMatchObject({ canaries: [], quarantined: 0, problems: [] });
      } finally {
        for (const store of [...stores, plain]) store.close();
      }
    }),
    { numRuns: deep(14) },
  );
});
