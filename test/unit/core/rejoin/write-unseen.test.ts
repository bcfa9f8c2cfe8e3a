import { describe, expect, test } from "vitest";
import { type ActorId, actorId } from "../../../../core/base/ids.ts";
import type { Op, Store } from "../../../../core/node/store.ts";
import { carryOver } from "../../../../core/rejoin/carry-over.ts";
import { findUnseen } from "../../../../core/rejoin/unseen.ts";
import { writeUnseen } from "../../../../core/rejoin/write-unseen.ts";
import { SqliteStore } from "../../../../runtime/engine/store/sqlite-store.ts";
import { MemoryStore } from "../../../../sim/store/memory-store.ts";
import { firstRows } from "../../../support/unnamed-inserts.ts";

const schema = [
  "CREATE TABLE kv (k TEXT NOT NULL PRIMARY KEY, v TEXT, n INTEGER)",
  "CREATE TABLE visits (k TEXT NOT NULL PRIMARY KEY, n INTEGER COUNTER NOT NULL DEFAULT 0, v TEXT)",
  "CREATE TABLE tag (a TEXT NOT NULL PRIMARY KEY)",
];
const [old, others, fresh] = [
  actorId("a".repeat(32)),
  actorId("b".repeat(32)),
  actorId("c".repeat(32)),
];

const stores = {
  memory: (actor: ActorId) => new MemoryStore({ actor, schema }),
  sqlite: (actor: ActorId) => new SqliteStore({ path: ":memory:", actor, schema }),
};

const write = (store: Store, wallMs: number, ...ops: Op[]): void => {
  const outcome = store.commit(wallMs, ops);
  if (outcome.type === "failed") throw new Error(outcome.error);
};

function sync(from: Store, to: Store): void {
  const wants = from.holdings().map(({ actor, head }) => ({ actor, from: 1, to: head }));
  const { chunks, overwritten } = from.serve(wants, 1e9);
  to.receive(9000, chunks, overwritten);
}

const kinds = (["memory", "sqlite"] as const).flatMap((kind) =>
  firstRows.map(([generations, inserting]) => ({ kind, generations, inserting })),
);

