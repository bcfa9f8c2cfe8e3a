/** Rows that an earlier release inserted without a name: the baseline (CR39), and what a rebuild makes of it (CT16). */
import { describe, expect, test } from "vitest";
import { actorId } from "../../core/base/ids.ts";
import { compareHlc } from "../../core/clock/hlc.ts";
import { markOf } from "../../core/node/region.ts";
import type { Op, Store } from "../../core/node/store.ts";
import { carryOver } from "../../core/rejoin/carry-over.ts";
import { regionalVersions } from "../../core/rejoin/copy-region.ts";
import { VersionSet } from "../../core/sync/version-set.ts";
import { withUnnamedInserts } from "../support/unnamed-inserts.ts";
import { alice, bob, carol, commit, deliver, dora, rows, sync, t0 } from "./actors.ts";
import { opener } from "./opened.ts";
import type { StoreUnderTest } from "./store-contract.ts";

const columns = "(k TEXT NOT NULL PRIMARY KEY, a TEXT, b TEXT)";
const counted = "(k TEXT NOT NULL PRIMARY KEY, n INTEGER COUNTER NOT NULL DEFAULT 0)";
const schema = [
  `CREATE TABLE far ${columns}`,
  `CREATE TABLE far_hits ${counted}`,
  `CREATE TABLE near /* patina: regional */ ${columns}`,
  `CREATE TABLE near_hits /* patina: regional */ ${counted}`,
];
const mark = markOf("ams");
const fresh = actorId("e".repeat(32));

/** What one side does to the row `k` of a table and to that of its counter. */
const actions: Record<string, (table: string, k: string, value: string) => Op[]> = {
  rests: () => [],
  updates: (table, k, a) => [["update", table, { k }, { a }]],
  overwrites: (table, k, a) => [
    ["update", table, { k }, { a, b: a }],
    ["update", `${table}_hits`, { k }, { n: 10 }],
  ],
  deletes: (table, k) => [table, `${table}_hits`].map((one) => ["delete", one, { k }]),
  replaces: (table, k, a) => [
    ["delete", table, { k }],
    ["insert", table, { k, a }],
  ],
};
const pairs = Object.keys(actions).flatMap((ours) =>
  Object.keys(actions).map((theirs) => ({ ours, theirs, k: `${ours}/${theirs}` })),
);

function insertUnnamed(store: Store, table: string, ...keys: string[]): void {
  const inserts = keys.flatMap((k): Op[] => [
    ["insert", table, { k, a: "old", b: "old" }],
    ["insert", `${table}_hits`, { k, n: 1 }],
  ]);
  withUnnamedInserts(() => commit(store, t0, ...inserts));
}

/** A round in which all that the store holds is stable. */
function purge(store: Store, era: number): void {
  const regional = regionalVersions(store);
  const stable = VersionSet.heldIn(store.holdings()).without(VersionSet.of(regional)).ranges();
  const region = { mark, era, stable: regional };
  const regions = [{ mark, era, members: [] }];
  const round = { era, stable, members: [], free: true, agreed: null, erases: true } as const;
  store.keepCollection({ ...round, region, regions });
  while (store.forgetDead(100));
  store.checkpoint();
}

