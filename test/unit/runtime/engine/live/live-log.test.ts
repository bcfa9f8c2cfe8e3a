/** What subscriptions have told is found again after every end of their process, and never half of it. */
import { join } from "node:path";
import Database from "better-sqlite3";
import { expect, test } from "vitest";
import { minKept, LiveLog } from "../../../../../runtime/engine/live/live-log.ts";
import { finish } from "../../../../../runtime/client/wire/steps.ts";
import type { LiveRequest } from "../../../../../runtime/engine/service/live.ts";
import type { LiveChange } from "../../../../../runtime/client/wire/live-row.ts";
import { testFolder } from "../../../../support/folders.ts";

const request: LiveRequest = {
  statement: { sql: "SELECT a", parameters: [1n << 60n, new Uint8Array([1]), { real: 1 }, "ä"] },
  reads: ["t"],
  schemaVersion: 1,
  prompt: true,
  ordered: true,
};
const live = { n: 3, id: "an id", request, columns: ["a"], heardMs: 5 };

function logPath(): string {
  return join(testFolder(), "log");
}

const change = (n: number, more: Partial<LiveChange>): LiveChange => {
  return { type: "insert", row: n, cells: `[${n}]`, change: n, place: 0, ...more };
};

test("LQ03: rows, changes and numbers survive a crash", () => {
  const path = logPath();
  const log = new LiveLog(path);
  log.begin(live);
  const rows = Array.from({ length: 2500 }, (_, i) => ({ row: i + 1, cells: `["line\\n${i}"]` }));
  finish(log.keepRows(3, { rows, lastRow: 2600 }, 7));
  log.add(3, [change(8, { type: "delete", row: 1, cells: "[]", place: 0 })], 10);
  log.add(3, [change(9, { row: 2601, cells: "[9]", place: 1 })], 11);
  log.add(3, [change(10, { type: "update", row: 2, cells: "[2]", place: 2499 })], 12);
  log.flush();
  log.add(3, [change(11, { row: 2602 })], 13);
  log.abandon();
  const again = new LiveLog(path);
  const [kept, ...others] = again.load();
  expect(others).toEqual([]);
  expect(kept).toMatchObject({ ...live, lastRow: 2601, lastChange: 10 });
  expect(kept?.rows.map(({ row }) => row)).toEqual([
    2601,
    ...rows.slice(2).map(({ row }) => row),
    2,
  ]);
  expect(kept?.rows.at(-1)).toEqual({ row: 2, cells: "[2]" });
  expect(again.changes(3, 8, 1).map((one) => one.change)).toEqual([9]);
  again.close();
});

test("LQ03: all subscriptions end after a power loss, since changes may be missing", () => {
  const path = logPath();
  const log = new LiveLog(path);
  log.begin(live);
  finish(log.keepRows(3, { rows: [], lastRow: 0 }, 0));
  log.flush();
  log.abandon();
  const file = new Database(path);
  file.exec("UPDATE life SET boot = 'another'");
  file.close();
  const next = new LiveLog(path);
  expect([...next.load()]).toEqual([]);
  next.begin(live);
  finish(next.keepRows(3, { rows: [], lastRow: 0 }, 0));
  // A stop in order has all on the disk.
  next.close();
  const last = new Database(path);
  last.exec("UPDATE life SET boot = 'another'");
  last.close();
  const after = new LiveLog(path);
  expect([...after.load()]).toHaveLength(1);
  after.close();
});

test("LQ03: a purge keeps the newest changes, and all that the stored rows lack", () => {
  const log = new LiveLog(null);
  log.begin(live);
  const all = Array.from({ length: 2 * minKept }, (_, i) => change(i + 1, {}));
  log.add(3, all, 100);
  finish(log.purge(3, 0, Infinity));
  expect(log.firstChange(3)).toBe(1);
  finish(log.purge(3, all.length, 100));
  expect(log.firstChange(3)).toBe(1);
  finish(log.purge(3, all.length, Infinity));
  expect(log.firstChange(3)).toBe(minKept + 1);
  finish(log.discard(3));
  expect([[...log.load()], log.firstChange(3)]).toEqual([[], null]);
  log.close();
});

test("LQ03: after a failed write the log continues in memory, and is not restored", () => {
  const path = logPath();
  const log = new LiveLog(path);
  log.begin(live);
  log.add(3, [change(1, {})], 1);
  log.flush();
  const file = new Database(path);
  file.exec("DROP TABLE change");
  file.close();
  log.add(3, [change(2, {}), change(3, {})], 1);
  log.flush();
  expect(log.changes(3, 0, 9).map((one) => one.change)).toEqual([2, 3]);
  log.close();
  const next = new LiveLog(path);
  expect([...next.load()]).toEqual([]);
  next.close();
  const nowhere = new LiveLog(join(path, "no", "folder"));
  nowhere.begin(live);
  nowhere.close();
});

test("LQ03: a crash at any step of storing or deleting rows leaves all of them, or no subscription", () => {
  const rowsOf = (text: string) =>
    Array.from({ length: 600 }, (_, i) => ({ row: i + 1, cells: text }));
  const found = new Set<string>();
  for (let steps = 0, isDone = false; !isDone; steps++) {
    const path = logPath();
    const log = new LiveLog(path);
    log.begin(live);
    const work = (function* () {
      yield* log.keepRows(3, { rows: rowsOf("[1]"), lastRow: 600 }, 0);
      yield* log.keepRows(3, { rows: rowsOf("[2]"), lastRow: 600 }, 600);
      yield* log.discard(3);
    })();
    for (let i = 0; i < steps; i++) isDone = work.next().done === true;
    log.flush();
    log.abandon();
    const next = new LiveLog(path);
    const rows = [...next.load()].flatMap((kept) => kept.rows);
    found.add(`${rows.length} ${[...new Set(rows.map(({ cells }) => cells))].join()}`);
    next.close();
  }
  expect([...found]).toEqual(["0 ", "600 [1]", "600 [2]"]);
});
