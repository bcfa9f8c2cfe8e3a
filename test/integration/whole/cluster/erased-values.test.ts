/** After `patina purge`, no file of any host has a deleted or overwritten value. */
import { readdirSync, readFileSync, rmSync } from "node:fs";
import { expect, test } from "vitest";
import { nodeFolder, type WholeHost } from "../../../../runtime/lab/whole/hosts/host.ts";
import { createRng, pick } from "../../../../sim/kernel/rng.ts";
import { filesWithOthers, Marker, marksInFile, marksOf } from "../../../support/marked-values.ts";
import {
  onWholeNodes,
  partition,
  sleep,
  timeoutSignal,
  until,
} from "../../../support/whole-cluster.ts";
import { eachLine } from "../../../support/whole/fetch.ts";
import { command, commit, metric, start } from "../../../support/whole/steps.ts";

const schema = `CREATE TABLE t (id INTEGER PRIMARY KEY, k TEXT UNIQUE, v TEXT, b BLOB);
CREATE TABLE near /* patina: regional */ (k TEXT PRIMARY KEY NOT NULL, id INTEGER, v TEXT);`;

const folderOf = (host: WholeHost): string => host.machine.disk.realPath(nodeFolder);

test("CT45: a purge leaves no covered value on any host, on one that joins later, or in a later backup", () =>
  onWholeNodes({ schema }, async ([a, b, c], cluster) => {
    const rng = createRng("erased");
    const marker = new Marker(rng);
    const lines: string[] = [];
    const body = JSON.stringify("SELECT id, k, v FROM t");
    void eachLine(a.fetch("/v1/subscriptions", { body }), (line) => lines.push(line));
    await b.post("/v1/subscriptions", "SELECT v FROM near", { signal: timeoutSignal(1000) });
    const keyed = (key: string, sql: string) =>
      a.write([sql], "?wait=all", { headers: { "idempotency-key": key } });
    const inserts = [1001, 1002].map(
      (id) => `INSERT INTO t (id, k) VALUES (${id}, '${marker.word()}') RETURNING *`,
    );
    const [stays] = await Promise.all(inserts.map((sql, i) => keyed(`insert-${i}`, sql)));
    await keyed("delete", "DELETE FROM t WHERE id = 1002 RETURNING k");
    for (let i = 0; i < 60; i++) {
      const [id, word, text] = [rng.below(20), marker.word(), marker.text()];
      const sql = pick(rng, [
        `REPLACE INTO t VALUES (${id}, '${word}', '${text}', CAST('${marker.text()}' AS BLOB)), (${id + 20}, NULL, '${marker.word()}', NULL)`,
        `UPDATE t SET v = '${text}' WHERE id = ${id}`,
        `DELETE FROM t WHERE id IN (${id}, ${id + 21})`,
        `INSERT INTO near VALUES ('${word}', ${id % 4}, '${text}')`,
        `DELETE FROM near WHERE id = ${id % 4}`,
      ]);
      await commit(pick(rng, [a, b, c]), [sql], "?wait=all");
    }
    const rows = await a.rows(
      "SELECT k, v, CAST(b AS TEXT) FROM t UNION ALL SELECT k, v, NULL FROM near",
    );
    const living = marksOf(...rows.flat());
    expect(filesWithOthers(folderOf(a), living).join()).toContain("state.db-live");

    const purged = command(c, "purge");
    await sleep(20_000);
    expect((await keyed("insert-1", inserts[1] as string)).status).toBe(200);
    await purged;
    for (const host of [a, b, c]) expect(filesWithOthers(folderOf(host), living)).toEqual([]);
    expect((await keyed("insert-0", inserts[0] as string)).json.results).toEqual(
      stays?.required().json.results,
    );
    expect((await keyed("insert-1", inserts[1] as string)).text).toContain("was committed earlier");

    // The connected client has missed nothing, and a restart does not erase its new changes.
    await commit(a, ["UPDATE t SET v = 'last' WHERE id = 1001"]);
    await until("the change arrives", () => lines.join().includes("last"));
    const changes = lines.flatMap((line) => JSON.parse(line).change?.[3] ?? []);
    expect(changes).toEqual(changes.map((_, i) => i + 1));
    const { text: listed } = await a.get("/v1/subscriptions");
    const id = /"id":"([^"]+)"/.exec(listed)?.[1] as string;
    await a.stop();
    await start(a, []);
    await sleep(5000);
    const resume = async (from: number): Promise<string> => {
      let first = "";
      const asked = a.fetch(`/v1/subscriptions/${id}?from=${from}`, {
        signal: timeoutSignal(1000),
      });
      await eachLine(asked, (line) => (first ||= line));
      return first;
    };
    expect(await resume(changes.length - 1)).toContain("last");
    expect(await resume(changes.length - 2)).toContain("already deleted older changes");

    const d = cluster.addHost("d");
    cluster.join(d);
    await cluster.ready(d);
    await command(d, "backup", `${nodeFolder}/later.backup`);
    expect(filesWithOthers(folderOf(d), living)).toEqual([]);
    const found = marksInFile(`${folderOf(d)}/later.backup`);
    expect(found.size).toBeGreaterThan(0.9 * living.size);
    await command(d, "purge");
  }));

