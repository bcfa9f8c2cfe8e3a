/** Forgetting tombstones of regional tables, and what becomes of a region's rows when a node is rebuilt. */
import { describe, expect, onTestFinished, test } from "vitest";
import type { ActorId } from "../../core/base/ids.ts";
import { carryOver } from "../../core/rejoin/carry-over.ts";
import { type PurgeState, reseededEra } from "../../core/node/purge-state.ts";
import { regionalVersions } from "../../core/rejoin/copy-region.ts";
import { markOf } from "../../core/node/region.ts";
import type { Store } from "../../core/node/store.ts";
import { VersionSet } from "../../core/sync/version-set.ts";
import { alice, bob, carol, commit, kv, rows, sync, t0 } from "./actors.ts";
import { opener } from "./opened.ts";
import type { StoreUnderTest } from "./store-contract.ts";
import { stopNamingInserts } from "../support/unnamed-inserts.ts";

const schema = [
  kv,
  "CREATE TABLE near /* patina: regional */ (k TEXT NOT NULL PRIMARY KEY, v TEXT, hits INTEGER COUNTER NOT NULL DEFAULT 0)",
];
const mark = markOf("ams");

/** A round that ams has taken part in, as a node of another region keeps it. */
function afterRound(era: number): PurgeState {
  const regions = [{ mark, era, members: [] }];
  return { era, stable: [], members: [], free: true, agreed: null, regions };
}

/** A round in which all that the store holds of ams is stable. */
function purge(store: Store, era: number, erases = false): void {
  store.keepCollection({
    ...(erases && { erases }),
    ...afterRound(era),
    region: { mark, era, stable: regionalVersions(store) },
  });
  while (store.forgetDead(100));
  store.checkpoint();
}

const keys = (store: Store): unknown[] => rows(store, "near").map(([k]) => k);

