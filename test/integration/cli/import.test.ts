/** `patina import` of CSV and JSON into a running node. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { importFile } from "../../../runtime/cli/import/import.ts";
import type { ImportFlags } from "../../../runtime/cli/import/source.ts";
import { processTerminal } from "../../../runtime/cli/common/terminal.ts";
import { PatinaClient, PatinaError } from "../../../runtime/client/client.ts";
import { LocalCluster } from "../../../runtime/lab/cluster/local-cluster.ts";
import { main, patina, temporaryFolder } from "../../support/patina-process.ts";

const schema = `
CREATE TABLE people (id INTEGER PRIMARY KEY, first_name TEXT NOT NULL, age INTEGER CHECK (age >= 0),
  price REAL, state TEXT NOT NULL DEFAULT 'new', twice AS (2 * age));
CREATE TABLE log (id TEXT PRIMARY KEY DEFAULT (hex(randomblob(16))), n INTEGER, text TEXT);
CREATE TABLE staff (id INTEGER PRIMARY KEY, boss INTEGER REFERENCES staff);
CREATE TABLE events (id INTEGER PRIMARY KEY, n INTEGER, day DATE, what);
CREATE TABLE users (id INTEGER PRIMARY KEY, email TEXT UNIQUE, name TEXT);
CREATE TABLE hits (page TEXT PRIMARY KEY, title TEXT, n INTEGER /* patina: counter */ NOT NULL DEFAULT 0);
CREATE TABLE machines (id TEXT PRIMARY KEY, serial TEXT UNIQUE, host TEXT NOT NULL, image TEXT,
  least INTEGER DEFAULT 0, most INTEGER DEFAULT 1, CHECK (least <= most));
