/** Forgetting tombstones that everybody has. */
import { describe, expect, onTestFinished, test } from "vitest";
import { type PurgeState, nothingPurged } from "../../core/node/purge-state.ts";
import type { Store } from "../../core/node/store.ts";
import {
  alice,
  bob,
  carol,
  commit,
  fullState,
  kvChange,
  receive,
  rows,
  timestamp,
  sync,
  t0,
  version,
} from "./actors.ts";
import { opener } from "./opened.ts";
import type { StoreUnderTest } from "./store-contract.ts";
import { withUnnamedInserts, stopNamingInserts } from "../support/unnamed-inserts.ts";

const numbers = "CREATE TABLE num (id INTEGER PRIMARY KEY, v TEXT)";

/** Everybody holds what this store holds, and knows it. */
function begin(store: Store, free = true, era = 1): void {
  const stable = store.holdings().map(({ actor, head }) => ({ actor, from: 1, to: head }));
  store.keepCollection({ era, stable, members: [], free, agreed: null });
}

function purgeAll(store: Store): void {
  while (store.forgetDead(3));
  store.checkpoint();
}

/** Causal lengths of all rows that are remembered. */
function generations(store: Store): number[] {
  const none = new Uint8Array(0);
  return store.readRows("kv", none, none, 1e6).rows.map(({ causalLength }) => causalLength);
}

function tombstones(store: Store, table: string): number {
  const none = new Uint8Array(0);
  const all = store.readRows(table, none, none, Number.MAX_SAFE_INTEGER).rows;
  return all.filter(({ causalLength }) => causalLength % 2 === 0).length;
}