describe.each(kinds)("a $kind store with $generations first rows", ({ kind, inserting }) => {
  /** Two that had the same once, then went apart. */
  function parted(): { behind: Store; snapshot: Store & { renew(actor: ActorId): void } } {
    const [behind, snapshot] = [stores[kind](old), stores[kind](others)];
    inserting(() => {
      for (const k of ["gone", "both", "mine", "theirs"])
        write(behind, 1000, ["insert", "kv", { k, v: "first", n: 0 }]);
      write(behind, 1000, ["insert", "visits", { k: "a", n: 5, v: "x" }]);
    });
    sync(behind, snapshot);
    return { behind, snapshot };
  }

  /** As who was left behind does it. */
  function again(behind: Store, snapshot: Store & { renew(actor: ActorId): void }): Store {
    snapshot.renew(fresh);
    const written = writeUnseen(findUnseen(behind, snapshot, 9000)).versions;
    if (snapshot.collection.era === 0) {
      // Whoever has what the others had comes to hold the same by the new versions.
      const other = stores[kind](actorId("d".repeat(32)));
      sync(snapshot, other);
      expect(other.summary()).toEqual(snapshot.summary());
    }
    expect(written.map(({ chunks }) => chunks[0]?.version)).toEqual(written.map((_, i) => i + 1));
    return snapshot;
  }

  test("CT06: updates and inserts are carried over, and lose to later writes", () => {
    const { behind, snapshot } = parted();
    write(behind, 2000, ["update", "kv", { k: "mine" }, { v: "behind" }]);
    write(behind, 2000, ["update", "kv", { k: "both" }, { v: "behind", n: 1 }]);
    write(snapshot, 3000, ["update", "kv", { k: "both" }, { v: "later" }]);
    write(
      behind,
      4000,
      ["insert", "kv", { k: "new", v: "behind", n: 2 }],
      ["insert", "tag", { a: "t" }],
    );
    write(behind, 4001, ["update", "kv", { k: "new" }, { n: 3 }]);
    write(behind, 4002, ["delete", "kv", { k: "theirs" }]);
    again(behind, snapshot);
    expect([...snapshot.rows("kv")]).toEqual([
      ["both", "later", 1],
      ["gone", "first", 0],
      ["mine", "behind", 0],
      ["new", "behind", 3],
    ]);
    expect([...snapshot.rows("tag")]).toEqual([["t"]]);
  });

  test("CT06: an update does not bring back a deleted row, with or without a tombstone", () => {
    for (const forgets of [false, true]) {
      const { behind, snapshot } = parted();
      write(snapshot, 2000, ["delete", "kv", { k: "gone" }]);
      if (forgets) {
        const stable = snapshot.holdings().map(({ actor, head }) => ({ actor, from: 1, to: head }));
        snapshot.keepCollection({
          era: 1,
          stable,
          members: [],
          free: true,
          erases: true,
          agreed: null,
        });
        while (snapshot.forgetDead(100));
      }
      // All columns, as an insert has them.
      write(behind, 3000, ["update", "kv", { k: "gone" }, { v: "late", n: 9 }]);
      again(behind, snapshot);
      expect([...snapshot.rows("kv")].map(([k]) => k)).toEqual(["both", "mine", "theirs"]);
    }
  });

  test("CT06: its delete spares a row that the others have inserted again since", () => {
    const { behind, snapshot } = parted();
    for (const store of [behind, snapshot]) write(store, 2000, ["delete", "kv", { k: "gone" }]);
    const stable = snapshot.holdings().map(({ actor, head }) => ({ actor, from: 1, to: head }));
    snapshot.keepCollection({
      era: 1,
      stable,
      members: [],
      free: true,
      erases: true,
      agreed: null,
    });
    while (snapshot.forgetDead(100));
    write(snapshot, 3000, ["insert", "kv", { k: "gone", v: "fresh", n: 1 }]);
    expect([...again(behind, snapshot).rows("kv")]).toContainEqual(["gone", "fresh", 1]);
  });

  test("CT06: increments are left out, and other writes of the same version are carried over", () => {
    const { behind, snapshot } = parted();
    write(behind, 2000, ["update", "visits", { k: "a" }, { n: 7, v: "y" }]);
    write(behind, 2001, ["update", "visits", { k: "a" }, { n: 9 }]);
    again(behind, snapshot);
    expect([...snapshot.rows("visits")]).toEqual([["a", 5, "y"]]);
  });

  test("CT06: other actors' versions that no other node has are carried over, each with its own timestamp", () => {
    const { behind, snapshot } = parted();
    const friend = stores[kind](actorId("e".repeat(32)));
    sync(behind, friend);
    write(friend, 2000, ["update", "kv", { k: "mine" }, { n: 1 }]);
    write(behind, 2000, ["update", "kv", { k: "mine" }, { v: "same time" }]);
    sync(friend, behind);
    again(behind, snapshot);
    expect([...snapshot.rows("kv")].find(([k]) => k === "mine")).toEqual(["mine", "same time", 1]);
  });

  test("CT06: if nothing was purged, its versions are copied unchanged and without a gap", () => {
    const { behind, snapshot } = parted();
    for (const n of [1, 2]) write(behind, 2000 + n, ["update", "kv", { k: "mine" }, { n }]);
    behind.checkpoint();
    expect(carryOver(behind, snapshot, 9000).versions).toEqual([]);
    expect(snapshot.holdings()).toEqual(behind.holdings());
  });

  function purge(store: Store, era: number): void {
    const stable = store.holdings().map(({ actor, head }) => ({ actor, from: 1, to: head }));
    store.keepCollection({
      era,
      stable,
      members: [],
      free: true,
      erases: true,
      agreed: null,
    });
    while (store.forgetDead(100));
  }

  const keysOf = (store: Store) => [...store.rows("kv")].map(([k]) => k);

  test("CT16, CT24: deletes hold after both sides have purged", () => {
    const { behind, snapshot } = parted();
    inserting(() => write(snapshot, 1500, ["insert", "kv", { k: "grant", v: "old", n: 0 }]));
    sync(snapshot, behind);
    for (const k of ["mine", "grant"]) write(behind, 2000, ["delete", "kv", { k }]);
    write(
      snapshot,
      2000,
      ["delete", "kv", { k: "theirs" }],
      ["update", "kv", { k: "mine" }, { n: 1 }],
    );
    write(snapshot, 2000, ["insert", "kv", { k: "new", v: "new", n: 0 }]);
    write(behind, 3000, ["update", "kv", { k: "theirs" }, { v: "whole", n: 1 }]);
    purge(behind, 1);
    purge(snapshot, 2);
    snapshot.renew(fresh);
    const { leftOut } = writeUnseen(findUnseen(behind, snapshot, 9000));
    expect(keysOf(snapshot)).toEqual(["both", "gone", "new"]);
    expect(leftOut.map(({ key, action }) => [action, key.get("k")])).toEqual([["write", "theirs"]]);
  });

  test("CT16: a purged delete ends a row that the others have overwritten", () => {
    const { behind, snapshot } = parted();
    write(behind, 2000, ["delete", "kv", { k: "both" }]);
    write(snapshot, 3000, ["update", "kv", { k: "both" }, { v: "whole", n: 1 }]);
    purge(behind, 1);
    behind.checkpoint();
    purge(snapshot, 2);
    snapshot.renew(fresh);
    expect(writeUnseen(findUnseen(behind, snapshot, 9000)).leftOut).toEqual([]);
    expect(keysOf(snapshot)).not.toContain("both");
  });

  test("CT12, CT16: a purged delete holds if only a receipt remains of the insert", () => {
    const backup = stores[kind](actorId("d".repeat(32)));
    inserting(() => write(backup, 1000, ["insert", "kv", { k: "grant", v: "admin", n: 0 }]));
    const behind = stores[kind](actorId("e".repeat(32)));
    writeUnseen(findUnseen(backup, behind, 2000));
    write(behind, 3000, ["delete", "kv", { k: "grant" }]);
    purge(behind, 1);
    backup.renew(fresh);
    writeUnseen(findUnseen(behind, backup, 9000));
    expect(keysOf(backup)).toEqual([]);
  });

  test("CT06: a tombstone is kept although the snapshot lacks the insert", () => {
    const { behind, snapshot } = parted();
    const third = stores[kind](actorId("d".repeat(32)));
    write(third, 2000, ["insert", "kv", { k: "grant", v: "admin", n: 0 }]);
    sync(third, behind);
    purge(behind, 1);
    write(behind, 3000, ["delete", "kv", { k: "grant" }]);
    purge(snapshot, 2);
    sync(third, again(behind, snapshot));
    expect(keysOf(snapshot)).not.toContain("grant");
  });

  test("CT12: a row that an earlier rebuild wrote again does not return to a side that had the original", () => {
    const { behind, snapshot } = parted();
    const third = stores[kind](actorId("e".repeat(32)));
    sync(behind, third);
    write(behind, 2000, ["insert", "kv", { k: "grant", v: "admin", n: 0 }]);
    sync(behind, snapshot);
    write(snapshot, 3000, ["delete", "kv", { k: "grant" }]);
    purge(snapshot, 1);
    writeUnseen(findUnseen(behind, third, 4000));
    expect(keysOf(third)).toContain("grant");
    expect(keysOf(again(third, snapshot))).not.toContain("grant");
  });

  test("CT06: where nothing is unseen nothing is written", () => {
    const { behind, snapshot } = parted();
    snapshot.renew(fresh);
    expect(writeUnseen(findUnseen(behind, snapshot, 9000))).toEqual({ versions: [], leftOut: [] });
  });
});
