/**
 * A purge makes progress, whatever the number of tables, the load and the frequency of eras. The clock is simulated, and
 * progress is counted in slices of upkeep, tombstones and bytes.
 */
import fc from "fast-check";
import { expect, test, vi } from "vitest";
import { Maintenance } from "../../../runtime/engine/writer/process/maintenance.ts";
import { OutcomeTable } from "../../../runtime/engine/writer/process/outcome-table.ts";
import { actorId } from "../../../core/base/ids.ts";
import { SqliteStore } from "../../../runtime/engine/store/sqlite-store.ts";
import { deep } from "../../depth.ts";
import { beginEra, collect, sql, sync } from "../../unit/runtime/engine/store/stores.ts";
import { storeFiles } from "../../unit/runtime/engine/store/files.ts";

const keys = ["id INTEGER PRIMARY KEY", "id TEXT NOT NULL PRIMARY KEY"];
const files = storeFiles([]);
let made = 0;

function open(letter: string, schema: readonly string[]): SqliteStore {
  const path = files.path(`${made++}.db`);
  return new SqliteStore({ path, actor: actorId(letter.repeat(32)), schema, synchronous: "off" });
}

const numbers = (from: number, to: number): string =>
  `WITH RECURSIVE s (i) AS (SELECT ${from} UNION ALL SELECT i + 1 FROM s WHERE i < ${to})`;

const histories = fc.record({
  tables: fc.constantFrom(1, 5, 120),
  key: fc.constantFrom(...keys),
  /** Rows that pass through a queue between two slices. */
  load: fc.constantFrom(1, 50, 1200),
  /** The time between two slices: the second is that of a saturated writer. */
  waitMs: fc.constantFrom(20, 2000),
  slicesPerEra: fc.constantFrom(1, 2, 5),
  queues: fc.array(fc.nat(), { minLength: 1, maxLength: 3 }),
});

test("CT37: a purge keeps up with the writes, and leaves little more than the live rows", () => {
  const property = fc.property(histories, ({ tables, key, load, waitMs, slicesPerEra, queues }) => {
    let nowMs = 0;
    using _ = vi
      .spyOn(process, "hrtime")
      .mockImplementation(() => [Math.floor(nowMs / 1000), (nowMs % 1000) * 1e6]);
    const schema = Array.from({ length: tables }, (_, i) => `CREATE TABLE t${i} (${key}, v TEXT)`);
    const store = open("a", schema);
    const { db } = store.engine;
    const upkeep = new Maintenance(store, db.name, new OutcomeTable(db, 1000), null);
    const count = (pragma: string) => db.pragma(pragma, { simple: true }) as number;
    const usedPages = () => count("page_count") - count("freelist_count");
    for (let i = 0; i < tables; i++) sql(store, `INSERT INTO t${i} VALUES (0, 'stays')`);
    const pages = usedPages();
    for (let slice = 0; slice < 20; slice++) {
      const queue = `t${(queues[slice % queues.length] as number) % tables}`;
      const rows = numbers(1 + slice * load, (slice + 1) * load);
      sql(store, `${rows} INSERT INTO ${queue} SELECT i, 'job ' || i FROM s`);
      sql(store, `DELETE FROM ${queue} WHERE v <> 'stays'`);
      if (slice % slicesPerEra === 0) beginEra(store);
      nowMs += waitMs;
      upkeep.run(nowMs, true);
      // A writer that has the time for 50 slices a second does not also write 60,000 rows in it.
      if (waitMs * 5 < load) while (upkeep.run(nowMs, false) === "now");
      expect(store.counts().tombstones).toBeLessThanOrEqual((slicesPerEra + 5) * load);
    }
    expect(store.collection.era - store.purgedEra).toBeLessThanOrEqual(5);
    collect(store);
    store.checkpoint();
    expect([store.counts().tombstones, store.check()]).toEqual([0, []]);
    expect(usedPages()).toBeLessThanOrEqual(pages + 12);
    store.close();
  });
  fc.assert(property, { numRuns: deep(5) });
});

test.each(keys)("CT37: a purge's work follows the new writes, not the size (%s)", (key) => {
  const schema = Array.from({ length: 50 }, (_, i) => `CREATE TABLE t${i} (${key}, v TEXT)`);
  const [a, b] = [open("a", schema), open("b", schema)];
  sql(a, `${numbers(1, 5000)} INSERT INTO t9 SELECT 3 * i, 'old' FROM s`);
  sync(a, b);
  collect(a, b);
  sql(b, "REPLACE INTO t9 VALUES (3, 'new')", "DELETE FROM t9 WHERE id = 6");
  sync(b, a);
  beginEra(a, b);
  for (const store of [a, b]) {
    expect([store.forgetDead(100), store.purgedEra]).toEqual([false, 2]);
    const { rows } = store.readRows("t9", new Uint8Array(0), new Uint8Array(0), Infinity);
    expect([rows.length, store.counts().tombstones, store.check()]).toEqual([4999, 0, []]);
    store.close();
  }
});

test("CT37: a tombstone that came by repair is purged too", () => {
  const schema = [`CREATE TABLE t (${keys[0]}, v TEXT)`];
  const [a, b] = [open("a", schema), open("b", schema)];
  sql(a, "INSERT INTO t VALUES (1, 'one')");
  sync(a, b);
  sql(a, "DELETE FROM t");
  b.receive(1, [], [{ actor: a.actor, from: 2, to: 2 }]);
  b.mergeRows(1, a.readRows("t", new Uint8Array(0), new Uint8Array(0), Infinity).rows);
  expect(b.counts().tombstones).toBe(1);
  collect(a, b);
  expect([b.counts().tombstones, b.check()]).toEqual([0, []]);
  for (const store of [a, b]) store.close();
});
