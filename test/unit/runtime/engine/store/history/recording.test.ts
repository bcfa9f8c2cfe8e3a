/** What a store records of its transactions, and what becomes of the files. */
import {
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import fc from "fast-check";
import { expect, onTestFinished, test, vi } from "vitest";
import { actorId } from "../../../../../../core/base/ids.ts";
import type { Value } from "../../../../../../core/crdt/value.ts";
import { rowText } from "../../../../../../runtime/client/wire/value-text.ts";
import { historyFolderOf } from "../../../../../../runtime/engine/store/history/format.ts";
import type { HistoryBounds } from "../../../../../../runtime/engine/store/history/history-files.ts";
import { HistoryReader } from "../../../../../../runtime/engine/store/history/history-reader.ts";
import type { LocalTransaction } from "../../../../../../runtime/engine/store/local/local-transaction.ts";
import { SqliteStore } from "../../../../../../runtime/engine/store/sqlite-store.ts";
import { testFolder } from "../../../../../support/folders.ts";

const hourMs = 3_600_000;
const schema = [
  `CREATE TABLE apps (id INTEGER PRIMARY KEY, name TEXT UNIQUE, hits INTEGER COUNTER NOT NULL DEFAULT 0, any);
   CREATE TABLE machines (app INTEGER NOT NULL REFERENCES apps ON DELETE CASCADE ON UPDATE CASCADE,
     name TEXT NOT NULL, state TEXT, PRIMARY KEY (app, name));
   CREATE TABLE audit (id INTEGER PRIMARY KEY, what TEXT);
   CREATE TABLE secrets /* patina: no history */ (id INTEGER PRIMARY KEY, word TEXT);
   CREATE TRIGGER note AFTER DELETE ON machines BEGIN INSERT INTO audit (what) VALUES (OLD.name); END;`,
];

function open(path = join(testFolder(), "state.db"), bounds: Partial<HistoryBounds> = {}) {
  const history = { keptMs: 24 * hourMs, maxBytes: 2 ** 26, ...bounds };
  const actor = actorId("a".repeat(32));
  // With the same `place`, a copy of the files passes for the files themselves.
  const options = { actor, name: "a", schema, history, place: "here" };
  const store = new SqliteStore({ ...options, path, synchronous: "normal" });
  onTestFinished(() => store.close());
  const body =
    (...all: string[]) =>
    (transaction: LocalTransaction): void => {
      store.engine.source = {
        token: "ops",
        statements: all.map((sql) => ({ sql, parameters: [] })),
      };
      for (const sql of all) transaction.run(sql);
    };
  const write = (...all: string[]) => store.transact(Date.now(), body(...all));
  const folder = historyFolderOf(path);
  const files = (): string[] => readdirSync(folder).map((name) => join(folder, name));
  const has = (text: string): boolean => files().some((one) => readFileSync(one).includes(text));
  return { store, path, body, write, folder, files, has };
}

function read(path: string) {
  const reader = new HistoryReader(path);
  const all = [...reader.transactions()].reverse();
  return { all, versions: all.map(({ version }) => version), isWhole: reader.covers({}), reader };
}

/** The files as a writer that is killed now would leave them. */
function copyOf(path: string): string {
  const folder = testFolder();
  cpSync(dirname(path), folder, { recursive: true });
  return join(folder, "state.db");
}

const id = fc.integer({ min: 1, max: 4 });
const literal = fc.constantFrom("NULL", "'é'", "1.0", "x'00ff'", "9007199254740993", "-2.5");
const statement = fc.oneof(
  fc.tuple(id, id, literal).map(([a, b, v]) => `REPLACE INTO apps VALUES (${a}, 'n${b}', 1, ${v})`),
  fc.tuple(id, id).map(([a, b]) => `INSERT INTO machines VALUES (${a}, 'm${b}', 'new')`),
  fc.tuple(id, literal).map(([a, v]) => `UPDATE apps SET any = ${v} WHERE id <= ${a}`),
  fc.tuple(id, id).map(([a, b]) => `UPDATE apps SET id = ${b} WHERE id = ${a}`),
  id.map((a) => `UPDATE apps SET hits = hits + ${a}`),
  id.map((a) => `UPDATE apps SET hits = ${a}`),
  id.map((a) => `UPDATE machines SET state = 's${a}'`),
  id.map((a) => `DELETE FROM apps WHERE id = ${a}`),
);

test("the recorded changes lead from empty tables to the present rows, and each begins where the last ended", () => {
  const groups = fc.array(fc.array(fc.array(statement, { maxLength: 4 }), { maxLength: 3 }), {
    minLength: 10,
  });
  const property = fc.property(groups, (all) => {
    const { store, path, body } = open();
    for (const group of all)
      store.commitGroup(
        Date.now(),
        group.map((one) => body(...one)),
      );
    const rows = new Map<string, (Value | undefined)[]>();
    const { all: transactions, isWhole } = read(path);
    for (const transaction of transactions) {
      for (const { table, key, before, after } of transaction.rows()) {
        const name = `${table.name} ${rowText(key)}`;
        const held = rows.get(name);
        const shown = held?.map((value, i) => (before?.[i] === undefined ? undefined : value));
        expect(before).toEqual(shown ?? null);
        if (after === null) rows.delete(name);
        else
          rows.set(
            name,
            after.map((value, i) => (value === undefined ? held?.[i] : value)),
          );
      }
    }
    const stored = store.tables.flatMap(({ name, keyColumns: { length } }) =>
      Array.from(
        store.rows(name),
        (row) => [`${name} ${rowText(row.slice(0, length))}`, row.slice(length)] as const,
      ),
    );
    expect(rows).toEqual(new Map(stored));
    expect(isWhole).toBe(true);
  });
  fc.assert(property, { numRuns: 12, seed: 1 });
});

test("a table without history leaves its counts, but no value and no statement", () => {
  const { path, write, has } = open();
  write("INSERT INTO secrets VALUES (1, 'hunter2')", "INSERT INTO apps (id) VALUES (1)");
  write(`UPDATE apps SET name = 'x' WHERE EXISTS (SELECT 1 FROM "Secrets" WHERE word = 'hunter2')`);
  const [first, second] = read(path).all;
  expect(first?.tables).toMatchObject([
    { table: { name: "apps" }, inserted: 1, isRecorded: true },
    { table: { name: "secrets" }, inserted: 1, isRecorded: false },
  ]);
  expect([...(second?.rows() ?? [])]).toHaveLength(1);
  expect(has("hunter2")).toBe(false);
});

test.each([
  ["before", [1]],
  ["after", [1, 2]],
] as const)("a writer that is killed just %s a commit leaves no gap", (when, versions) => {
  const { store, path, write } = open();
  write("INSERT INTO apps (id) VALUES (1)");
  const { files } = store.engine.history!;
  const append = files.append.bind(files);
  let copy = "";
  if (when === "after")
    vi.spyOn(files, "confirm").mockImplementationOnce(() => (copy = copyOf(path)));
  else
    vi.spyOn(files, "append").mockImplementationOnce((pending) => {
      append(pending);
      copy = copyOf(path);
    });
  write("INSERT INTO apps (id) VALUES (2)");
  expect(read(copy).versions).toEqual([1]);
  open(copy);
  expect(read(copy)).toMatchObject({ versions, isWhole: true });
});

test("the store's own versions and restarts leave no gap, but what a power loss takes does", () => {
  const first = open();
  first.write("INSERT INTO apps (id) VALUES (1)");
  first.store.commit(Date.now(), [["insert", "audit", { id: 1 }]]);
  first.store.close();
  open(first.path).store.close();
  const { store, path, write, files } = open(first.path);
  write("INSERT INTO apps (id) VALUES (2)");
  write("INSERT INTO apps (id) VALUES (3)");
  store.close();
  expect(read(path)).toMatchObject({ versions: [1, 3, 4], isWhole: true });
  expect(files()).toHaveLength(2);
  const last = files().at(-1) as string;
  truncateSync(last, statSync(last).size - 25);
  expect(read(path)).toMatchObject({ versions: [1, 3], isWhole: false });
  open(path);
  expect(read(path)).toMatchObject({ versions: [1, 3], isWhole: false });
});

test("writes go on while the history cannot be written, and leave a gap", () => {
  const path = join(testFolder(), "state.db");
  writeFileSync(historyFolderOf(path), "");
  const { store, write, folder } = open(path);
  expect(write("INSERT INTO apps (id) VALUES (1)").type).toBe("committed");
  expect(store.engine.history?.files.failure).toMatch(/ENOTDIR/);
  rmSync(folder);
  mkdirSync(folder);
  store.engine.history?.files.expire();
  write("INSERT INTO apps (id) VALUES (2)");
  expect(read(path)).toMatchObject({ versions: [2], isWhole: false });
  expect(store.engine.history?.files.failure).toBeNull();
});

test("the files stay within their size, and one transaction takes at most a quarter", () => {
  const maxBytes = 2 ** 18;
  const { path, write, files } = open(undefined, { maxBytes });
  const size = (): number => files().reduce((sum, one) => sum + statSync(one).size, 0);
  const fill = (rows: number): string =>
    `WITH n (i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n WHERE i < ${rows})
     INSERT INTO audit (what) SELECT hex(randomblob(500)) FROM n`;
  write("INSERT INTO apps (id) VALUES (1)");
  write(fill(1000));
  const { all, isWhole } = read(path);
  expect(all[1]?.tables).toMatchObject([{ inserted: 1000, isRecorded: false }]);
  expect(size()).toBeLessThan(maxBytes / 3);
  expect(isWhole).toBe(true);
  for (let i = 0; i < 60; i++) {
    write(fill(10));
    expect(size()).toBeLessThanOrEqual(maxBytes);
  }
  expect(size()).toBeGreaterThan(maxBytes * 0.9);
  expect(read(path).versions.at(-1)).toBe(62);
  expect(read(path).isWhole).toBe(false);
});

test("a transaction of many frames is read whole", () => {
  const { path, write } = open();
  write(`WITH n (i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n WHERE i < 900)
         INSERT INTO audit SELECT i, hex(zeroblob(i)) FROM n`);
  const rows = [...(read(path).all[0]?.rows() ?? [])];
  expect(rows.map(({ after }) => ((after ?? [])[0] as string).length)).toEqual(
    rows.map((_, i) => 2 * i + 2),
  );
  expect(rows).toHaveLength(900);
});

test("a value leaves the files after a day, or at once when they are erased", () => {
  vi.useFakeTimers({ toFake: ["Date"] });
  onTestFinished(() => void vi.useRealTimers());
  const { store, path, write, has, folder } = open();
  const { files } = store.engine.history!;
  const pass = (hours: number): void => {
    vi.setSystemTime(Date.now() + hours * hourMs);
    files.expire();
  };
  write("INSERT INTO apps (id, name) VALUES (1, 'early')");
  pass(1);
  write("INSERT INTO apps (id, name) VALUES (2, 'later')");
  pass(22.9);
  expect([has("early"), has("later")]).toEqual([true, true]);
  pass(0.1);
  expect([has("early"), has("later")]).toEqual([false, true]);
  expect(read(path).reader.covers({ sinceMs: Date.now() - 23.5 * hourMs })).toBe(true);
  expect(read(path).reader.covers({ sinceMs: Date.now() - 24.5 * hourMs })).toBe(false);
  files.erase();
  expect(has("later")).toBe(false);
  expect(read(path).reader.fromMs).toBe(Date.now());
  expect(statSync(folder).mode & 0o077).toBe(0);
  store.close();
  open(path, { keptMs: 0 });
  expect(statSync(folder, { throwIfNoEntry: false })).toBeUndefined();
});