test("CT45: nor an agreed key's former value in a voter's file", () =>
  onWholeNodes({ schema, catalog: true }, async ([a, b, c]) => {
    await command(a, "agreement", "init", "a", "b", "c", "--prefix", "agreed/");
    const marker = new Marker(createRng("agreed"));
    const put = async (key: string): Promise<boolean> =>
      (await a.consul("PUT", `/v1/kv/agreed/${key}`, undefined, { body: marker.word() })).status ===
      200;
    await until("a key is stored", () => put("changed"));
    await put("deleted");
    await a.consul("DELETE", "/v1/kv/agreed/deleted");
    await put("changed");
    await sleep(2000);
    const living = marksOf((await a.consul("GET", "/v1/kv/agreed/changed?raw")).text);
    expect(filesWithOthers(folderOf(b), living).join()).toContain("voter-state.db.bin");
    await command(a, "purge");
    for (const host of [a, b, c]) expect(filesWithOthers(folderOf(host), living)).toEqual([]);
    expect(marksInFile(`${folderOf(b)}/voter-state.db.bin`)).toEqual(living);
  }));

const users = `CREATE TABLE users (name TEXT PRIMARY KEY NOT NULL, passport TEXT);
CREATE TABLE near /* patina: regional */ (name TEXT PRIMARY KEY NOT NULL, passport TEXT);
CREATE TABLE audit (id INTEGER PRIMARY KEY, name TEXT);
CREATE TRIGGER changed AFTER UPDATE ON users BEGIN INSERT INTO audit (name) VALUES (new.name); END;`;

/** Each host inserts the same key into both tables. Then the first one clears the rows. */
async function insertAtOnceAndClear(hosts: readonly [WholeHost, ...WholeHost[]]): Promise<void> {
  const marker = new Marker(createRng("passports"));
  const heal = partition(...hosts.map((host) => [host]));
  for (const table of ["users", "near"])
    for (const host of hosts)
      await commit(host, [`INSERT INTO ${table} VALUES ('ann', '${marker.word()}')`]);
  heal();
  await sleep(20_000);
  for (const table of ["users", "near"])
    await commit(hosts[0], [`UPDATE ${table} SET passport = NULL`], "?wait=all");
}

test("CT46: nor a value of a concurrent insert, and the cluster comes to rest", () =>
  onWholeNodes({ schema: users, settings: { "db.purge_within_minutes": 2 } }, async ([a, b, c]) => {
    const hosts = [a, b, c] as const;
    await insertAtOnceAndClear(hosts);
    const lines: string[] = [];
    const body = JSON.stringify("SELECT * FROM users");
    void eachLine(b.fetch("/v1/subscriptions", { body }), (line) => lines.push(line));
    await command(c, "purge", "--timeout", "30");
    for (const host of hosts) {
      expect(filesWithOthers(folderOf(host), new Set())).toEqual([]);
      const shown = "SELECT passport, (SELECT count(*) FROM audit) FROM users";
      expect(await host.rows(shown)).toEqual([[null, 1]]);
    }
    await sleep(90_000);
    const rounds = await metric(a, "patina_collections_total");
    await sleep(180_000);
    expect(await metric(a, "patina_collections_total")).toBe(rounds);
    expect(lines.join()).toContain("ann");
    expect(lines.join()).not.toContain('change":');
  }));

test("CT46: nor does the log keep it, if the row is written during the purge", () =>
  onWholeNodes({ schema: users }, async ([a, b, c]) => {
    const hosts = [a, b, c] as const;
    await insertAtOnceAndClear(hosts);
    const purge = command(c, "purge", "--timeout", "30").then(() => "purged");
    while ((await Promise.race([purge, sleep(20)])) !== "purged")
      await b.write(["UPDATE users SET passport = NULL"]);
    for (const host of hosts) expect(filesWithOthers(folderOf(host), new Set())).toEqual([]);
  }));

test("CT46: such a value is kept for an absent member, until that is forgotten", () =>
  onWholeNodes(
    { schema: users, settings: { "db.forget_stopped_after_minutes": 1 } },
    async ([a, b, c]) => {
      await insertAtOnceAndClear([a, b, c]);
      await c.stop("SIGTERM");
      await sleep(70_000);
      expect((await a.run("purge", "--timeout", "30")).stdout).toContain(
        "older values of 1 concurrently inserted row of users, until",
      );
      expect(filesWithOthers(folderOf(b), new Set())).not.toEqual([]);
      await command(a, "members", "forget", "c");
      await command(a, "purge", "--timeout", "30");
      for (const host of [a, b]) expect(filesWithOthers(folderOf(host), new Set())).toEqual([]);
    },
  ));

