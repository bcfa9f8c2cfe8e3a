/** Named generations: what inserts, deletes and updates of one key by several actors come to, with and without purges. */
import { describe, expect, test } from "vitest";
import type { ActorId } from "../../core/base/ids.ts";
import type { Chunk, Op, Store } from "../../core/node/store.ts";
import { VersionSet } from "../../core/sync/version-set.ts";
import { encodeCensus } from "../../core/wire/census.ts";
import { decodeChanges } from "../../core/wire/changes.ts";
import { decodeSlots } from "../../core/wire/row-state.ts";
import {
  alice,
  bob,
  carol,
  commit,
  deliver,
  dora,
  fullState,
  receive,
  rows,
  timestamp,
  sync,
  t0,
} from "./actors.ts";
import { opener } from "./opened.ts";
import type { StoreUnderTest } from "./store-contract.ts";
import { withUnnamedInserts } from "../support/unnamed-inserts.ts";

const schema = [
  "CREATE TABLE kv (k TEXT NOT NULL PRIMARY KEY, v TEXT, n INTEGER COUNTER NOT NULL DEFAULT 0, hi INTEGER MAX)",
];
const k = "k";
const insert = (row: object = {}): Op => ["insert", "kv", { k, ...row }];
const update = (set: object): Op => ["update", "kv", { k }, { ...set }];
const remove: Op = ["delete", "kv", { k }];

function syncAll(...stores: Store[]): void {
  for (const from of stores) for (const to of stores) if (to !== from) sync(from, to, t0);
}

/** A round of these stores, after which each forgets what it may. */
function purge(...stores: Store[]): void {
  for (const store of stores) {
    const stable = VersionSet.heldIn(store.holdings()).ranges();
    const era = store.collection.era + 1;
    store.keepCollection({ era, stable, members: [], free: true, erases: true, agreed: null });
    while (store.forgetDead(3));
    store.checkpoint();
  }
}

/** The causal length of each slot that counts. */
function slots(store: Store): number[] {
  const none = new Uint8Array(0);
  const states = store.readRows("kv", none, none, 1e6).rows;
  return states.flatMap(decodeSlots).map(({ causalLength }) => causalLength);
}

function contents(store: Store): number {
  return store.serve(VersionSet.heldIn(store.holdings()).ranges(), 1e9).chunks.length;
}

/** Carol's first version: none of the generations of Alice's first version is alive, except those of these keys. */
function census(...keys: string[]): Chunk[] {
  return censusOf(1, keys);
}

function censusOf(version: number, keys: string[]): Chunk[] {
  const survivors = keys.map((key) => ({
    table: "kv",
    key: [key],
    inserter: alice,
    causalLength: 1,
    cells: [],
  }));
  const payloads = encodeCensus(
    { versions: [{ actor: alice, from: version, to: version }], survivors },
    1024,
  );
  const count = payloads.length;
  return payloads.map((payload, index) => ({
    actor: carol,
    version: 1,
    index,
    count,
    hlc: timestamp(50),
    payload,
  }));
}

