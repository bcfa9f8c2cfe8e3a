/**
 * Both sides of a partition purge, and the nodes of one side are then rebuilt from the other's snapshot: one after
 * another, or at once and so unaware of each other. Each holds a different part of its side's history.
 */
import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { type ActorId, actorId } from "../../core/base/ids.ts";
import { compareHlc } from "../../core/clock/hlc.ts";
import type { Op, Store } from "../../core/node/store.ts";
import { carryOver } from "../../core/rejoin/carry-over.ts";
import { findUnseen } from "../../core/rejoin/unseen.ts";
import { writeUnseen } from "../../core/rejoin/write-unseen.ts";
import { SqliteStore } from "../../runtime/engine/store/sqlite-store.ts";
import { MemoryStore } from "../../sim/store/memory-store.ts";
import { deep } from "../depth.ts";
import { firstRows } from "../support/unnamed-inserts.ts";

const schema = ["CREATE TABLE kv (k TEXT NOT NULL PRIMARY KEY, v INTEGER, n INTEGER)"];
/** Both sides had the first row before the partition. */
const keys = ["old", "new"];
const nodes = [0, 1, 2];

const stores = {
  memory: (actor: ActorId) => new MemoryStore({ actor, schema }),
  sqlite: (actor: ActorId) => new SqliteStore({ path: ":memory:", actor, schema }),
};

/** A write inserts its row if it is missing; otherwise a toggle deletes it. A round names the nodes that purge. */
type Step =
  | readonly ["update" | "toggle", node: number, key: string]
  | readonly ["sync" | "checkpoint", node: number]
  | readonly ["round", nodes: number[]];

const anyNode = fc.constantFrom(...nodes);
const anyWrite = fc.tuple(
  fc.constantFrom("update", "toggle", "toggle"),
  anyNode,
  fc.constantFrom(...keys),
);
const anyStep: fc.Arbitrary<Step> = fc.oneof(
  { arbitrary: anyWrite, weight: 3 },
  fc.tuple(fc.constant("round"), fc.subarray(nodes)),
  fc.tuple(fc.constantFrom("sync", "checkpoint"), anyNode),
);

/** What the other side writes, before any write of this one. */
const writesOfOthers: Record<string, Op[]> = {
  rests: [],
  deletes: [["delete", "kv", { k: "old" }]],
  updates: [["upsert", "kv", { k: "old", n: 1 }]],
  overwrites: [["upsert", "kv", { k: "old", v: 1, n: 1 }]],
  inserts: [["insert", "kv", { k: "new", v: 1, n: 1 }]],
};

const allOf = (store: Store) =>
  store.holdings().map(({ actor, head }) => ({ actor, from: 1, to: head }));
const rowOf = (store: Store, key: string) => [...store.rows("kv")].find(([k]) => k === key);

function sync(from: Store, to: Store) {
  const { chunks, overwritten } = from.serve(allOf(from), 1e9);
  to.receive(
    1000,
    chunks.toSorted((a, b) => compareHlc(a.hlc, b.hlc)),
    overwritten,
  );
}

/** @param free whether the store has learnt that all members are in the era, and so drops its tombstones */
function beginEra(store: Store, era: number, free: boolean) {
  const stable = allOf(store);
  store.keepCollection({
    era,
    stable,
    members: [],
    free,
    erases: true,
    agreed: null,
  });
  while (store.forgetDead(100));
}

/**
 * A writer first catches up, so no two writes are concurrent, and the last writer has the true rows.
 * @returns that writer, and whether the row "old" is still the one that both sides had
 */
