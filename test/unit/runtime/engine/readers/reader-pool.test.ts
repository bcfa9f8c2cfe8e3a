/** Queries that are moved, cancelled, cut off and begun again, and whole answers all the same. */
import { getEventListeners } from "node:events";
import { join } from "node:path";
import Database from "better-sqlite3";
import { afterAll, expect, test, vi } from "vitest";
import type { ActorId } from "../../../../../core/base/ids.ts";
import type { ServiceError } from "../../../../../runtime/engine/service/node-service.ts";
import {
  ReaderPool,
  type ReaderPoolOptions,
} from "../../../../../runtime/engine/readers/reader-pool.ts";
import { SqliteStore } from "../../../../../runtime/engine/store/sqlite-store.ts";
import { createRng } from "../../../../../sim/kernel/rng.ts";
import { suiteFolder } from "../../../../support/folders.ts";
import { endless, SimulatedReaders, type Weather } from "./simulated-readers.ts";

const folder = suiteFolder();
const path = join(folder, "a.db");
const rowCount = 1300;
const schema = (view: number): string[] => [
  "CREATE TABLE t (k INTEGER PRIMARY KEY NOT NULL, v TEXT)",
  `CREATE VIEW board AS SELECT k, ${view} AS view FROM t`,
];
const store = new SqliteStore({ path, actor: "ab".repeat(16) as ActorId, schema: schema(0) });
store.transact(Date.now(), (transaction) => {
  for (let i = 0; i < rowCount; i++) transaction.run("INSERT INTO t VALUES (?, 'v')", [i]);
});
/** The view as it is now, and as which schema SQLite counts it. */
const now = { view: 0, schemaVersion: 0 };
const looks = new Database(path, { readonly: true });
function changeView(): void {
  store.migrate(Date.now(), schema(++now.view));
  now.schemaVersion = looks.pragma("schema_version", { simple: true }) as number;
}
changeView();
afterAll(() => {
  looks.close();
  store.close();
});

interface Asked {
  readonly from: number;
  /** Null: none. */
  readonly timeoutMs: number | null;
  readonly endless: boolean;
  /** Goes away after so many batches… */
  readonly leavesAfter: number;
  /** …or so long after it has asked. */
  readonly abortMs: number;
  readonly keys: number[];
  /** Null while it goes on. */
  end: string | null;
}

async function ask(pool: ReaderPool, readers: SimulatedReaders, asked: Asked): Promise<string> {
  const gone = new AbortController();
  if (asked.abortMs < Infinity) readers.later(asked.abortMs, () => gone.abort());
  const mark = asked.endless ? endless : "";
  const { view, schemaVersion } = now;
  try {
    const { columns, batches } = await pool.query({
      sql: `SELECT k, view FROM board WHERE k >= ? ${mark}`,
      schemaVersion,
      parameters: [asked.from],
      timeoutMs: asked.timeoutMs,
      signal: gone.signal,
    });
    expect(columns).toEqual(["k", "view"]);
    let count = 0;
    for await (const rows of batches) {
      for (const [key, from] of rows) {
        if (from !== view) return "another view";
        asked.keys.push(key as number);
      }
      if (++count === asked.leavesAfter) return "left";
      await readers.sleep(readers.delay());
    }
    return "done";
  } catch (error) {
    return (error as ServiceError).code ?? String(error);
  } finally {
    expect(getEventListeners(gone.signal, "abort")).toEqual([]);
  }
}

async function run(seed: string, weather: Weather): Promise<void> {
  const rng = createRng(seed);
  const readers = new SimulatedReaders(rng.fork("machine"), weather);
  const options = { path, maxReaders: 1 + rng.below(3), idleMs: 500, lastIdleMs: 2000 };
  const pool = new ReaderPool({ ...options, host: readers });
  const clients = Array.from({ length: 1 + rng.below(30) }, (): Asked => {
    const wild = rng.below(12);
    return {
      from: rowCount - [1, 20, 600, rowCount][rng.below(4)]!,
      timeoutMs: wild < 2 ? 30 + rng.below(300) : null,
      endless: wild === 0,
      leavesAfter: wild === 3 ? 1 : Infinity,
      abortMs: wild === 4 ? rng.below(100) : Infinity,
      keys: [],
      end: null,
    };
  });
  for (const asked of clients) {
    readers.later(rng.below(200), () => {
      void ask(pool, readers, asked).then((end) => {
        asked.end = end;
      });
    });
  }
  let changes = 0;
  for (let i = rng.below(3) * weather.changes; i > 0; i--) {
    readers.later(rng.below(300), () => {
      changeView();
      changes++;
    });
  }
  await readers.run(() => clients.every(({ end }) => end !== null), 300_000);
  for (const { from, keys, end, timeoutMs, leavesAfter, abortMs } of clients) {
    const whole = Array.from({ length: rowCount - from }, (_, i) => from + i);
    expect(keys, seed).toEqual(whole.slice(0, keys.length));
    if (end === "done") expect(keys, seed).toHaveLength(whole.length);
    else if (end === "left") expect(leavesAfter, seed).toBe(1);
    else if (end === "schema_changed") expect([keys, changes > 0], seed).toEqual([[], true]);
    else if (end === "timeout") expect(Math.min(timeoutMs ?? Infinity, abortMs)).toBeLessThan(400);
    // Who was with two readers that ended by themselves may be the reason for it, and with one that has
    // ended nobody goes on in another view.
    else expect([end, readers.crashes > 1 || changes > 0], seed).toEqual(["store_failed", true]);
  }
  pool.close();
  await readers.run(() => pool.size === 0, readers.nowMs() + 10_000);
  expect(pool.size, seed).toBe(0);
}

