/** Tables of which each region has its own rows. */
import { describe, expect, test } from "vitest";
import { carryOver } from "../../core/rejoin/carry-over.ts";
import { isOfRegion, leavingMs, markOf, regionalActor } from "../../core/node/region.ts";
import { runStore } from "../../core/node/run-store.ts";
import type { Store } from "../../core/node/store.ts";
import {
  alice,
  bob,
  carol,
  change,
  commit,
  commitFails,
  fullState,
  kv,
  receive,
  rows,
  timestamp,
  sync,
  t0,
  version,
} from "./actors.ts";
import { opener } from "./opened.ts";
import type { StoreUnderTest } from "./store-contract.ts";

const near =
  "CREATE TABLE near /* patina: regional */ (k TEXT NOT NULL PRIMARY KEY, hits INTEGER COUNTER NOT NULL DEFAULT 0)";
const schema = [kv, near];

const heads = (store: Store): object =>
  Object.fromEntries(store.holdings().map(({ actor, head }) => [actor, head]));

export function regionContract(tested: StoreUnderTest): void {
  describe("regional tables", () => {
    const open = opener(tested);

    test("RG01: have an actor and a hash of their own", () => {
      const store = open(alice, schema, "ams");
      const before = store.summary();
      const inAms = regionalActor(alice, markOf("ams"));
      const [chunk] = commit(store, t0, ["insert", "near", { k: "a" }]);
      expect(chunk).toMatchObject({ actor: inAms, version: 1 });
      expect([store.regionalActor, isOfRegion(inAms, markOf("iad"))]).toEqual([inAms, false]);
      expect(store.summary()).toMatchObject({ hash: before.hash, rows: 1, regional: { rows: 1 } });
      commit(store, t0, ["insert", "kv", { k: "a" }]);
      expect(heads(store)).toEqual({ [alice]: 1, [inAms]: 1 });
    });

    test("RG01: a store without any says nothing of regions", () => {
      const store = open(alice, [kv], "ams");
      commit(store, t0, ["insert", "kv", { k: "a" }]);
      expect(Object.keys(store.summary())).not.toContain("regional");
    });

    test("RG02: a transaction that writes both kinds fails, and leaves nothing", () => {
      const store = open(alice, schema);
      const both = ["near", "kv"].map((table) => ["insert", table, { k: "a" }] as const);
      const { error } = commitFails(store, t0, ...both);
      expect(error).toMatch(/^a transaction cannot write both regional and non-regional tables/);
    });

    test("RG02: versions by an actor of the other kind wait", () => {
      const store = open(alice, schema, "ams");
      const there = regionalActor(bob, markOf("ams"));
      const shared = version(bob, 1, timestamp(1), [change("near", ["a"], 1, { hits: 1 })]);
      const own = version(there, 1, timestamp(1), [change("kv", ["a"], 1, { v: "x", n: 1 })]);
      expect(receive(store, t0, ...shared, ...own)).toMatchObject([
        {
          type: "quarantined",
          why: "table near is regional here, and is not where it was written",
        },
        { type: "quarantined", why: "table kv is not regional here, and is where it was written" },
      ]);
    });

    test("RG03: a region is left without a trace, and can be entered again", () => {
      const [store, peer] = [open(alice, schema, "ams"), open(bob, schema, "ams")];
      commit(store, t0, ["insert", "kv", { k: "stays" }]);
      commit(store, t0, ["insert", "near", { k: "a", hits: 2 }]);
      commit(store, t0 + 1, ["insert", "near", { k: "b" }]);
      commit(store, t0 + 2, ["delete", "near", { k: "b" }]);
      commit(peer, t0 + 3, ["insert", "near", { k: "c" }]);
      sync(store, peer, t0 + 4);
      sync(peer, store, t0 + 4);
      const there = fullState(peer);
      expect(fullState(store)).toEqual(there);

      expect(store.mayLeaveRegion(t0, 2)).toBe(false);
      expect(store.commit(t0 + leavingMs - 1, [["insert", "near", { k: "d" }]])).toMatchObject({
        type: "failed",
        code: "SQLITE_BUSY",
      });
      expect(store.mayLeaveRegion(t0, 3)).toBe(true);
      store.enterRegion("iad");
      expect([store.region, heads(store), rows(store, "near")]).toEqual([
        "iad",
        { [alice]: 1 },
        [],
      ]);
      expect(rows(store)).toHaveLength(1);
      expect(store.summary().regional).toMatchObject({ rows: 0, hash: "0".repeat(16) });
      commit(store, t0 + 9, ["insert", "near", { k: "a", hits: 50 }]);
      store.checkpoint();

      store.enterRegion("ams");
      sync(peer, store, t0 + 10);
      expect(fullState(store)).toEqual(there);
    });

    test("RG03: versions in transit to the store have no effect after the node leaves their region", () => {
      const [store, peer] = [open(alice, schema, "ams"), open(bob, schema, "ams")];
      const chunks = commit(peer, t0, ["insert", "near", { k: "late" }]);
      store.enterRegion("iad");
      const before = fullState(store);
      const request = { type: "receive", chunks, overwritten: [], via: "gossip" } as const;
      const answer = runStore(store, t0, { ...request, region: "ams" });
      expect(answer).toMatchObject({ type: "receive", versions: [] });
      const { rows: states } = peer.readRows("near", new Uint8Array(0), new Uint8Array(0), 1000);
      const repair = { type: "mergeRows", rows: states, region: "ams" } as const;
      expect(runStore(store, t0, repair).type).toBe("failed");
      expect([heads(store), fullState(store)]).toEqual([{}, before]);
    });

    test("RG04: with a snapshot of another region's node a store keeps its own rows", () => {
      const [old, snapshot] = [open(alice, schema, "ams"), open(carol, schema, "iad")];
      commit(old, t0, ["insert", "near", { k: "a", hits: 2 }]);
      commit(old, t0 + 1, ["update", "near", { k: "a" }, { hits: 5 }]);
      commit(old, t0 + 2, ["insert", "near", { k: "gone" }]);
      commit(old, t0 + 3, ["delete", "near", { k: "gone" }]);
      old.checkpoint();
      commit(snapshot, t0, ["insert", "near", { k: "of iad" }]);
      commit(snapshot, t0, ["insert", "kv", { k: "of all" }]);
      carryOver(old, snapshot, t0 + 4);
      expect([rows(snapshot, "near"), rows(snapshot).length]).toEqual([[["a", 5]], 1]);
      expect(snapshot.summary().regional).toEqual(old.summary().regional);
      expect(heads(snapshot)).toEqual({ [carol]: 1, [old.regionalActor]: 4 });
    });
  });
}