function play(side: Store[], steps: Step[]) {
  let latest = side[0] as Store;
  let isOriginal = true;
  for (const [i, [kind, who, k]] of steps.entries()) {
    if (kind === "round") {
      for (const store of side) sync(latest, store);
      for (const [node, store] of side.entries()) beginEra(store, i + 1, who.includes(node));
      continue;
    }
    const store = side[who] as Store;
    if (kind === "checkpoint") store.checkpoint();
    else sync(latest, store);
    if (k === undefined) continue;
    latest = store;
    const v = 2000 + i;
    if (rowOf(latest, k) === undefined) latest.commit(v, [["insert", "kv", { k, v, n: v }]]);
    else if (kind === "update") latest.commit(v, [["update", "kv", { k }, { v }]]);
    else latest.commit(v, [["delete", "kv", { k }]]);
    isOriginal &&= rowOf(latest, "old") !== undefined;
  }
  return { latest, isOriginal };
}

type Row = ReturnType<typeof rowOf>;

/** The row that results when this side has `ours` and the other `theirs`. */
function expectedRow(key: string, ours: Row, theirs: Row, isOriginal: boolean): Row {
  // A delete does not end a row that the other side has inserted meanwhile.
  if (key === "new") return ours ?? theirs;
  if (ours === undefined || !isOriginal) return ours;
  // Our updates are later than theirs. A cell that we have not updated is 0.
  return theirs?.map((value, column) => ours[column] || value);
}

const kinds = (["memory", "sqlite"] as const).flatMap((kind) =>
  firstRows.map(([generations, inserting]) => ({ kind, generations, inserting })),
);

describe.each(kinds)("$kind stores whose first row is $generations", ({ kind, inserting }) => {
  /** @returns the rows after all nodes have returned */
  function check(
    steps: Step[],
    { order = nodes, isAtOnce = true, other = "rests", writesAgain = false } = {},
  ) {
    const opened: Store[] = [];
    const open = () => {
      const store = stores[kind](actorId((opened.length + 1).toString(16).repeat(32)));
      opened.push(store);
      return store;
    };
    const [others, side] = [open(), nodes.map(open)];
    inserting(() => others.commit(1000, [["insert", "kv", { k: "old", v: 0, n: 0 }]]));
    for (const store of side) sync(others, store);
    const { latest, isOriginal } = play(side, steps);

    const snapshots = nodes.map(open);
    others.commit(1500, writesOfOthers[other] as Op[]);
    for (const store of snapshots) {
      sync(others, store);
      beginEra(store, 1000, true);
    }
    for (const node of order) {
      const [behind, snapshot] = [side[node], snapshots[node]] as [Store, Store];
      if (!isAtOnce) for (const store of snapshots) sync(store, snapshot);
      const { leftOut } = writesAgain
        ? writeUnseen(findUnseen(behind, snapshot, 9000))
        : carryOver(behind, snapshot, 9000);
      expect(leftOut.filter(({ reason }) => reason !== "deleted")).toEqual([]);
    }
    const merged = snapshots[0] as Store;
    for (const store of snapshots) sync(store, merged);

    for (const key of keys) {
      const [ours, theirs] = [rowOf(latest, key), rowOf(others, key)];
      expect(rowOf(merged, key)).toEqual(expectedRow(key, ours, theirs, isOriginal));
    }
    const rows = [...merged.rows("kv")];
    for (const store of opened) store.close();
    return rows;
  }

  test("CT16, CT24: a node that returns without an insert deletes only the earlier row of its key", () => {
    const steps: Step[] = [
      ["toggle", 0, "old"],
      ["round", nodes],
      ["toggle", 0, "old"],
    ];
    expect(check(steps)).toEqual([["old", 2002, 2002]]);
  });

  test("CT16, CT24: every row ends as their last write left it", () => {
    const steps = fc.array(anyStep, { maxLength: 14, size: "max" });
    const how = fc.record({
      order: fc.shuffledSubarray(nodes, { minLength: nodes.length }),
      isAtOnce: fc.boolean(),
      writesAgain: fc.boolean(),
      other: fc.constantFrom(...Object.keys(writesOfOthers)),
    });
    fc.assert(
      fc.property(steps, how, (a, b) => void check(a, b)),
      { numRuns: deep(kind === "memory" ? 525 : 6) },
    );
  });
});
