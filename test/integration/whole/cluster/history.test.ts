/** `patina history` on one cluster. Each test builds on those before it. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import type { HistoryOptions } from "../../../../runtime/client/client.ts";
import { nodeFolder, type WholeHost } from "../../../../runtime/lab/whole/hosts/host.ts";
import { openSimulation, sleep } from "../../../support/whole-cluster.ts";

const schema = `
  CREATE TABLE apps (id INTEGER PRIMARY KEY, name TEXT, note TEXT, "old" ANY) STRICT;
  CREATE TABLE machines (name TEXT NOT NULL PRIMARY KEY, app INTEGER REFERENCES apps ON DELETE CASCADE, state TEXT);
  CREATE TABLE secrets /* patina: no history */ (id INTEGER PRIMARY KEY, word TEXT);`;
const tokens = new Map<string, string>();

const { cluster, run, close } = openSimulation({
  schema,
  catalog: true,
});
afterAll(close);
const [a, b] = [cluster.addHost("a"), cluster.addHost("b")];

const as = (token: string): RequestInit => ({
  headers: { authorization: `Bearer ${tokens.get(token)}` },
});
const patina = (...args: string[]) => b.run(...args);

async function write(host: WholeHost, token: string, ...statements: unknown[]): Promise<void> {
  expect((await host.write(statements, "?wait=all", as(token))).status).toBe(200);
}

async function history(options: HistoryOptions, token?: string) {
  return await (
    await b.client(token === undefined ? {} : { token: tokens.get(token) ?? "" })
  ).history(options);
}

function filesWith(text: string): string[] {
  return [a, b].flatMap(({ machine }) =>
    readdirSync(machine.disk.realPath(nodeFolder), { recursive: true, withFileTypes: true })
      .filter((one) => one.isFile() && readFileSync(join(one.parentPath, one.name)).includes(text))
      .map(({ name }) => name),
  );
}

test("any node lists the changes of a deleted row, by all nodes and through a cascade", () =>
  run(async () => {
    await cluster.found();
    for (const [name, tables] of Object.entries({ deployer: "*", watcher: "machines" })) {
      const rights = ["--cluster", "--read", tables, "--write", tables];
      const { stdout } = await a.run("token", "create", name, ...rights, "--json");
      tokens.set(name, (JSON.parse(stdout) as { token: string }).token);
    }
    await write(
      a,
      "deployer",
      "INSERT INTO apps VALUES (1, 'web', 'private', 9007199254740993), (2, 'db', '', 1.0)",
      "INSERT INTO machines VALUES ('007', 1, 'new'), ('m2', 2, 'new')",
    );
    await write(b, "watcher", ["UPDATE machines SET state = ?", ["up\u001b[2J"]]);
    await write(a, "deployer", "DELETE FROM apps WHERE id = 1");
    const { stdout, stderr, code } = await patina("history", "machines", "007");
    expect(stdout.replaceAll(/:\d+ {2}.* UTC/g, "").split("\n")).toEqual([
      "a  token deployer  apps: 1 deleted; machines: 1 deleted",
      "  DELETE FROM apps WHERE id = 1",
      expect.stringMatching(/^ {2}delete machines \(name = '007'\): app = 1, state = 'up.+2J'$/),
      "",
      "b  token watcher  machines: 2 updated",
      expect.stringContaining("  UPDATE machines SET state = ?  -- with 'up"),
      expect.stringContaining("  update machines (name = '007'): state 'new' -> 'up"),
      "",
      "a  token deployer  apps: 2 inserted; machines: 2 inserted",
      expect.stringContaining("INSERT INTO apps"),
      expect.stringContaining("INSERT INTO machines"),
      "  insert machines (name = '007'): app = 1, state = 'new'",
      "",
    ]);
    expect(stdout).not.toContain("\u001b");
    expect([code, stderr]).toEqual([0, expect.stringContaining("the history reaches back to")]);
  }));

test("pages follow each other, values are exact, and bad questions are refused", () =>
  run(async () => {
    const first = await history({ limit: 2, since: "1h" });
    const rest = await history({ before: first.transactions[1]?.id, table: "APPS", exact: true });
    expect([first.more, first.complete, rest.more]).toEqual([true, true, false]);
    const { id = "", changes = [] } = rest.transactions[0] ?? {};
    expect(changes.map((one) => one.new?.["old"])).toEqual([9007199254740993n, { real: 1 }]);
    expect((await history({ id })).transactions).toMatchObject([{ id, changes: { length: 4 } }]);
    expect((await history({ by: "watcher" })).transactions).toMatchObject([{ node: "b" }]);
    expect((await history({ table: "apps", node: "b" })).transactions).toEqual([]);
    for (const [options, message] of [
      [{ table: "app" }, "no such replicated table"],
      [{ table: "apps", key: [1, 2] }, "the key of apps is (id)"],
      [{ table: "secrets", key: [1] }, "have no history"],
      [{ node: "z" }, "no such member"],
      [{ id: "a:999" }, "no such transaction"],
      [{ since: "yesterday" }, "since must be a time"],
    ] as const)
      await expect(history(options)).rejects.toThrow(message);
  }));

test("a reader sees only its tables, and only its own statements", () =>
  run(async () => {
    const { transactions } = await history({}, "watcher");
    expect(transactions.map(({ statements }) => statements?.length)).toEqual([
      undefined,
      1,
      undefined,
    ]);
    expect(JSON.stringify(transactions)).not.toMatch(/apps|private/);
    await expect(history({ table: "apps" }, "watcher")).rejects.toThrow("may not read apps");
  }));

test("writes over PostgreSQL's protocol and Consul's API have their tokens", () =>
  run(async () => {
    const update = "UPDATE apps SET name = upper(name) WHERE id = 2";
    await a.session().query(`BEGIN; ${update}; COMMIT`);
    expect((await history({ table: "apps", limit: 1 })).transactions).toMatchObject([
      {
        token: expect.any(String),
        statements: [{ sql: update }],
        changes: [{ new: { name: "DB" } }],
      },
    ]);
    await a.consul("PUT", "/v1/kv/colour", 1, as("deployer"));
    const { transactions } = await history({ table: "catalog_keys", key: ["colour"] });
    expect(transactions).toMatchObject([{ token: "deployer" }]);
  }));

test("the history follows renames, and a dropped table is only for those who may read all", () =>
  run(async () => {
    await b.session().query(`ALTER TABLE machines RENAME COLUMN state TO phase`);
    await b.session().query(`ALTER TABLE machines DROP COLUMN app`);
    const inserted = async (table: string, token?: string) =>
      (await history({ table, key: ["m2"] }, token)).transactions.at(-1)?.changes[0]?.new;
    expect(await inserted("machines", "watcher")).toEqual({ phase: "new" });
    await b.session().query("ALTER TABLE machines RENAME TO hosts");
    expect(await inserted("hosts")).toEqual({ phase: "new", "app (dropped)": 2 });
    expect((await history({}, "watcher")).transactions).toEqual([]);
    await b.session().query("DROP TABLE hosts");
    expect(await inserted("machines")).toEqual({ state: "new", app: 2 });
    expect((await history({}, "watcher")).transactions).toEqual([]);
  }));

test("a list shows a transaction's first statements, and no history has its queries", () =>
  run(async () => {
    const writes = [3, 4, 5, 6, 7, 8, 9].map((n) => `REPLACE INTO apps (id) VALUES (${n})`);
    await write(a, "deployer", "SELECT 1", ...writes);
    const listed = (await patina("history", "apps", "7", "--limit", "1")).stdout;
    expect(listed.match(/REPLACE|SELECT/g)).toHaveLength(5);
    expect(listed).toContain("… and 2 more statements");
    const whole = (await patina("history", listed.split(" ")[0] as string)).stdout;
    expect(whole.match(/REPLACE|SELECT/g)).toEqual(writes.map(() => "REPLACE"));
  }));

test("a member that is away is named, and has its history again after a crash", () =>
  run(async () => {
    await a.stop("SIGKILL");
    await sleep(20_000);
    const { stderr, code } = await patina("history", "apps");
    expect([code, stderr]).toEqual([1, expect.stringMatching(/^a is .*transactions are missing/m)]);
    a.start();
    await sleep(10_000);
    const answer = await history({ table: "apps", key: ["1"] });
    expect(answer).toMatchObject({ complete: true, transactions: { length: 2 } });
  }));

test("patina purge erases the history on all members", () =>
  run(async () => {
    await write(a, "deployer", "UPDATE apps SET note = 'P-4417'");
    await write(b, "deployer", "UPDATE apps SET note = NULL");
    expect(filesWith("P-4417").filter((name) => /^\d+$/.test(name))).toHaveLength(2);
    await patina("purge");
    expect(filesWith("P-4417")).toEqual([]);
    expect(await history({ table: "apps" })).toMatchObject({ transactions: [], complete: false });
  }));

test("CT47: a member that is absent at a purge erases its history when it returns, and only then", () =>
  run(async () => {
    const historyWith = (text: string) => filesWith(text).filter((name) => /^\d+$/.test(name));
    await write(a, "deployer", "UPDATE apps SET note = 'P-5120'");
    await a.stop("SIGKILL");
    await sleep(20_000);
    await patina("purge", "--timeout", "5");
    // No process remembers the request.
    await b.stop();
    b.start();
    await sleep(10_000);
    expect(historyWith("P-5120")).toHaveLength(1);
    a.start();
    await sleep(15_000);
    expect(historyWith("P-5120")).toEqual([]);
    await write(a, "deployer", "UPDATE apps SET note = 'P-6033'");
    await a.stop();
    a.start();
    await sleep(15_000);
    expect(historyWith("P-6033")).toHaveLength(1);
  }));