export function generationsContract(tested: StoreUnderTest): void {
  describe("named generations", () => {
    const openStore = opener(tested);
    const open = (actor: ActorId): Store => openStore(actor, schema);

    test("CR39: a store names its first insert, in no more bytes", () => {
      const [before] = withUnnamedInserts(() => commit(open(alice), t0, insert())) as [Chunk];
      const [after] = commit(open(bob), t0, insert()) as [Chunk];
      expect(decodeChanges(after.payload, after)).toMatchObject([
        { inserter: bob, causalLength: 1, isInsert: true },
      ]);
      expect(after.payload).toHaveLength(before.payload.length);
    });

    test("CR19: a REPLACE in the common slot begins a new generation, which a concurrent update does not reach", () => {
      const [a, b] = [open(alice), open(bob)];
      withUnnamedInserts(() => {
        receive(b, t0, ...commit(a, t0, insert({ v: "first", hi: 9 })));
        commit(a, t0 + 1, remove, insert({ v: "replaced", hi: 1 }));
        commit(b, t0 + 2, update({ v: "updated" }));
      });
      syncAll(a, b);
      expect(rows(a)).toEqual([[k, "replaced", 0, 1]]);
      expect(fullState(b)).toEqual(fullState(a));
    });

    test("CR36: of two concurrent REPLACEs the later wins, however often the other side replaced the row", () => {
      const [a, b] = [open(alice), open(bob)];
      receive(b, t0, ...commit(a, t0, insert({ v: "first" })));
      for (const ms of [1, 2, 3]) commit(b, t0 + ms, remove, insert({ v: "earlier" }));
      commit(a, t0 + 9, remove, insert({ v: "later" }));
      syncAll(a, b);
      expect(rows(a)).toEqual([[k, "later", 0, null]]);
      expect(fullState(b)).toEqual(fullState(a));
    });

    test("CR36: a delete beats a concurrent update, but not a concurrent REPLACE", () => {
      const [a, b, c] = [open(alice), open(bob), open(carol)];
      commit(a, t0, insert({ v: "first", hi: 9 }));
      syncAll(a, b, c);
      commit(c, t0 + 1, remove, insert({ v: "replaced" }));
      commit(a, t0 + 2, remove);
      commit(b, t0 + 3, update({ v: "updated" }));
      syncAll(a, b);
      expect(rows(b)).toEqual([]);
      syncAll(a, b, c);
      expect(rows(b)).toEqual([[k, "replaced", 0, null]]);
    });

    test("CR36: an insert survives a delete that never saw it, with its own values", () => {
      const [a, b] = [open(alice), open(bob)];
      commit(b, t0, insert({ v: "bob's", n: 1, hi: 1 }));
      receive(b, t0, ...commit(a, t0 + 1, insert({ v: "alice's", n: 2, hi: 2 })));
      expect(rows(b)).toEqual([[k, "alice's", 2, 2]]);
      receive(b, t0, ...commit(a, t0 + 2, remove));
      expect(rows(b)).toEqual([[k, "bob's", 1, 1]]);
    });

    test("CR36: an actor that inserts a key again and again leaves one slot", () => {
      const a = open(alice);
      for (let i = 0; i < 5; i++) for (const op of [insert(), remove]) commit(a, t0, op);
      a.checkpoint();
      expect([slots(a), contents(a)]).toEqual([[18], 1]);
    });

    test("CR37: concurrent inserts merge column by column, and all their increments count", () => {
      const [a, b] = [open(alice), open(bob)];
      commit(a, t0 + 1, insert({ v: "later", hi: 1 }), update({ n: 3 }));
      commit(b, t0, insert({ v: "earlier", hi: 7 }), update({ n: 4 }));
      syncAll(a, b);
      expect([rows(a), a.summary().rows]).toEqual([[[k, "later", 7, 7]], 1]);
      expect(fullState(b)).toEqual(fullState(a));
    });

    test("CR37: concurrent inserts into a table of keys take the columns that are added later", () => {
      const withLink = (columns: string) => [
        ...schema,
        `CREATE TABLE link (k TEXT NOT NULL PRIMARY KEY${columns})`,
      ];
      const [a, b, c] = [open(alice), open(bob), open(carol)];
      for (const store of [a, b, c]) store.migrate(t0, withLink(""));
      const keys = ["x", "y", "z"];
      for (const store of [a, b])
        commit(store, t0, ...keys.map((key): Op => ["insert", "link", { k: key }]));
      sync(b, c, t0);
      syncAll(a, b);
      for (const store of [a, b, c]) store.migrate(t0, withLink(", v TEXT, w TEXT DEFAULT 'none'"));
      commit(
        a,
        t0 + 1,
        ["update", "link", { k: "x" }, { v: "x" }],
        ["update", "link", { k: "y" }, { w: "y" }],
      );
      commit(c, t0 + 1, ["delete", "link", { k: "z" }]);
      syncAll(a, b, c);
      for (const store of [a, b, c]) {
        expect(rows(store, "link")).toEqual([
          ["x", "x", "none"],
          ["y", null, "y"],
          ["z", null, "none"],
        ]);
        expect(fullState(store)).toEqual(fullState(a));
      }
    });

    test("CR38: an update of a row with many generations is one change, and a delete ends them all", () => {
      const stores = [alice, bob, carol, dora].map(open);
      for (const store of stores) commit(store, t0, insert({ v: store.actor }));
      syncAll(...stores);
      const [a] = stores as [Store];
      const [chunk] = commit(a, t0 + 1, update({ v: "new", n: 5 })) as [Chunk];
      expect(decodeChanges(chunk.payload, chunk)).toMatchObject([{ inserter: dora }]);
      expect(rows(a)).toEqual([[k, "new", 5, null]]);
      commit(a, t0 + 2, remove);
      syncAll(...stores);
      expect(stores.flatMap((store) => rows(store))).toEqual([]);
    });

    describe.each([
      ["the smaller", alice, bob],
      ["the larger", bob, alice],
    ])("when the first inserter has %s id", (_which, first, second) => {
      test("CR38: an update outlasts a delete that the next insert has overtaken", () => {
        const [a, b, c] = [open(first), open(second), open(carol)];
        commit(a, t0, insert({ v: "old" }));
        syncAll(a, b, c);
        receive(b, t0, ...commit(a, t0 + 1, remove));
        const inserted = commit(b, t0 + 2, insert({ v: "new" }));
        commit(c, t0 + 3, update({ v: "concurrent with the delete" }));
        receive(c, t0, ...inserted);
        commit(c, t0 + 4, update({ v: "kept", n: 1 }));
        syncAll(a, b, c);
        for (const store of [a, b, c]) expect(rows(store)).toEqual([[k, "kept", 1, null]]);
      });

      test("CR38: an update outlasts a REPLACE that the next REPLACE has overtaken", () => {
        const [a, b, c, d] = [open(first), open(second), open(carol), open(dora)];
        commit(a, t0, insert());
        syncAll(a, b, c, d);
        receive(b, t0, ...commit(d, t0 + 1, remove, insert()));
        receive(c, t0, ...commit(b, t0 + 2, remove, insert()));
        commit(c, t0 + 3, update({ v: "kept" }));
        syncAll(a, b, c, d);
        for (const store of [a, b, c, d]) expect(rows(store)).toEqual([[k, "kept", 0, null]]);
      });

      test("CR38: a late write that shows a generation to be older makes another the main one", () => {
        const [a, b, c, d] = [open(first), open(second), open(carol), open(dora)];
        const inserted = commit(a, t0, insert({ hi: 1 }));
        for (const store of [c, d]) receive(store, t0, ...inserted);
        const late = commit(d, t0 + 1, update({ hi: 3 }));
        receive(c, t0, ...commit(a, t0 + 3, update({ v: "all", n: 1, hi: 2 })));
        receive(c, t0, ...commit(a, t0 + 4, update({ n: 0 })));
        receive(c, t0, ...commit(b, t0 + 2, insert()));
        const chosen = (v: string) => {
          const [chunk] = commit(c, t0 + 5, update({ v })) as [Chunk];
          return decodeChanges(chunk.payload, chunk).map(({ inserter }) => inserter);
        };
        expect(chosen("before")).toEqual([first]);
        receive(c, t0, ...late);
        expect(chosen("after")).toEqual([second]);
      });
    });

    test("CR38: a reset cancels the increments of each generation in that generation", () => {
      const [a, b, c] = [open(alice), open(bob), open(carol)];
      receive(c, t0, ...commit(a, t0, insert(), update({ n: 3 })));
      commit(b, t0, insert(), update({ n: 4 }));
      syncAll(a, b);
      commit(b, t0 + 1, update({ n: 0 }));
      commit(b, t0 + 2, update({ n: 2 }));
      expect(rows(b)).toEqual([[k, null, 2, null]]);
      receive(b, t0, ...commit(c, t0 + 3, remove));
      expect(rows(b)).toEqual([[k, null, 2, null]]);
    });

    test("CR09: a tombstone does not raise the timestamp of a named generation", () => {
      const [a, b] = [open(alice), open(bob)];
      const year = 365 * 86_400_000;
      commit(a, t0, insert());
      commit(a, t0 + year, remove);
      sync(a, b, t0);
      const [chunk] = commit(b, t0 + 1, insert()) as [Chunk];
      expect(chunk.hlc.ms).toBe(t0 + 1);
    });

    test("CT22: increments count whether or not their node still had the tombstone", () => {
      const [a, b] = [open(alice), open(bob)];
      for (const op of [insert(), remove]) commit(a, t0, op);
      syncAll(a, b);
      purge(a);
      b.keepCollection(a.collection);
      for (const store of [a, b]) commit(store, t0 + 1, insert(), update({ n: 2 }));
      syncAll(a, b);
      expect([rows(a), rows(b)]).toEqual([[[k, null, 4, null]], [[k, null, 4, null]]]);
    });

    test("CT01: a purge drops a stable tombstone that arrived after a version which is not stable", () => {
      const [a, b] = [open(alice), open(bob)];
      receive(b, t0, ...commit(a, t0, insert(), insert({ k: "other" })));
      const deleted = commit(a, t0 + 1, remove);
      const stable = VersionSet.heldIn(a.holdings()).ranges();
      commit(b, t0 + 2, insert({ k: "late" }));
      receive(b, t0, ...deleted, ...commit(a, t0 + 3, ["delete", "kv", { k: "other" }]));
      b.keepCollection({ era: 1, stable, members: [], free: true, agreed: null });
      while (b.forgetDead(3));
      b.checkpoint();
      const { chunks } = b.serve([{ actor: alice, from: 2, to: 3 }], 1e9);
      expect([chunks.map(({ version }) => version), slots(b)]).toEqual([[3], [1, 4]]);
    });

    test("CT01: a purge drops the tombstones inside a living row, and the versions that only they kept", () => {
      const [a, b, c] = [open(alice), open(bob), open(carol)];
      commit(a, t0, insert());
      for (const store of [b, c]) {
        syncAll(a, b, c);
        commit(store, t0 + 1, remove, insert());
      }
      syncAll(a, b, c);
      a.checkpoint();
      const { hash } = a.summary();
      expect([slots(a), contents(a)]).toEqual([[2, 2, 1], 2]);
      purge(a);
      expect([slots(a), a.summary().hash]).toEqual([[1], hash]);
      expect(contents(a)).toBeLessThan(2);
    });

    test("CT23: a late update or delete of a purged generation leaves the key's new row alone", () => {
      const [a, b, c] = [open(alice), open(bob), open(carol)];
      commit(a, t0, insert({ v: "ann" }));
      syncAll(a, b, c);
      commit(a, t0 + 1, remove);
      purge(a);
      const late = commit(b, t0 + 9, update({ v: "admin", n: 5, hi: 5 }));
      expect(deliver(a, late).versions).toMatchObject([{ type: "applied", won: 0 }]);
      expect(rows(a)).toEqual([]);
      commit(a, t0 + 2, insert({ v: "bob" }));
      deliver(a, commit(c, t0 + 9, remove));
      expect(rows(a)).toEqual([[k, "bob", 0, null]]);
    });

    test("OR02: an update and a delete wait for the insert of their generation, whatever else the key has", () => {
      const [a, b, c, d] = [open(alice), open(bob), open(carol), open(dora)];
      const born = commit(a, t0, insert());
      for (const store of [b, c]) receive(store, t0, ...born);
      commit(d, t0, insert({ v: "dora's" }));
      const late = [commit(b, t0 + 1, update({ v: "x", n: 2, hi: 1 })), commit(c, t0 + 1, remove)];
      expect(deliver(d, late.flat()).versions).toMatchObject([
        { type: "buffered" },
        { type: "buffered" },
      ]);
      deliver(d, born);
      expect([d.gate.staged(), rows(d)]).toEqual([[], [[k, "dora's", 0, null]]]);
    });

    test.each(["before", "after"])(
      "CT25: a census ends the generations that it does not list, which came %s it",
      (when) => {
        const [a, b] = [open(alice), open(bob)];
        const born = commit(a, t0, insert(), insert({ k: "stays" }));
        const changed = commit(a, t0 + 1, update({ v: "x" }));
        const order =
          when === "before" ? [born, census("stays"), changed] : [census("stays"), born, changed];
        for (const chunks of order) {
          receive(b, t0, ...chunks);
          b.checkpoint();
        }
        expect(rows(b)).toEqual([["stays", null, 0, null]]);
        expect(b.serve([{ actor: carol, from: 1, to: 1 }], 1e9).chunks).toEqual(census("stays"));
      },
    );

    test("CT25: an insert that a census has ended still replaces its inserter's earlier generation", () => {
      const [a, b] = [open(alice), open(bob)];
      receive(b, t0, ...commit(a, t0, insert({ v: "old" })));
      receive(b, t0, ...censusOf(2, []));
      expect(rows(b)).toHaveLength(1);
      receive(b, t0, ...commit(a, t0 + 1, remove, insert({ v: "new" })));
      expect(rows(b)).toEqual([]);
    });

    test("CT25: a census is in force until the versions that it names are stable too", () => {
      const [a, b] = [open(alice), open(bob)];
      receive(b, t0, ...census());
      purge(b);
      receive(b, t0, ...commit(a, t0, insert()));
      expect(rows(b)).toEqual([]);
      purge(b);
      expect(contents(b)).toBe(0);
      receive(b, t0, ...commit(a, t0 + 1, update({ v: "x" })));
      expect(rows(b)).toEqual([]);
    });

    test("CT25: a damaged census is rejected", () => {
      const [chunk] = census() as [Chunk];
      const store = open(bob);
      const cut = { ...chunk, payload: chunk.payload.subarray(0, 9) };
      expect(receive(store, t0, cut)).toMatchObject([{ type: "rejected" }]);
      expect(store.holdings()).toEqual([]);
    });

    test("CR23: repair carries all slots of a row", () => {
      const [a, b, c, d] = [open(alice), open(bob), open(carol), open(dora)];
      for (const store of [a, b, c])
        commit(store, t0, insert({ v: store.actor }), update({ n: 2 }));
      commit(c, t0 + 1, remove);
      syncAll(a, b, c);
      const none = new Uint8Array(0);
      expect(d.mergeRows(t0, a.readRows("kv", none, none, 1e6).rows).changed).toBe(1);
      expect(fullState(d)).toEqual(fullState(a));
    });
  });
}
