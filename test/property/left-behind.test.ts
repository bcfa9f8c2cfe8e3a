/**
 * A node is cut off and goes on writing, while the others delete rows, forget them and change the schema. When it has
 * begun anew it must hold what a merge would have given if nobody had forgotten anything.
 */
import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { type ActorId, actorId } from "../../core/base/ids.ts";
import type { Op, Store } from "../../core/node/store.ts";
import { findUnseen } from "../../core/rejoin/unseen.ts";
import { writeUnseen } from "../../core/rejoin/write-unseen.ts";
import { SqliteStore } from "../../runtime/engine/store/sqlite-store.ts";
import { MemoryStore } from "../../sim/store/memory-store.ts";
import { deep } from "../depth.ts";
import { type Thresholds, usualThresholds } from "../../runtime/base/process/thresholds.ts";
import { anyThresholds } from "./arbitraries.ts";

const schemaWith = (more: string) => [
  `CREATE TABLE named (k TEXT NOT NULL PRIMARY KEY, v INTEGER${more})`,
  `CREATE TABLE numbered (k INTEGER NOT NULL PRIMARY KEY, v INTEGER${more})`,
  `CREATE TABLE wide (k REAL NOT NULL PRIMARY KEY, v INTEGER, w INTEGER${more}) WITHOUT ROWID`,
];
const [schema, grown] = [schemaWith(""), schemaWith(", added TEXT")];
const tables = ["named", "numbered", "wide"];
/** All nodes had the first two before the cut. Some differ in their high bits alone. */
const keys = [1, 2n ** 62n, 2, 2 ** 40 + 1, -1, 2n ** 61n, 0.5];
const shared = keys.slice(0, 2);

const stores = {
  memory: (actor: ActorId) => new MemoryStore({ actor, schema }),
  sqlite: (actor: ActorId, thresholds: Thresholds) =>
    new SqliteStore({ path: ":memory:", actor, schema, thresholds }),
};

type Step = Op[] | "checkpoint" | "crash" | "grow";

function ops(kinds: string[], of: typeof keys): fc.Arbitrary<Op[]> {
  const op = fc
    .tuple(fc.constantFrom(...kinds), fc.constantFrom(...tables), fc.constantFrom(...of), fc.nat())
    .map(([kind, table, k, v]): Op => {
      if (kind === "insert") return ["insert", table, { k, v }];
      return kind === "update" ? ["update", table, { k }, { v }] : ["delete", table, { k }];
    });
  return fc.array(op, { minLength: 1, maxLength: 3 });
}

const history = (writes: fc.Arbitrary<Op[]>): fc.Arbitrary<Step[]> =>
  fc.array(fc.oneof(writes, writes, fc.constantFrom<Step>("checkpoint", "crash", "grow")), {
    maxLength: 30,
    size: "max",
  });

function play(store: Store, fromMs: number, steps: Step[]): void {
  for (const [i, step] of steps.entries()) {
    if (step === "checkpoint") store.checkpoint();
    else if (step === "grow") store.migrate(fromMs, grown);
    else if (step !== "crash") store.commit(fromMs + i, step);
    // What a start after a crash does: all that was in memory is read back from the file.
    else if (store instanceof SqliteStore) store.engine.reload();
  }
}

const allOf = (store: Store) =>
  store.holdings().map(({ actor, head }) => ({ actor, from: 1, to: head }));

function sync(from: Store, to: Store): void {
  const { chunks, overwritten } = from.serve(allOf(from), 1e9);
  to.receive(1000, chunks, overwritten);
}

const contents = (store: Store) => tables.map((table) => [...store.rows(table)]);

describe.each(["memory", "sqlite"] as const)("a %s store that was left behind", (kind) => {
  /** @param bothPurge the side that is left behind has purged its tombstones, too */
  function check(
    own: Step[],
    others: Step[],
    bothPurge = false,
    thresholds = usualThresholds,
  ): void {
    const open = (digit: string) => stores[kind](actorId(digit.repeat(32)), thresholds);
    const [behind, snapshot, merged] = [open("a"), open("b"), open("c")];
    // A store that does not sign drops the contents of versions that everybody seems to have.
    if (bothPurge && behind instanceof SqliteStore)
      behind.setSealer({ seal: () => Uint8Array.of(1) });
    const first = tables.flatMap((table) => shared.map((k): Op => ["insert", table, { k, v: -1 }]));
    behind.commit(1000, first);
    sync(behind, snapshot);
    sync(behind, merged);
    // The others first: a delete is left out where the whole row is newer, which no merge does.
    play(snapshot, 2000, others);
    play(behind, 2500, own);
    if ([...own, ...others].includes("grow")) {
      for (const store of [snapshot, merged]) store.migrate(3000, grown);
    }
    sync(behind, merged);
    sync(snapshot, merged);

    for (const [era, store] of [[2, snapshot] as const, [1, behind] as const]) {
      if (store === behind && !bothPurge) continue;
      store.keepCollection({
        era,
        stable: allOf(store),
        members: [],
        free: true,
        erases: true,
        agreed: null,
        hasAbsentees: true,
      });
      while (store.forgetDead(100));
    }
    snapshot.renew(actorId("d".repeat(32)));
    writeUnseen(findUnseen(behind, snapshot, 3000));
    expect(contents(snapshot)).toEqual(contents(merged));
    for (const store of [behind, snapshot, merged]) store.close();
  }

  const insert: Op = ["insert", "named", { k: 2, v: 1 }];
  const update = (k: number): Op => ["update", "named", { k }, { v: 2 }];
  const remove: Op = ["delete", "named", { k: 1 }];

  test("CT06: keeps a row that it inserted before it heard of a new column", () => {
    check([[insert]], ["grow"]);
  });

  test("CT06: keeps a row that it inserted and then overwrote", () => {
    check([[insert], [update(2)], "checkpoint"], []);
  });

  test("CT06: keeps a row that it inserted where both sides have purged", () => {
    check([[insert], "checkpoint"], [[remove]], true);
  });

  test("CT06: brings back no row that it updated beside an insert", () => {
    check([[insert, update(1)]], [[remove]]);
  });

  test("CT06: brings back no row that it updated just before a crash", () => {
    check([[update(1)], "crash"], [[remove]]);
  });

  test("CT06: ends with the rows of a merge in which nothing was forgotten", () => {
    const own = history(ops(["insert", "update", "update", "delete"], keys));
    const others = history(ops(["update", "delete"], shared));
    fc.assert(
      fc.property(own, others, anyThresholds, (a, b, thresholds) => check(a, b, false, thresholds)),
      { numRuns: deep(100) },
    );
  });
});