test.each<[string, Weather]>([
  ["under load", { slow: 0.2, crash: 0, changes: 0 }],
  ["with readers that end by themselves", { slow: 0.05, crash: 0.03, changes: 0 }],
  ["on a calm machine", { slow: 0.002, crash: 0, changes: 0 }],
  ["while views change", { slow: 0.1, crash: 0.01, changes: 1 }],
])("every answer is complete, or ends with an error, %s", async (name, weather) => {
  for (let i = 0; i < 25; i++) await run(`${name} ${i}`, weather);
});

/** How an endless query ends in a reader that gets this part of a core, and after how many tenths of a second. */
async function endOf(
  share: number,
  timeoutMs: number | null,
  maxStep?: ReaderPoolOptions["maxStep"],
) {
  const readers = new SimulatedReaders(createRng("busy"), { slow: 0, crash: 0, changes: 0, share });
  const options = { path, maxReaders: 1, idleMs: 500, lastIdleMs: 500, countsWork: true };
  const pool = new ReaderPool({ ...options, host: readers, ...(maxStep && { maxStep }) });
  const beganMs = readers.nowMs();
  let end: string | null = null;
  pool.query({ sql: `SELECT 1 ${endless}`, parameters: [], timeoutMs }).catch((error: unknown) => {
    end = (error as ServiceError).code;
  });
  await readers.run(() => end !== null, 300_000);
  pool.close();
  return [end, Math.round((readers.nowMs() - beganMs) / 100)];
}

test("LQ12: a timeout can count CPU time, and a starved query is told that the machine is busy", async () => {
  expect(await endOf(1, 1000)).toEqual(["timeout", 10]);
  expect(await endOf(1 / 4, 1000)).toEqual(["timeout", 40]);
  expect(await endOf(0, 1000)).toEqual(["overloaded", 100]);
});

test("LQ12: a step is too long only once it has had its CPU time, or hangs", async () => {
  const maxStep = { ms: 200, workedMs: 50 };
  expect(await endOf(1, null, maxStep)).toEqual(["timeout", 2]);
  expect(await endOf(1 / 10, null, maxStep)).toEqual(["timeout", 5]);
  expect(await endOf(0, null, maxStep)).toEqual(["timeout", 20]);
});

test("LQ12: only a query that has had its CPU time lowers its reader's priority", async () => {
  const weather = { slow: 0, crash: 0, changes: 0, share: 1 / 4 };
  const readers = new SimulatedReaders(createRng("long"), weather);
  const beganMs = readers.nowMs();
  const lowered: number[] = [];
  const lower = (): void => void lowered.push(Math.round((readers.nowMs() - beganMs) / 1000));
  const options = { path, maxReaders: 1, idleMs: 60_000, lastIdleMs: 60_000, countsWork: true };
  const pool = new ReaderPool({ ...options, host: readers, longRuns: { workedMs: 1000, lower } });
  const runFor = async (sql: string, ms: number): Promise<void> => {
    pool.query({ sql, parameters: [], timeoutMs: null }).catch(() => {});
    let isOver = false;
    readers.later(ms, () => (isOver = true));
    await readers.run(() => isOver, Infinity);
  };
  await runFor("SELECT 1", 1000);
  expect([lowered, pool.size]).toEqual([[], 1]);
  await runFor(`SELECT 1 ${endless}`, 10_000);
  expect(lowered).toEqual([5]);
  pool.close();
});

test("LQ12: a reader whose priority was lowered is replaced after its query", async () => {
  const readers = new SimulatedReaders(createRng("lowered"), { slow: 1, crash: 0, changes: 0 });
  const starts = vi.spyOn(readers, "start");
  const options = { path, maxReaders: 1, idleMs: 60_000, lastIdleMs: 60_000, countsWork: true };
  const longRuns = { workedMs: 1, lower: vi.fn<() => void>() };
  const pool = new ReaderPool({ ...options, host: readers, longRuns });
  for (let i = 0; i < 2; i++) {
    const asked = {
      from: 0,
      timeoutMs: null,
      endless: false,
      leavesAfter: Infinity,
      abortMs: Infinity,
    };
    let end: string | null = null;
    void ask(pool, readers, { ...asked, keys: [], end }).then((how) => (end = how));
    await readers.run(() => end !== null, 300_000);
    expect(end).toBe("done");
  }
  expect([longRuns.lower.mock.calls.length, starts.mock.calls.length]).toEqual([2, 2]);
  pool.close();
});
