/** The database has a commit before anybody tells which rows it has changed. */
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { actorId } from "../../../../../../core/base/ids.ts";
import { fitLive } from "../../../../../../runtime/engine/config/memory.ts";
import { LiveEngine } from "../../../../../../runtime/engine/live/process/live-engine.ts";
import type { LiveAnswer, LiveCommand } from "../../../../../../runtime/engine/live/messages.ts";
import { SqliteStore } from "../../../../../../runtime/engine/store/sqlite-store.ts";
import { listenTo } from "../../../../../../runtime/engine/writer/change-listeners.ts";
import { testFolder } from "../../../../../support/folders.ts";
import { useSteppedClock } from "../../../../../contract/stepped-clock.ts";

useSteppedClock();

type Changed = Extract<LiveCommand, { type: "changed" }>;

/** @returns sums of amounts that a client sees after each run; what is reported waits in `reports`. */
async function followed(sql = "SELECT id, amount FROM account", wantsVersions = false) {
  const folder = testFolder();
  const path = join(folder, "a.db");
  const schemaWith = (factor: number): string[] => [
    "CREATE TABLE account (id INTEGER PRIMARY KEY, amount INTEGER NOT NULL);" +
      `CREATE VIEW shown AS SELECT id, amount * ${factor} AS amount FROM account;`,
  ];
  const schema = schemaWith(1);
  const store = new SqliteStore({ path, actor: actorId("a".repeat(32)), schema });
  const write = (...statements: readonly string[]): void => {
    store.transact(1_780_000_000_000, (transaction) => {
      for (const sql of statements) transaction.run(sql);
    });
  };
  write("INSERT INTO account VALUES (1, 10), (2, 10), (3, 10)");

  const reports: Changed[] = [];
  const take = (changes: Changed["changes"], versions = {}, commit: number | null = null): void => {
    reports.push({ type: "changed", changes, versions, commit });
  };
  listenTo(store, { tables: null, exact: new Set() }, { take });
  const amounts = new Map<string, number>();
  const sums: number[] = [];
  const note = (cells: string): void => {
    const [id, amount] = JSON.parse(cells) as [string, number];
    amounts.set(id, amount);
  };
  const sum = (): void => void sums.push([...amounts.values()].reduce((a, b) => a + b, 0));
  /** The amounts at each version that was told as applied. */
  const applied = new Map<unknown, number[]>();
  let answered: ((answer: LiveAnswer) => void) | null = null;
  const options = {
    path,
    logPath: null,
    keepMs: 60_000,
    logBytes: 1e6,
    slow: [],
    room: fitLive(Infinity),
    awaited: [],
    wasTooLarge: false,
  };
  const engine = new LiveEngine(options, 0, (answer) => {
    if (answer.type === "page" && answer.listeners.includes(1)) {
      for (const event of answer.events) {
        if (event.type === "rows") for (const { cells } of event.rows) note(cells);
      }
      if (answer.joined !== null) sum();
    } else if (answer.type === "changes" && answer.subscription === 1) {
      for (const { cells } of answer.changes) note(cells);
      applied.set(answer.versions?.[store.actor], [...amounts.values()]);
      sum();
    }
    answered?.(answer);
  });
  onTestFinished(() => {
    engine.close();
    store.close();
  });
  const next = (type: LiveAnswer["type"]): Promise<unknown> => {
    return new Promise((resolve) => (answered = (answer) => answer.type === type && resolve(null)));
  };
  const report = (): void => {
    for (const command of reports.splice(0)) engine.take(command);
  };
  report();
  const follow = async (listener: number, query: string): Promise<void> => {
    const statement = { sql: query, parameters: [] };
    const asked = { statement, reads: ["account"], schemaVersion: 0, prompt: true, ordered: false };
    const start = { from: null, skipRows: false, ordered: false, versions: wantsVersions };
    const following = next("reply");
    engine.take({ type: "call", id: listener, name: "follow", args: [listener, asked, start] });
    await following;
  };
  await follow(1, sql);
  while (sums.length === 0) {
    const page = next("page");
    engine.take({ type: "read", reads: [[1, null]] });
    await page;
  }
  const showTimes = (factor: number): void => {
    store.migrate(1_780_000_000_000, schemaWith(factor));
    engine.take({ type: "schema" });
  };
  return { write, report, reports, applied, next, sums, amounts, follow, showTimes };
}

const move = (from: number, to: number): [string, string] => [
  `UPDATE account SET amount = amount - 1 WHERE id = ${from}`,
  `UPDATE account SET amount = amount + 1 WHERE id = ${to}`,
];

test("LQ04: half of a commit is never sent, however late its rows are reported", async () => {
  const { write, report, next, sums, amounts } = await followed();
  // The first run after a start asks for all rows in any case.
  write(...move(1, 2));
  report();
  await next("changes");
  write(...move(1, 2));
  report();
  write(...move(2, 3));
  await next("changes");
  expect(sums).toEqual([30, 30, 30]);
  expect([...amounts.values()]).toEqual([8, 11, 11]);
  report();
  write(...move(3, 1));
  report();
  await next("changes");
  expect(sums.filter((sum) => sum !== 30)).toEqual([]);
  expect([...amounts.values()]).toEqual([9, 11, 10]);
});

test("LQ04: a view that changes while a report is awaited is followed as it is then", async () => {
  const { write, report, sums, follow, showTimes } = await followed("SELECT id, amount FROM shown");
  // It asks for changed rows alone, and so for their report.
  await follow(2, "SELECT id, amount FROM account");
  write(...move(1, 2));
  report();
  await expect.poll(() => sums).toEqual([30, 30]);
  write(...move(1, 2));
  report();
  write(...move(2, 3));
  await new Promise((resolve) => setTimeout(resolve, 20));
  showTimes(2);
  report();
  await expect.poll(() => sums.at(-1)).toBe(60);
});

test("LQ04: a version is reported as applied only with its changes, though a report was lost before it", async () => {
  const { write, report, reports, next, applied } = await followed(undefined, true);
  write(...move(1, 2));
  report();
  await next("changes");
  write(...move(1, 2));
  report();
  write(...move(2, 3));
  await new Promise((resolve) => setTimeout(resolve, 20));
  write(...move(3, 1));
  reports.splice(0, 2, { ...(reports[1] as Changed), changes: null });
  report();
  await expect.poll(() => applied.get(5)).toEqual([9, 11, 10]);
});