test("CT36, CT45: nor what was kept, as soon as it is dropped", () =>
  onWholeNodes({ schema: users }, async ([a, b, c]) => {
    const marker = new Marker(createRng("kept"));
    const drop = ["--yes", "--allow-destructive", "-e", "ALTER TABLE users DROP COLUMN passport"];
    await commit(a, [`INSERT INTO users VALUES ('ann', '${marker.word()}')`], "?wait=all");
    await command(a, "sql", ...drop);
    await command(a, "schema", "undo");
    await commit(a, ["UPDATE users SET passport = NULL"], "?wait=all");
    await command(a, "purge");
    for (const host of [a, b, c]) expect(filesWithOthers(folderOf(host), new Set())).toEqual([]);

    // The column is dropped again while c is away, which leaves c's write out.
    await Promise.all([a.stop(), b.stop()]);
    const late = marker.word();
    await commit(c, [`UPDATE users SET passport = '${late}'`]);
    c.machine.powerOff();
    await Promise.all([start(a, []), start(b, [])]);
    await sleep(30_000);
    await command(a, "sql", "--allow-absent", ...drop);
    await command(a, "members", "forget", "c");
    await a.run("purge");
    await start(c, []);
    await sleep(30_000);
    const stateOfC = async () =>
      JSON.parse((await c.run("purge", "--json")).stdout).members.at(-1).reason;
    expect(await stateOfC()).toMatch(/left-out writes.*left-behind/);
    await command(c, "left-out", "discard", "--all");
    for (const name of readdirSync(folderOf(c)))
      if (name.includes("left-behind")) rmSync(`${folderOf(c)}/${name}`);
    // Only the copy for an undo is left.
    expect(await stateOfC()).toMatch(/but keeps rows from before schema change [^;]+$/);
    expect(readFileSync(`${folderOf(c)}/state.db`, "latin1").split(late)).toHaveLength(2);
  }));

/** A migration gives Ann a passport, which is then cleared. */
async function migrateAndClear(host: WholeHost): Promise<void> {
  const marker = new Marker(createRng("migrated"));
  const tool = host.session("migrate");
  await tool.query("SET patina.allow_absent = on");
  await tool.query("BEGIN; ALTER TABLE users ADD note text");
  await tool.query(`UPDATE users SET passport = '${marker.word()}' WHERE name = 'ann'`);
  await tool.query("COMMIT");
  tool.close();
  await commit(host, ["UPDATE users SET passport = NULL"]);
}

const recordedStatements = "SELECT count(*) FROM patina_schema WHERE sql LIKE '%UPDATE%passport%'";
const addUsers = "INSERT INTO users (name) VALUES ('ann'), ('bob')";

test("CT48: nor a value in a migration's statement, and no later write is converted", () =>
  onWholeNodes({ schema: users }, async ([a, b, c]) => {
    await commit(a, [addUsers], "?wait=all");
    await migrateAndClear(c);
    await commit(b, ["UPDATE users SET passport = 'new' WHERE name = 'ann'"], "?wait=all");
    expect(await b.rows(recordedStatements)).toEqual([[1]]);
    await command(b, "purge", "--timeout", "30");
    for (const host of [a, b, c]) expect(filesWithOthers(folderOf(host), new Set())).toEqual([]);
    await b.stop();
    await start(b, []);
    await sleep(5000);
    const shown = `SELECT passport, (${recordedStatements}), (SELECT count(*) FROM patina_left_out) FROM users ORDER BY name`;
    expect(await b.rows(shown)).toEqual([
      ["new", 0, 0],
      [null, 0, 0],
    ]);
  }));

test("CT48: the statements are kept for an absent member, until a purge has all members", () =>
  onWholeNodes(
    { schema: users, settings: { "db.forget_stopped_after_minutes": 1 } },
    async ([a, b, c]) => {
      await commit(c, [addUsers], "?wait=all");
      const historyOfC = () => readdirSync(`${folderOf(c)}/state.db.history`);
      const segments = historyOfC();
      await c.stop("SIGTERM");
      await migrateAndClear(a);
      await sleep(70_000);
      const kept = async () => (await a.run("purge", "--timeout", "30")).stdout;
      expect(await kept()).toMatch(/statements of migration \S+, until the absent members return/);
      await command(a, "members", "forget", "c");
      expect(await kept()).toMatch(/statements of migration \S+, until 2/);
      await start(c, []);
      await sleep(30_000);
      // The request has come with the snapshot (CT47).
      expect(historyOfC().filter((name) => segments.includes(name))).toEqual([]);
      await a.run("purge", "--timeout", "60");
      for (const host of [a, b]) expect(filesWithOthers(folderOf(host), new Set())).toEqual([]);
    },
  ));