export function baselineContract(tested: StoreUnderTest): void {
  describe("the baseline", () => {
    const opened = opener(tested);
    const open = (actor = alice): Store => opened(actor, schema, "ams");

    /** A member that has what `store` has, and has written nothing. */
    function memberLike(store: Store, actor = fresh): Store {
      const member = open(actor);
      // In the order that the gate would give them.
      const { chunks, overwritten } = store.serve(
        VersionSet.heldIn(store.holdings()).ranges(),
        1e9,
      );
      member.receive(
        t0,
        chunks.toSorted((a, b) => compareHlc(a.hlc, b.hlc)),
        overwritten,
      );
      return member;
    }

    test("CR39: has the versions that began generations without a name, and no later ones", () => {
      const old = open();
      insertUnnamed(old, "far", "k");
      commit(old, t0 + 1, ["update", "far", { k: "k" }, { a: "new", b: "new" }]);
      commit(
        old,
        t0 + 2,
        ["update", "far_hits", { k: "k" }, { n: 0 }],
        ["insert", "far", { k: "x" }],
      );
      expect(memberLike(old).baseline).toEqual([{ actor: alice, from: 1, to: 1 }]);
      const snapshot = open(carol);
      carryOver(old, snapshot, t0 + 3);
      expect(snapshot.baseline).toEqual([{ actor: alice, from: 1, to: 1 }]);
      const named = open(bob);
      commit(named, t0, ["insert", "far", { k: "k" }]);
      expect([named.baseline, memberLike(named).baseline]).toEqual([[], []]);
    });

    test("CT16: a copied update stays dead on a member that lacks the snapshot's tombstone (seed sweep/252)", () => {
      const [away, snapshot] = [open(), open(bob)];
      insertUnnamed(away, "far", "k");
      sync(away, snapshot, t0);
      const purged = memberLike(away, carol);
      for (const store of [purged, snapshot]) commit(store, t0 + 1, ["delete", "far", { k: "k" }]);
      purge(purged, 2);
      const rebuilt = memberLike(snapshot);
      rebuilt.keepCollection(purged.collection);
      const update = commit(away, t0 + 2, ["update", "far", { k: "k" }, { a: "new", b: "new" }]);
      const { versions } = carryOver(away, rebuilt, t0 + 3);
      purged.receive(t0 + 4, [...update, ...versions.flatMap(({ chunks }) => chunks)], []);
      expect([...purged.rows("far")]).toEqual([]);
    });

    test("CR39: an overwritten version of it keeps its content until it is stable", () => {
      const old = open();
      withUnnamedInserts(() => commit(old, t0, ["insert", "far", { k: "k" }]));
      const member = memberLike(old);
      for (const store of [old, member]) {
        commit(store, t0 + 1, ["update", "far", { k: "k" }, { a: "new", b: "new" }]);
        const first = [{ actor: alice, from: 1, to: 1 }];
        store.checkpoint();
        expect(store.serve(first, 1e6).overwritten).toEqual([]);
        purge(store, 1);
        expect(store.serve(first, 1e6).overwritten).toEqual(first);
      }
    });

    test("OR02: an update of all columns waits for the generation without a name that it updates", () => {
      const old = open();
      const insert = withUnnamedInserts(() => commit(old, t0, ["insert", "far", { k: "k" }]));
      const update = commit(memberLike(old), t0 + 1, [
        "update",
        "far",
        { k: "k" },
        { a: "1", b: "2" },
      ]);
      const late = open(bob);
      deliver(late, update);
      expect(rows(late, "far")).toEqual([]);
      deliver(late, insert);
      expect([rows(late, "far"), late.baseline]).toEqual([[["k", "1", "2"]], old.baseline]);
    });

    describe.each(["far", "near"])("in the table %s", (table) => {
      const shown = (store: Store) => [rows(store, table), rows(store, `${table}_hits`)];

      test.each(["one side", "both sides"])("CT16, CT22: a purge on %s changes no row", (where) => {
        const old = open();
        insertUnnamed(old, table, ...pairs.map(({ k }) => k));
        const [behind, others] = [memberLike(old, bob), memberLike(old, carol)];
        for (const [i, { ours, theirs, k }] of pairs.entries()) {
          commit(behind, t0 + 100 + i, ...(actions[ours]?.(table, k, "ours") ?? []));
          commit(others, t0 + 100 + 2 * i, ...(actions[theirs]?.(table, k, "theirs") ?? []));
        }
        const unpurged = memberLike(behind, dora);
        sync(others, unpurged, t0);
        const snapshot = memberLike(others);
        if (where === "both sides") purge(behind, 1);
        for (const store of [others, snapshot]) purge(store, 2);
        expect(carryOver(behind, snapshot, t0 + 1000).leftOut).toEqual([]);
        const news = VersionSet.heldIn(snapshot.holdings()).without(
          VersionSet.heldIn(others.holdings()),
        );
        const { chunks, overwritten } = snapshot.serve(news.ranges(), 1e9);
        others.receive(t0 + 1000, chunks, overwritten);
        expect([shown(snapshot), shown(others)]).toEqual([shown(unpurged), shown(unpurged)]);
        expect(snapshot.baseline).toEqual(old.baseline);
      });

      test.each([false, true])(
        "CT16: a lone node's rows join a cluster that has purged (it too: %s)",
        (hasPurged) => {
          const [lone, snapshot] = [open(), open(bob)];
          insertUnnamed(lone, table, "kept", "overwritten", "deleted");
          commit(lone, t0 + 1, ["update", table, { k: "overwritten" }, { a: "1", b: "2" }]);
          commit(lone, t0 + 2, ["delete", table, { k: "deleted" }]);
          if (hasPurged) purge(lone, 1);
          const cluster = open(carol);
          insertUnnamed(cluster, table, "theirs");
          sync(cluster, snapshot, t0);
          purge(snapshot, 2);
          expect(carryOver(lone, snapshot, t0 + 1000).leftOut).toEqual([]);
          expect(rows(snapshot, table)).toEqual([
            ["kept", "old", "old"],
            ["overwritten", "1", "2"],
            ["theirs", "old", "old"],
          ]);
        },
      );

      test("CT16: a row that an earlier release wrote whole and never handed over is listed", () => {
        const old = open();
        insertUnnamed(old, table, "seen");
        const snapshot = memberLike(old);
        withUnnamedInserts(() => commit(old, t0 + 1, ["insert", table, { k: "unsent", a: "1" }]));
        commit(old, t0 + 2, ["update", table, { k: "seen" }, { a: "new" }]);
        purge(snapshot, 2);
        expect(carryOver(old, snapshot, t0 + 1000).leftOut).toMatchObject([
          { action: "write", key: new Map([["k", "unsent"]]), reason: "maybe deleted" },
        ]);
        expect(rows(snapshot, table)).toEqual([["seen", "new", "old"]]);
      });

      test("CT16: a row of the snapshot that the node may have had and purged stays, and is listed", () => {
        const old = open();
        insertUnnamed(old, table, "seen");
        const behind = memberLike(old, bob);
        withUnnamedInserts(() => commit(old, t0 + 1, ["insert", table, { k: "unsent" }]));
        commit(behind, t0 + 2, ["delete", table, { k: "seen" }]);
        const snapshot = memberLike(old);
        purge(behind, 1);
        purge(snapshot, 2);
        expect(carryOver(behind, snapshot, t0 + 1000).leftOut).toMatchObject([
          { action: "delete", key: new Map([["k", "unsent"]]), reason: "maybe deleted" },
        ]);
        expect(rows(snapshot, table)).toEqual([["unsent", null, null]]);
      });

      test("CT16: a delete spares a row that an earlier release may have inserted after a purge", () => {
        const old = open();
        insertUnnamed(old, table, "k");
        const [behind, snapshot] = [memberLike(old, bob), memberLike(old)];
        commit(old, t0 + 1, ["delete", table, { k: "k" }]);
        commit(behind, t0 + 2, ["delete", table, { k: "k" }]);
        sync(old, snapshot, t0);
        for (const store of [old, snapshot]) purge(store, 2);
        withUnnamedInserts(() => commit(old, t0 + 3, ["insert", table, { k: "k", a: "new" }]));
        sync(old, snapshot, t0);
        expect(carryOver(behind, snapshot, t0 + 1000).leftOut).toMatchObject([
          { action: "delete", reason: "newer row" },
        ]);
        expect(rows(snapshot, table)).toEqual([["k", "new", null]]);
      });
    });
  });
}
