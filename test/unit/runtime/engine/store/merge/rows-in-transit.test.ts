/**
 * A row whose insert is overwritten or comes late has defaults for a while. In a UNIQUE column, all such rows conflict
 * until their values arrive. The work is measured as the number of rows that SQLite writes.
 */
import { describe, expect, test } from "vitest";
import { rebuild } from "../../../../../../runtime/engine/writer/rebuild/build-store.ts";
import type { SqliteStore } from "../../../../../../runtime/engine/store/sqlite-store.ts";
import type { Chunk } from "../../../../../../core/node/store.ts";
import { deliver } from "../../../../../contract/actors.ts";
import { fullState, rows, sql, storeMaker, t0 } from "../stores.ts";

const columns = "k INTEGER PRIMARY KEY, n INTEGER NOT NULL DEFAULT 0, c INTEGER, d INTEGER";
const indexes = {
  "one unique index": ["n"],
  "two unique indexes": ["n", "n, k"],
  "a unique index on an expression": ["n + 1"],
};
const thresholds = { mergeChanges: 3, stageBatchBytes: 1, snapshotVerifyBytes: 1 };
const rowsPerVersion = 5;

/** @returns the versions of the updates, which overwrite all of the inserts */
function overwriteInserts(actor: SqliteStore, count: number): Chunk[] {
  const values = Array.from({ length: count }, (_, k) => `(${k}, ${k + 1}, 0, 0)`);
  sql(actor, `INSERT INTO t VALUES ${values.join(", ")}`);
  const updateAll = (change: string): Chunk[] =>
    Array.from({ length: count / rowsPerVersion }, (_, i) =>
      sql(actor, `UPDATE t SET ${change} WHERE k / ${rowsPerVersion} = ${i}`),
    ).flat();
  // The unique column is written in the middle, since a snapshot's versions are read from the newest down.
  return ["c = 1", "n = -n", "d = 1"].flatMap(updateAll);
}

type Way = (actor: SqliteStore, store: SqliteStore, updates: Chunk[]) => unknown;

const ways: Record<string, Way> = {
  "in one call": ({ actor }, store, updates) =>
    store.receive(t0, updates, [{ actor, from: 1, to: 1 }]),
  "from the stage": ({ actor }, store, updates) => {
    const vouched = [{ actor, from: 1, to: updates.length + 1 }];
    deliver(store, updates);
    deliver(store, [], { overwritten: [{ actor, from: 1, to: 1 }], vouched });
  },
  "from a snapshot": (actor, store) => {
    actor.fold();
    return rebuild(actor, store, () => Promise.resolve(null));
  },
};

describe.each(Object.entries(ways))("versions that are merged %s", (_, merge) => {
  const open = storeMaker();

  test.each(Object.entries(indexes))("CR15: take linear work under %s", async (_, terms) => {
    const schema = [
      `CREATE TABLE t (${columns})`,
      ...terms.map((term, i) => `CREATE UNIQUE INDEX u${i} ON t (${term})`),
    ];
    const workFor = async (count: number): Promise<number> => {
      const [actor, store] = [open("a", schema), open("b", schema, { thresholds })];
      await merge(actor, store, overwriteInserts(actor, count));
      expect(rows(store, "t")).toEqual(rows(actor, "t"));
      expect([fullState(store), store.check()]).toEqual([fullState(actor), []]);
      return store.engine.db.prepare("SELECT total_changes()").pluck().get() as number;
    };
    expect((await workFor(400)) / (await workFor(100))).toBeLessThan(6);
  });
});
