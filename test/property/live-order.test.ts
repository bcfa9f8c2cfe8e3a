/** The order of a live result against that of SQLite, over many ways to spell ORDER BY. */
import { setImmediate as nextTurn } from "node:timers/promises";
import Database from "better-sqlite3";
import { afterAll, expect, test } from "vitest";
import { createRng } from "../../sim/kernel/rng.ts";
import { deep } from "../depth.ts";
import { SmallNode } from "../integration/http/small-node.ts";
import { Subscriber } from "../search/live/subscriber.ts";

const node = new SmallNode([
  "CREATE TABLE t (id INTEGER PRIMARY KEY, a, b TEXT, c TEXT AS (upper(b)))",
  "CREATE TABLE u (id INTEGER PRIMARY KEY, a COLLATE NOCASE, b TEXT COLLATE RTRIM, c TEXT)",
  "CREATE TABLE k (n INTEGER PRIMARY KEY)",
  "CREATE VIEW v AS SELECT id, a COLLATE NOCASE AS a, b, c FROM t",
]);
const plain = new Database(node.path, { readonly: true });
afterAll(() => {
  plain.close();
  node.close();
});

// biome-ignore format: by kind
const values = [
  "NULL", "-1", "2", "2.5", "10", "9007199254740993", "9007199254740992.0", "-9e999",
  "''", "'a'", "'a '", "'A'", "'B'", "'b'", "'10'", "'é'", "'\u{1F600}'", "'\uFF5E'", "x'00'", "x'61'",
];
const sources = [["t"], ["t"], ["t JOIN k ON n = id % 2"], ["u"], ["v"], ["t", "u"]];
// biome-ignore format: a list of short texts
const expressions = [
  "a", "b", "c", "-a", "+a", "(b)", "a || b", "length(b)", "CAST(a AS TEXT)", "a IS NULL", "coalesce(a, b)",
  "a COLLATE NOCASE", "(b COLLATE NOCASE)", "b COLLATE RTRIM || ''", "trim(b COLLATE NOCASE)", "b COLLATE BINARY",
];
/** Some of these hide a column of the table. */
const aliases = ["x", "a", "b", '"null"', "[y z]"];

function draw(seed: string): { readonly sql: string; readonly writes: readonly string[] } {
  const rng = createRng(seed);
  const pick = <T>(list: readonly T[]): T => list[rng.below(list.length)] as T;
  const names = [pick(aliases), pick(aliases)];
  const shown = names.map((name) => `${pick(expressions)}${pick(["", ` AS ${name}`, ` ${name}`])}`);
  const term = (): string => {
    const n = 2 + rng.below(2);
    const name = pick([...names, "NULL"]);
    const spelled = pick([
      [
        `${n}`,
        `${n}`,
        `(${n})`,
        `+${n}`,
        `0x${n}`,
        `0${n}`,
        `${n}.0`,
        `${n}e0`,
        `'${n}'`,
        `${n} + 0`,
        `-(-${n})`,
      ],
      [name, name, name.toUpperCase(), `(${name})`, `((${name}))`, `+${name}`, `${name} || ''`],
      expressions,
    ]);
    const collation = rng.below(8) === 0 ? " COLLATE NOCASE" : "";
    const nulls = rng.below(8) === 0 ? pick([" NULLS FIRST", " NULLS LAST"]) : "";
    return `${pick(spelled)}${collation}${pick(["", " ASC", " DESC"])}${nulls}`;
  };
  const selects = pick(sources).map(
    (from, i) => `SELECT id + ${100 * i}, ${shown.join(", ")} FROM ${from}`,
  );
  // The first column is unique, so only one order is right.
  const terms = [...Array.from({ length: 1 + rng.below(2) }, term), "1"];
  const write = (): string => {
    const row = `${rng.below(9)}, ${pick(values)}, ${pick(values)}`;
    return `INSERT OR REPLACE INTO TABLE (id, a, b) VALUES (${row})`;
  };
  return {
    sql: `${selects.join(" UNION ALL ")} ORDER BY ${terms.join(", ")}`,
    writes: Array.from({ length: 14 }, write),
  };
}

/** @param writes the first eight come before the subscription. */
async function expectOrder(sql: string, writes: readonly string[]): Promise<void> {
  const write = (...some: readonly string[]): void => {
    const all = some.flatMap((one) => ["t", "u"].map((table) => one.replace("TABLE", table)));
    expect(node.store.commitSql(Date.now(), all).type).toBe("committed");
  };
  write("DELETE FROM TABLE", "INSERT OR IGNORE INTO k VALUES (0), (1)", ...writes.slice(0, 8));
  const client = new Subscriber(true);
  const reads = [...new Set(sql.replace(" FROM v", " FROM t").match(/(?<=FROM |JOIN )\w\b/g))];
  const request = {
    statement: { sql, parameters: [] },
    reads,
    schemaVersion: 0,
    prompt: true,
    ordered: true,
  };
  const following = await node.live.subscribe(
    request,
    { from: null, skipRows: false, ordered: true, versions: false },
    client,
  );
  for (const next of [null, ...writes.slice(8)]) {
    if (next !== null) write(next);
    const wanted = plain.prepare(sql).pluck().all().join();
    const live = (): string => client.rows.map(({ cells }) => /\d+/.exec(cells)?.[0]).join();
    do await nextTurn();
    while (
      (await node.live.list()).some(({ lagSeconds }) => lagSeconds > 0) ||
      client.change === null
    );
    await expect.poll(live, { interval: 1, message: sql }).toBe(wanted);
  }
  following.stop();
}

function isValid(sql: string): boolean {
  try {
    return plain.prepare(sql).reader;
  } catch {
    return false;
  }
}

test("LQ01: the order of a live result is SQLite's, however ORDER BY is spelled", async () => {
  const drawn = Array.from({ length: deep(88) }, (_, i) => draw(`order ${i}`));
  const valid = drawn.filter(({ sql }) => isValid(sql));
  expect(valid.length).toBeGreaterThan(drawn.length / 2);
  for (const { sql, writes } of valid) await expectOrder(sql, writes);
});

test.each([
  "SELECT id, b COLLATE NOCASE AS b FROM t ORDER BY b, 1",
  "SELECT id, trim(b COLLATE NOCASE) FROM t ORDER BY 2 DESC, 1",
  "SELECT id, b FROM t ORDER BY (2), 1",
  "SELECT id, b FROM t ORDER BY +2, 1",
  "SELECT id, b FROM t ORDER BY 2.0, 1",
  "SELECT id, -a AS a FROM t ORDER BY (a), 1",
  'SELECT id, b AS "null" FROM t ORDER BY NULL, 1',
])("LQ01: %s has SQLite's order", async (sql) => {
  const rows = Array.from(
    { length: 12 },
    (_, i) => `${i}, ${(i * 7) % 5}, '${"aZbBzA"[(i * 5) % 6]}'`,
  );
  await expectOrder(
    sql,
    rows.map((row) => `INSERT INTO TABLE (id, a, b) VALUES (${row})`),
  );
});