export function purgeContract(tested: StoreUnderTest): void {
  describe("purging of tombstones", () => {
    const open = opener(tested);

    test("CT07: a new store has purged nothing, and keeps the purge state that it is given", () => {
      const store = open(alice);
      expect(store.collection).toEqual(nothingPurged);
      const stable = [{ actor: bob, from: 1, to: 9 }];
      const agreed = { round: 7, stable, members: [] };
      const collection: PurgeState = { era: 3, stable, members: [], free: false, agreed };
      store.keepCollection(collection);
      expect(store.collection).toEqual(collection);
    });

    test("CT01: nothing is purged before it is free to go, nor what is not stable", () => {
      onTestFinished(stopNamingInserts());
      const store = open(alice);
      commit(store, t0, ["insert", "kv", { k: "a" }], ["insert", "kv", { k: "b" }]);
      commit(store, t0, ["delete", "kv", { k: "a" }]);
      expect(store.forgetDead(100)).toBe(false);
      begin(store, false);
      expect(store.forgetDead(100)).toBe(false);
      // Were it purged, it would be inserted for the first time.
      commit(store, t0, ["insert", "kv", { k: "a" }]);
      expect(generations(store)).toEqual([3, 1]);
      commit(store, t0, ["delete", "kv", { k: "b" }]);
      store.keepCollection({ ...store.collection, free: true });
      purgeAll(store);
      expect(tombstones(store, "kv")).toBe(1);
    });

    test("CT01: a purged tombstone takes its version along, and touches no digest", () => {
      const store = open(alice);
      for (let i = 0; i < 40; i++) commit(store, t0 + i, ["insert", "kv", { k: `k${i}`, n: i }]);
      for (let i = 0; i < 40; i += 2) commit(store, t0 + 99, ["delete", "kv", { k: `k${i}` }]);
      const before = [store.summary(), store.tableDigests(), rows(store), store.holdings()];
      begin(store);
      purgeAll(store);
      expect([store.summary(), store.tableDigests(), rows(store), store.holdings()]).toEqual(
        before,
      );
      const { overwritten } = store.serve([{ actor: alice, from: 41, to: 60 }], 1e6);
      expect(overwritten).toEqual([{ actor: alice, from: 41, to: 60 }]);
      expect(store.forgetDead(100)).toBe(false);
    });

    test.each([false, true])(
      "CT33: stable versions lose their contents if the era erases (%s), and later ones keep them",
      (erases) => {
        const [store, other] = [open(alice), open(bob)];
        const early = commit(other, t0, ["insert", "kv", { k: "early", v: "not stable" }]);
        sync(other, store, t0);
        for (let i = 1; i <= 40; i++) commit(store, t0 + i, ["insert", "kv", { k: `k${i}`, n: i }]);
        const stable = [{ actor: alice, from: 1, to: 39 }];
        const before = fullState(store);
        const era = { era: 1, stable, members: [], free: true, agreed: null };
        store.keepCollection(erases ? { ...era, erases } : era);
        purgeAll(store);
        const served = store.serve([{ actor: alice, from: 1, to: 40 }], 1e6);
        expect(served.overwritten).toEqual(erases ? stable : []);
        expect(served.chunks).toHaveLength(erases ? 1 : 40);
        expect(store.serve([{ actor: bob, from: 1, to: 1 }], 1e6).chunks).toEqual(early);
        const stripped = Array.from(store.strippedVersions(), (one) => [one.version, one.hlc.ms]);
        expect(stripped).toEqual(
          Array.from({ length: erases ? 39 : 0 }, (_, i) => [i + 1, t0 + i + 1]),
        );
        expect(fullState(store)).toEqual(before);
        commit(store, t0 + 99, ["update", "kv", { k: "k1" }, { n: 0 }]);
        commit(store, t0 + 99, ["delete", "kv", { k: "k2" }]);
        store.checkpoint();
        expect([...store.strippedVersions()]).toHaveLength(erases ? 38 : 0);
      },
    );

    test.each([false, true])(
      "CT02: a row that is inserted again is the same, whoever still has the tombstone (purged by the other: %s)",
      (both) => {
        const [one, other] = [open(alice), open(bob)];
        commit(one, t0, ["insert", "kv", { k: "a", v: "old", n: 1 }]);
        commit(one, t0 + 1, ["delete", "kv", { k: "a" }]);
        sync(one, other, t0 + 2);
        for (const store of [one, other]) begin(store);
        purgeAll(one);
        if (both) purgeAll(other);
        const born = commit(one, t0 + 3, ["insert", "kv", { k: "a", v: "new" }]);
        receive(other, t0 + 4, ...born);
        expect(rows(other)).toEqual([["a", "new", null]]);
        expect(fullState(other)).toEqual(fullState(one));
        // And back, over the tombstone that the other may remember.
        receive(one, t0 + 6, ...commit(other, t0 + 5, ["delete", "kv", { k: "a" }]));
        receive(one, t0 + 8, ...commit(other, t0 + 7, ["insert", "kv", { k: "a", n: 5 }]));
        expect(rows(one)).toEqual([["a", "", 5]]);
        expect(fullState(other)).toEqual(fullState(one));
      },
    );

    test("CT02: updates of a reinserted row may arrive before its insert", () => {
      const store = open(alice);
      withUnnamedInserts(() => commit(store, t0, ["insert", "kv", { k: "a", v: "old" }]));
      commit(store, t0 + 1, ["delete", "kv", { k: "a" }]);
      begin(store);
      const insert = version(carol, 1, timestamp(5), [kvChange("a", 1, { v: "new", n: 1 })]);
      const update = version(carol, 2, timestamp(6), [kvChange("a", 1, { n: 2 })]);
      const end = version(carol, 3, timestamp(7), [kvChange("a", 2)]);
      receive(store, t0 + 8, ...update, ...insert);
      expect(rows(store)).toEqual([["a", "new", 2]]);
      receive(store, t0 + 8, ...end);
      expect(rows(store)).toEqual([]);
      const late = version(bob, 1, timestamp(6, 1), [kvChange("a", 1, { n: 3 })]);
      receive(store, t0 + 8, ...late);
      expect(rows(store)).toEqual([]);
      // That tombstone is of a later version, and stays.
      purgeAll(store);
      expect(tombstones(store, "kv")).toBe(1);
    });

    test("CT02: repair neither brings a purged tombstone back nor ends a row with it", () => {
      const [one, other] = [open(alice), open(bob)];
      commit(one, t0, ["insert", "kv", { k: "a" }], ["insert", "kv", { k: "b" }]);
      commit(one, t0 + 1, ["delete", "kv", { k: "a" }]);
      sync(one, other, t0 + 2);
      const none = new Uint8Array(0);
      const read = (store: Store) => store.readRows("kv", none, none, 1e6).rows;
      const withTombstone = read(other);
      for (const store of [one, other]) begin(store);
      purgeAll(one);
      expect(one.mergeRows(t0, withTombstone).changed).toBe(0);
      commit(one, t0 + 3, ["insert", "kv", { k: "a", n: 4 }]);
      expect(one.mergeRows(t0, read(other)).changed).toBe(0);
      expect(other.mergeRows(t0 + 4, read(one)).changed).toBe(1);
      expect(rows(other)).toEqual(rows(one));
    });

    test("CT01: rows with keys in a row are purged among living ones", () => {
      const store = open(alice, [numbers]);
      const insert = (id: number) => ["insert", "num", { id, v: `v${id}` }] as const;
      const remove = (id: number) => ["delete", "num", { id }] as const;
      const all = Array.from({ length: 200 }, (_, id) => id);
      commit(store, t0, ...all.map(insert));
      commit(store, t0 + 1, ...all.slice(20, 60).map(remove));
      commit(store, t0 + 2, ...all.filter((id) => id > 90 && id % 3 === 0).map(remove));
      commit(store, t0 + 3, insert(25), insert(93));
      commit(store, t0 + 4, remove(25));
      const before = [store.summary(), rows(store, "num")];
      begin(store);
      purgeAll(store);
      expect(tombstones(store, "num")).toBe(0);
      expect([store.summary(), rows(store, "num")]).toEqual(before);
      // What is left is as good as ever.
      commit(store, t0 + 5, insert(30), insert(96), remove(94));
      const born = version(carol, 1, timestamp(50), [
        { table: "num", key: [99], causalLength: 1, cells: [{ column: "v", value: "c" }] },
      ]);
      receive(store, t0 + 60, ...born);
      begin(store, true, 2);
      purgeAll(store);
      expect(rows(store, "num").filter(([id]) => [30, 94, 96, 99].includes(id as number))).toEqual([
        [30, "v30"],
        [96, "v96"],
        [99, "c"],
      ]);
    });
  });
}