export function regionPurgeContract(tested: StoreUnderTest): void {
  describe("tombstones of regional tables", () => {
    const open = opener(tested);

    /** One version has made `gone`, `again` and `stays`. The first two were deleted. */
    function written(): Store {
      const store = open(alice, schema, "ams");
      const inserts = ["gone", "again", "stays"].map(
        (k) => ["insert", "near", { k, hits: 1 }] as const,
      );
      commit(store, t0, ...inserts);
      commit(store, t0 + 1, ["delete", "near", { k: "gone" }], ["delete", "near", { k: "again" }]);
      return store;
    }

    /** A row that is inserted again continues its tombstone, if there is one. */
    function remembers(store: Store, k: string): boolean {
      commit(store, t0 + 9, ["insert", "near", { k }]);
      const none = new Uint8Array(0);
      return store
        .readRows("near", none, none, 1000)
        .rows.some(({ causalLength }) => causalLength === 3);
    }

    test("RG08: are purged after a round that covers the region, and after no other", () => {
      onTestFinished(stopNamingInserts());
      const [covered, other] = [written(), written()];
      purge(covered, 5);
      other.keepCollection(afterRound(5));
      while (other.forgetDead(100));
      expect([remembers(covered, "gone"), remembers(other, "gone")]).toEqual([false, true]);
    });

    test.each([false, true])(
      "RG04: bring no row back when the node is rebuilt from another region's snapshot (stripped: %s)",
      (erases) => {
        const [old, snapshot] = [written(), open(carol, schema, "iad")];
        purge(old, 5, erases);
        commit(old, t0 + 2, ["insert", "near", { k: "again", v: "new" }]);
        commit(old, t0 + 3, ["update", "near", { k: "stays" }, { hits: 4 }]);
        snapshot.keepCollection({ ...afterRound(5), era: 6 });
        expect(carryOver(old, snapshot, t0 + 4)).toMatchObject({ versions: [], leftOut: [] });
        expect(rows(snapshot, "near")).toEqual([
          ["again", "new", 0],
          ["stays", null, 4],
        ]);
        expect(snapshot.summary().regional).toEqual(old.summary().regional);
        expect([...snapshot.strippedVersions()].map(({ version }) => version)).toEqual(
          erases ? [1] : [],
        );
        const served = (store: Store) => store.serve(regionalVersions(old), 1e6).chunks;
        expect(served(snapshot)).toEqual(served(old));
        expect(snapshot.collection).toMatchObject({ era: 6, region: old.collection.region });
      },
    );

    test("RG10: a node that missed the round takes the region's rows, and adds its own", () => {
      const [behind, snapshot] = [open(bob, schema, "ams"), open(carol, schema, "ams")];
      const ahead = open(alice, schema, "ams");
      commit(ahead, t0, ["insert", "near", { k: "gone" }], ["insert", "near", { k: "stays" }]);
      sync(ahead, behind, t0);
      commit(ahead, t0 + 1, ["delete", "near", { k: "gone" }]);
      sync(ahead, snapshot, t0);
      purge(snapshot, 5);
      commit(behind, t0 + 2, ["update", "near", { k: "gone" }, { v: "late" }]);
      commit(behind, t0 + 3, ["insert", "near", { k: "own", v: "first" }]);
      commit(behind, t0 + 4, ["update", "near", { k: "own" }, { v: "second" }]);
      commit(behind, t0 + 5, ["insert", "kv", { k: "shared" }]);
      expect(carryOver(behind, snapshot, t0 + 6)).toMatchObject({ versions: [], leftOut: [] });
      expect([keys(snapshot), rows(snapshot).length]).toEqual([["own", "stays"], 1]);
    });

    test("RG10: a node whose region was taken over by newcomers loses nothing", () => {
      const [old, newcomer] = [open(bob, schema, "ams"), open(carol, schema, "ams")];
      sync(written(), old, t0);
      commit(newcomer, t0, ["insert", "near", { k: "new" }]);
      purge(newcomer, 5);
      carryOver(old, newcomer, t0 + 6);
      expect(rows(newcomer, "near")).toEqual([
        ["new", null, 0],
        ["stays", null, 1],
      ]);
      expect(
        VersionSet.of(regionalVersions(old))
          .without(VersionSet.heldIn(newcomer.holdings()))
          .ranges(),
      ).toEqual([]);
    });

    test("RG10: nor any row, if it returns in the midst of their round", () => {
      const [old, newcomer] = [open(bob, schema, "ams"), open(carol, schema, "ams")];
      sync(written(), old, t0);
      const peer = open("d".repeat(32) as ActorId, schema, "ams");
      commit(peer, t0, ["insert", "near", { k: "new" }]);
      sync(peer, newcomer, t0);
      const region = { mark, era: 5, stable: regionalVersions(newcomer) };
      const agreed = { round: 5, stable: [], members: [], region };
      newcomer.keepCollection({ ...newcomer.collection, agreed });
      carryOver(old, newcomer, t0 + 6);
      expect([keys(newcomer), newcomer.collection.agreed]).toEqual([["new", "stays"], agreed]);
    });

    test.each([
      ["began", afterRound(5), 5],
      ["failed", { ...afterRound(3), era: 6 }, undefined],
    ])("RG04: a snapshot tells that the round which the node had agreed to %s", (_, told, era) => {
      const [old, snapshot] = [written(), open(carol, schema, "iad")];
      const region = { mark, era: 5, stable: regionalVersions(old) };
      old.keepCollection({
        ...old.collection,
        agreed: { round: 5, stable: [], members: [], region },
      });
      snapshot.keepCollection(told);
      carryOver(old, snapshot, t0 + 4);
      expect([snapshot.collection.region?.era, keys(snapshot)]).toEqual([era, ["stays"]]);
    });

    test("RG04: a round that the snapshot's side of the cluster never had counts as the oldest", () => {
      const [old, snapshot] = [written(), open(carol, schema, "iad")];
      purge(old, 9);
      snapshot.keepCollection({ ...afterRound(5), era: 10 });
      carryOver(old, snapshot, t0 + 4);
      expect([snapshot.collection.region?.era, keys(snapshot)]).toEqual([reseededEra, ["stays"]]);
    });

    test("RG03: a node that moves leaves its region's era behind", () => {
      const store = open(carol, schema, "ams");
      sync(written(), store, t0);
      purge(store, 5);
      store.enterRegion("iad");
      expect([store.collection.region, store.collection.era]).toEqual([undefined, 5]);
    });
  });
}
