import { closeSync, openSync, readFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import Database from "better-sqlite3";
import { expect, onTestFinished, test } from "vitest";
import { thresholds } from "../../../../../../runtime/base/process/thresholds.ts";
import { FreeSpace } from "../../../../../../runtime/engine/store/erase/free-space.ts";
import { createRng } from "../../../../../../sim/kernel/rng.ts";
import { testFolder } from "../../../../../support/folders.ts";
import {
  filesWithOthers,
  Marker,
  marksInFile,
  marksOf,
} from "../../../../../support/marked-values.ts";

function churned(seed: string, pragmas: string) {
  const usual = { ...thresholds };
  Object.assign(thresholds, { erasedPages: 16, walCopyPages: 30 });
  const [rng, folder] = [createRng(seed), testFolder()];
  const [marker, path] = [new Marker(rng), join(folder, "plain.db")];
  const db = new Database(path);
  db.exec(`${pragmas}; PRAGMA journal_mode = WAL; PRAGMA synchronous = OFF;
    CREATE TABLE t (id INTEGER PRIMARY KEY, v); CREATE INDEX t_v ON t (v);
    CREATE TABLE w (k PRIMARY KEY, id) WITHOUT ROWID; CREATE INDEX w_id ON w (id)`);
  const space = new FreeSpace(db);
  onTestFinished(() => {
    Object.assign(thresholds, usual);
    db.close();
    space.close();
  });
  const write = db.transaction((times: number) => {
    for (let i = 0; i < times; i++) {
      const id = (rng.below(600) - 100) * 2 ** (rng.below(2) * 40);
      db.prepare("DELETE FROM w WHERE id = ?").run(id);
      if (rng.below(3) === 0) db.prepare("DELETE FROM t WHERE id = ?").run(id);
      else {
        db.prepare("REPLACE INTO t VALUES (?, ?)").run(id, marker.text());
        db.prepare("INSERT INTO w VALUES (?, ?)").run(marker.text(), id);
      }
    }
  });
  write(1500);
  db.exec("DELETE FROM t WHERE id % 3 = 0; DELETE FROM w WHERE id % 3 = 1");
  const values = () => db.prepare("SELECT v FROM t UNION ALL SELECT k FROM w").pluck().all();
  return { db, space, folder, path, marker, write, values };
}

const withMap = "PRAGMA auto_vacuum = INCREMENTAL";

test.each([
  withMap,
  `${withMap}; PRAGMA secure_delete = ON`,
  `PRAGMA page_size = 512; ${withMap}`,
  `PRAGMA page_size = 65536; ${withMap}`,
  "PRAGMA auto_vacuum = NONE",
])("leaves no deleted value, while rows are written and pages move (%s)", (pragmas) => {
  const { db, space, folder, path, marker, write, values } = churned(pragmas, pragmas);
  const living = marksOf(...values());
  const [firstNew = 0] = marksOf(marker.word());
  db.pragma("wal_checkpoint(TRUNCATE)");
  expect(filesWithOthers(folder, living)).not.toEqual([]);
  let steps = 0;
  for (const why of space.clear()) {
    expect(why).toBeNull();
    write(4);
    if (++steps % 7 === 0) db.exec(`PRAGMA incremental_vacuum(3); CREATE TABLE t${steps} (x)`);
  }
  const rows = values();
  // Brings back whatever the page cache still has.
  db.exec("UPDATE w SET id = id + 1; UPDATE t SET id = id + 1000 WHERE id BETWEEN 0 AND 9");
  for (let mark = firstNew; mark < firstNew + 8 * steps + 1; mark++) living.add(mark);
  expect(filesWithOthers(folder, living)).toEqual([]);
  expect(db.pragma("integrity_check", { simple: true })).toBe("ok");
  expect(new Set(values())).toEqual(new Set(rows));
  db.pragma("wal_checkpoint(TRUNCATE)");
  expect(marksOf(...rows).difference(marksInFile(path)).size).toBeLessThan(rows.length / 20);
});

test("waits for a reader, whose snapshot stays whole", () => {
  const { db, space, folder, path, values } = churned("reader", withMap);
  const reader = new Database(path, { readonly: true });
  onTestFinished(() => void reader.close());
  const all = reader.exec("BEGIN").prepare("SELECT * FROM t");
  const before = all.all();
  db.exec("DELETE FROM t");
  const steps = space.clear();
  for (let i = 0; i < 2; i++) expect(steps.next().value).toContain("a long read");
  reader.pragma("shrink_memory");
  expect(all.all()).toEqual(before);
  reader.exec("COMMIT");
  expect(new Set(steps)).toEqual(new Set([null]));
  expect(filesWithOthers(folder, marksOf(...values()))).toEqual([]);
});

test("changes nothing in a page whose header does not fit its cells", () => {
  const { db, space, path } = churned("damage", withMap);
  db.pragma("wal_checkpoint(TRUNCATE)");
  const leaf = "SELECT pageno FROM dbstat WHERE name = 't' AND pagetype = 'leaf' AND ncell > 1";
  const page = db.prepare(leaf).pluck().get() as number;
  const file = openSync(path, "r+");
  // The number of cells.
  writeSync(file, Buffer.of(0, 1), 0, 2, (page - 1) * 4096 + 3);
  closeSync(file);
  const bytes = () => readFileSync(path).subarray((page - 1) * 4096, page * 4096);
  const before = bytes();
  expect(() => [...space.clear()]).toThrow(`page ${page} of the database is damaged`);
  expect(bytes()).toEqual(before);
  expect(space.isClearing).toBe(false);
});