CREATE TABLE tasks (id INTEGER PRIMARY KEY, after INTEGER REFERENCES tasks, note TEXT);
CREATE TABLE cache /* patina: local */ (k TEXT PRIMARY KEY);
CREATE VIEW adults AS SELECT * FROM people WHERE age >= 18;`;

const folder = temporaryFolder();
let cluster: LocalCluster;
let client: PatinaClient;

beforeAll(async () => {
  vi.stubEnv("XDG_STATE_HOME", folder.path("state"));
  const dir = folder.path("");
  cluster = await LocalCluster.create({ dir, nodes: 1, schema });
  client = new PatinaClient({ address: (await cluster.start(0)).api });
});

afterAll(async () => {
  client.close();
  vi.unstubAllEnvs();
  await cluster.dispose();
});

/** @returns all that was printed. */
async function run(name: string, content: string | null, flags: ImportFlags = {}): Promise<string> {
  if (content !== null) writeFileSync(folder.path(name), content);
  const lines: string[] = [];
  const print = (line: string): void => void lines.push(line);
  const terminal = { ...processTerminal({ quiet: true }), print, talk: print };
  await importFile(client, folder.path(name), flags, terminal);
  return lines.join("\n");
}

const rows = async (sql: string) => (await client.execute(sql)).rows;
const logged = () => rows("SELECT count(*), count(DISTINCT n) FROM log");
const logOf = (count: number, from = 0): string =>
  `n,text\n${Array.from({ length: count }, (_, i) => `${from + i},${"x".repeat(500)}\n`).join("")}`;

test("columns match by name, and rows that exist are handled as asked", async () => {
  const file = "Report\n\nAGE;First Name;Id;Price;twice\n30;Ann;1;1,5;0\n;;2;;0\n";
  expect(await run("people.csv", file)).toContain("imported 2 rows into people");
  expect(await run("people.csv", file)).toContain("2 already there");
  const changed = '{"id":3,"first_name":"Cy"}\n{"id":1,"first_name":"Anna"}\n';
  await expect(run("people.json", changed)).rejects.toThrow(
    /line 2, column id: UNIQUE .*--on-conflict.*\n.*line 1 is written: 1 row/,
  );
  expect(await run("people.json", changed, { onConflict: "skip" })).toContain("2 already there");
  expect(await run("people.json", changed + changed, { onConflict: "update" })).toMatch(
    /imported 4 rows .*; 2 of them overwrote an earlier one with the same key/,
  );
  expect(await rows("SELECT * FROM people")).toEqual([
    [1, "Anna", 30, 1.5, "new", 60],
    [2, "", null, null, "new", null],
    [3, "Cy", null, null, "new", null],
  ]);
});

test.each([
  ["-1", "CHECK constraint failed"],
  ["old", '"old" is not an integer'],
  ['"old"', '"old" is not an integer'],
  ["1.5", '"1.5" is not an integer'],
])("the age %s stops the import with exactly the rows before it written", async (age, why) => {
  await client.execute("DELETE FROM people");
  const lines = Array.from({ length: 900 }, (_, i) => `${i},a,${i === 700 ? age : 1}\n`);
  const file = `id,first_name,age\n${lines.join("")}`;
  await expect(run("people.csv", file)).rejects.toThrow(
    new RegExp(`people.csv, line 702, column age: ${why}.*\n.*line 701 is written: 700 rows`),
  );
  expect(await rows("SELECT count(*), max(id) FROM people")).toEqual([[700, 699]]);
});

test.each(['"old"', "-1"])(
  "the age %s in JSON on one line is reported with its row",
  async (age) => {
    const file = `[{"id":900,"first_name":"a","age":1},{"id":901,"first_name":"b","age":${age}}]`;
    await expect(run("people.json", file)).rejects.toThrow(
      /line 1, row 2, column age: .*\n.*line 1, row 1 is written/,
    );
  },
);

test("quoted cells must fit their columns, except in an export of the table", async () => {
  await run("events.csv", 'id,n,day,what\n1,"","01/02/2024",007\n2,"12","25/02/2024","12"\n');
  await expect(run("events.csv", 'id,n\n3,"abc"\n')).rejects.toThrow("is not an integer");
  await expect(run("events.csv", 'id,day\n3,"soon"\n')).rejects.toThrow("is not a date");
  expect(await run("events.csv", 'id,n,day,what\n3,"abc","soon",\n')).toContain("stays text");
  expect(await rows("SELECT * FROM events")).toEqual([
    [1, null, "2024-02-01", "007"],
    [2, 12, "2024-02-25", "12"],
    [3, "abc", "soon", null],
  ]);
});

test("notes name only what happens to the values", async () => {
  const flags = { dryRun: true, ignore: "n" } as const;
  expect(await run("events.csv", "id,n,day,what\n9,1,,007\n", flags)).not.toMatch(
    /zeros|no column/,
  );
  expect(await run("events.json", '{"id":9,"day":"1/2/2024"}', flags)).toContain("no ISO date");
});

test("unknown tables and columns are refused with the option that helps", async () => {
  await expect(run("nobody.csv", "a\nb\n")).rejects.toThrow("no such table: nobody (--create");
  const file = "id,first_name,shoe\n5000,a,9\n";
  await expect(run("people.csv", file)).rejects.toThrow("--ignore 'shoe'");
  expect(await run("people.csv", file, { ignore: "shoe" })).toContain("imported 1 row");
});

test("rows may refer to later ones, and to each other", async () => {
  const chain = Array.from({ length: 500 }, (_, i) => `${i},${i + 1}\n`).join("");
  await run("staff.csv", `id,boss\n${chain}500,\n600,601\n601,600\n602,602\n`);
  await run("staff.csv", "id,boss\n700,701\n701,3\n");
  expect(await rows("SELECT count(*), count(boss) FROM staff")).toEqual([[506, 505]]);
  await expect(run("staff.csv", "id,boss\n800,999\n")).rejects.toThrow("line 2: FOREIGN KEY");
});

test("rows without a key are written once, even if an answer is lost", async () => {
  const send = client.transaction.bind(client);
  let batches = 0;
  const spy = vi.spyOn(client, "transaction").mockImplementation(async (statements, options) => {
    const answer = await send(statements, options);
    if (options?.idempotencyKey === undefined || ++batches < 2) return answer;
    throw new PatinaError("unreachable", "connection lost", 0, { mayHaveRun: true });
  });
  await expect(run("log.csv", logOf(4000))).rejects.toThrow("may be written too");
  spy.mockRestore();
  await expect(run("log.csv", logOf(4000, 1))).rejects.toThrow("differ from those");
  await run("log.csv", logOf(4000));
  expect(await logged()).toEqual([[4000, 4000]]);
  expect(await run("log.csv", logOf(4000))).toContain("4,000 imported by an earlier run");
  expect(await run("log.csv", logOf(4010))).toContain("imported 10 rows");
  expect(await run("log.csv", logOf(5, 9000))).toContain("imported 5 rows");
  expect(await run("log.csv", logOf(5, 9000), { again: true })).toContain("imported 5 rows");
  await client.execute("DELETE FROM log");
  expect(await run("log.csv", logOf(5, 9000))).toContain("imported 5 rows");
});

test("a copy under another name is recognised, until the table is emptied", async () => {
  const copy = (flags: ImportFlags = {}, count = 7) =>
    run("log (1).csv", logOf(count, 100), { table: "LOG", ...flags });
  await run("log.csv", logOf(7, 100));
  await run("log.csv", logOf(3, 200));
  expect(await copy()).toContain("7 imported by an earlier run (--again");
  expect(await copy({}, 9)).toContain("imported 2 rows");
  expect(await copy({ again: true })).toContain("imported 7 rows");
  expect(await copy({ table: "events", ignore: "text" })).toContain("imported 7 rows");
  await client.execute("DELETE FROM log");
  await copy();
  expect(await run("log (2).csv", logOf(3, 200), { table: "log" })).toContain("imported 3 rows");
  expect(await logged()).toEqual([[10, 10]]);
});

test("after a wrong cell is corrected, rows without a key continue from there", async () => {
  await client.execute("DELETE FROM log");
  const wrong = logOf(2000).replace("\n1500,", "\nabc,");
  await expect(run("log.csv", wrong)).rejects.toThrow("line 1502, column n");
  expect(await run("log.csv", logOf(2000))).toContain("imported 500 rows");
  expect(await logged()).toEqual([[2000, 2000]]);
});

test("two runs at the same time write each row once", async () => {
  await client.execute("DELETE FROM log");
  await Promise.all(["a.csv", "b.csv"].map((name) => run(name, logOf(3000), { table: "log" })));
  expect(await logged()).toEqual([[3000, 3000]]);
  await expect(run("a.csv", logOf(3000), { table: "log", null: "1" })).rejects.toThrow("--again");
});

test("CR40: --on-conflict update resets counters, and writes only the values that differ", async () => {
  const update = (n: number) =>
    run("hits.csv", `page,title,n\n/,Home,${n}\n`, { onConflict: "update" });
  const nextVersion = async () => (await client.execute("UPDATE hits SET title = title")).version;
  await update(5);
  await update(7);
  const before = await nextVersion();
  await update(7);
  expect(await nextVersion()).toBe(Number(before) + 1);
  expect(await rows("SELECT * FROM hits")).toEqual([["/", "Home", 7]]);
});

test("a file with some columns changes the rows that exist, whatever the other columns require", async () => {
  const update = { table: "machines", onConflict: "update" } as const;
  await client.execute(
    "INSERT INTO machines VALUES ('m1', 's1', 'ams', 'bad', 0, 9), ('m2', 's2', 'fra', 'bad', 0, 9)",
  );
  expect(await run("a.csv", "id,image,least\nm1,v0,5\nm2,v2,5\nm1,v1,5\n", update)).toMatch(
    /imported 3 rows into machines in [^;]*; 1 of them overwrote[^;]*$/,
  );
  await run("a.csv", "serial,least\ns2,6\n", update);
  for (const onConflict of ["fail", "skip"] as const)
    expect(await run("a.csv", "id,image\nm1,v1\n", { ...update, onConflict })).toContain(
      "1 already there",
    );
  expect(await run("a.csv", "id,host\nm3,lon\nm2,nyc\nm3,par\n", update)).toContain("3 rows");
  await expect(run("a.csv", "id,image\nm3,v3\nm4,v4\n", update)).rejects.toThrow(
    /line 3: NOT NULL .*has no row with this key/,
  );
  await expect(run("a.csv", "id,image\nm1,v9\n", { table: "machines" })).rejects.toThrow(
    "use --on-conflict update",
  );
  expect(await rows("SELECT * FROM machines")).toEqual([
    ["m1", "s1", "ams", "v1", 5, 9],
    ["m2", "s2", "nyc", "v2", 6, 9],
    ["m3", null, "par", "v3", 0, 1],
  ]);
});

test("a row that exists and a new one may refer to each other", async () => {
  await client.execute("INSERT INTO tasks VALUES (1, NULL, 'kept')");
  await run("tasks.csv", "id,after\n1,2\n2,1\n", { onConflict: "update" });
  expect(await rows("SELECT * FROM tasks")).toEqual([
    [1, 2, "kept"],
    [2, 1, null],
  ]);
});

test("deleted rows return from a folder of backups, and later writes stay", async () => {
  const backups = folder.path("backups");
  mkdirSync(backups);
  const fromBackups = (flags: ImportFlags): Promise<string> =>
    run("backups", null, { table: "tasks", onConflict: "skip", ...flags });
  await expect(fromBackups({})).rejects.toThrow("holds no backup");
  await client.execute("INSERT INTO tasks VALUES (10, NULL, 'old'), (11, 10, 'old')");
  const config = cluster.plans[0]?.configFile ?? "";
  expect((await patina(["backup", `${backups}/`, "-c", config])).status).toBe(0);
  await client.execute("DELETE FROM tasks WHERE id = 11");
  await client.execute("UPDATE tasks SET note = 'later' WHERE id = 10");
  await expect(fromBackups({ at: "1d" })).rejects.toThrow("no backup from before that time");
  expect(await fromBackups({})).toContain("imported 1 row into tasks");
  expect(await rows("SELECT * FROM tasks WHERE id >= 10")).toEqual([
    [10, null, "later"],
    [11, 10, "old"],
  ]);
});

test("--key must be unique in a table that exists", async () => {
  const update = (key: string, name: string) =>
    run("users.csv", `email,name\na@example.org,${name}\n`, { key, onConflict: "update" });
  await update("email", "Ada");
  await update("email", "Ada L.");
  await expect(update("name", "A")).rejects.toThrow("neither its primary key nor UNIQUE");
  await expect(update("nick", "A")).rejects.toThrow("has no column nick");
  await expect(update("id", "A")).rejects.toThrow("users.csv has no column id");
  expect(await rows("SELECT name FROM users")).toEqual([["Ada L."]]);
});

test("an import from standard input that is killed finishes in the next run", async () => {
  await client.execute("DELETE FROM log");
  const start = () =>
    spawn(process.execPath, [main, "import", "--table", "log", "--api-addr", client.url], {
      stdio: ["pipe", "ignore", "inherit"],
    });
  const first = start();
  first.stdin.on("error", () => {}).write(logOf(3000));
  await expect.poll(logged, { timeout: 120_000 }).not.toEqual([[0, 0]]);
  first.kill("SIGKILL");
  await once(first, "exit");
  const second = start();
  second.stdin.end(logOf(4000));
  expect(await once(second, "exit")).toEqual([0, null]);
  expect(await logged()).toEqual([[4000, 4000]]);
});

test("--create adds a table and keeps the rest of the schema", async () => {
  const before = await client.schema();
  const file = 'order,"a ""b""",when\n007,1.0,25/03/2024\n007,2,01/02/2024\n';
  expect(await run("my sales.csv", file, { create: true, dryRun: true })).toContain("CREATE TABLE");
  expect(await client.schema()).toEqual(before);
  const printed = await run("my sales.csv", file, { create: true });
  expect(printed).toContain("added the primary key rownum");
  expect(printed).toContain("patina schema show");
  await client.reload();
  await run("my sales.csv", file, { create: true });
  const after = await client.schema();
  expect(after).toHaveLength(before.length + 1);
  expect(after.join()).toMatch(/cache.*patina: local/);
  expect(await logged()).toEqual([[4000, 4000]]);
  expect(await rows('SELECT "order", typeof("a ""b"""), "when" FROM my_sales')).toEqual([
    ["007", "real", "2024-03-25"],
    ["007", "real", "2024-02-01"],
  ]);
});

test("a token with rights to one table can fill it, but not create another", async () => {
  const config = cluster.plans[0]?.configFile ?? "";
  const made = await patina(["token", "create", "one", "--read", "people", "--write", "people"]);
  writeFileSync(config, `\n${made.stderr}`, { flag: "a" });
  await client.reload();
  client.close();
  client = new PatinaClient({ address: client.url, token: made.stdout.trim() });
  await run("people.csv", "id;first_name;price\n6000;007;2,5\n");
  expect(await rows("SELECT first_name, price FROM people WHERE id = 6000")).toEqual([
    ["007", 2.5],
  ]);
  await run("people.csv", "id,age\n6000,7\n", { onConflict: "update" });
  expect(await rows("SELECT first_name, age FROM people WHERE id = 6000")).toEqual([["007", 7]]);
  await expect(run("other.csv", "a\nb\n", { create: true })).rejects.toThrow("admin token");
});
