/**
 * Has a cluster store one of everything, and saves its hosts' disks. The nodes are the unchanged program on simulated hosts, so
 * `../stored-disks.test.ts` can start them again seconds later by their clocks, when nothing has expired, in any year.
 */
import { copyFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { WholeCluster } from "../../../runtime/lab/whole/hosts/cluster.ts";
import { nodeFolder, type WholeHost } from "../../../runtime/lab/whole/hosts/host.ts";
import { epochWallMs, WallClock } from "../../../sim/host/wall-clock.ts";
import { onWholeNodes, partition, sleep, until } from "../../support/whole-cluster.ts";
import { command, commit, start } from "../../support/whole/steps.ts";
import { unpackStored } from "../stored-files.ts";
import { saveDisk } from "./disks.ts";

/** What the release has said about its data, in `record.json` beside the disks. */
export interface Recorded {
  /** When the last node had stopped, by the hosts' clocks. */
  readonly endedMs: number;
  /** By host: queries, each with its rows. */
  readonly rows: Record<"a" | "b" | "c", Record<string, unknown[][]>>;
  /** By command: its output with `--json`, at the host `a`. */
  readonly printed: Record<string, unknown>;
  /** The secrets of API tokens. */
  readonly tokens: Record<"replaced" | "rotated" | "expired" | "revoked", string>;
  readonly joinToken: string;
  /** A request to `b` with an idempotency key. */
  readonly retry: { readonly key: string; readonly statements: string[] };
  /** The id of a live query at `a`. It has had two changes. */
  readonly subscription: string;
  /** The session that holds the agreed key `locks/job`. */
  readonly session: string;
  /** The names of an increment that has been reverted, and of a transaction that has not. */
  readonly reverted: string;
  readonly mistake: string;
}

/** The first three tables and the index are those of `0.1.0-cluster`. */
const schema = `
  CREATE TABLE host (name TEXT PRIMARY KEY NOT NULL, region TEXT DEFAULT 'here', seen INTEGER MAX);
  CREATE TABLE service (
    id INTEGER PRIMARY KEY NOT NULL, name TEXT UNIQUE, host TEXT REFERENCES host(name) ON DELETE CASCADE,
    starts INTEGER COUNTER NOT NULL DEFAULT 0, load REAL, label TEXT AS (upper(name))
  );
  CREATE TABLE note (at REAL, host TEXT, body, PRIMARY KEY (at, host)) WITHOUT ROWID;
  CREATE INDEX by_load ON service (load) WHERE load > 1;
  CREATE TABLE kv (k TEXT PRIMARY KEY NOT NULL, v, n INTEGER COUNTER NOT NULL DEFAULT 0);
  CREATE TABLE readings (id INTEGER PRIMARY KEY, place TEXT);
  CREATE VIEW totals AS SELECT count(*) AS rows, sum(id * length(place)) AS sum FROM readings;
  CREATE TABLE flags (name TEXT PRIMARY KEY NOT NULL);
  CREATE TABLE drafts (name TEXT PRIMARY KEY NOT NULL);
  CREATE TABLE visits /* patina: regional */ (name TEXT PRIMARY KEY NOT NULL);
  CREATE TABLE cache /* patina: local */ (name TEXT PRIMARY KEY NOT NULL);`;

const tables = [
  "host",
  "service",
  "note",
  "kv",
  "totals",
  "flags",
  "visits",
  "cache",
  "invoices",
  "patina_conflicts",
  "patina_aside_service",
  "patina_left_out",
];

export type Hosts = Record<"a" | "b" | "c" | "left" | "revoked", WholeHost>;

/** The order decides their addresses. @param wallMs the time that their clocks show */
export function addHosts(cluster: WholeCluster, wallMs: number): Hosts {
  const add = (name: string): WholeHost =>
    cluster.addHost(name, {}, new WallClock(wallMs - epochWallMs, 0));
  return {
    a: add("db-1"),
    b: add("db-2"),
    c: add("db-3"),
    left: add("left"),
    revoked: add("revoked"),
  };
}

/** @param scratch an empty folder */
export function recordCluster(folder: string, scratch: string): Promise<void> {
  return onWholeNodes({ hosts: 0, schema, catalog: true }, async (_, cluster) => {
    const hosts = addHosts(cluster, epochWallMs);
    const { a, b, c } = hosts;
    await found(cluster, a, scratch);
    await writeRows(hosts);
    await removeMembers(hosts);
    const session = await storeServicesAndKeys(cluster, hosts);
    await command(a, "purge");
    await backUpAndExport(a);
    await writeApart(hosts);
    await writeMany(a);
    // This empties its write-ahead log, which would double the size of the archive.
    await c.stop();
    await start(c);
    const tokens = await createTokens(hosts);
    const joinToken = await command(a, "join-token", "create");
    const subscription = await subscribe(a);
    const retry = await writeWithKey(b);
    const reverted = await named(b, ["UPDATE kv SET n = n + 10 WHERE k = 'null'"]);
    await command(b, "revert", reverted, "--yes");
    const mistake = await named(b, [
      "UPDATE kv SET v = 'wrong', n = n + 100 WHERE k = 'text'",
      "DELETE FROM kv WHERE k = 'blob'",
      "INSERT INTO kv (k) VALUES ('stray')",
    ]);
    await command(a, "canary", "start", "flags", "--first", a.name);
    await commit(a, ["INSERT INTO flags VALUES ('held')"]);
    await sleep(5000);

    const printed: Recorded["printed"] = {};
    for (const words of [
      "history kv",
      "token list --cluster",
      "join-token list",
      "backup list /mnt/backups/",
    ])
      printed[words] = JSON.parse(await command(a, ...words.split(" "), "--json"));
    const rows = { a: await rowsOf(a), b: await rowsOf(b), c: await rowsOf(c) };

    // One node is killed with a write that no other has, so that its files are those of a crash.
    await Promise.all([a.stop(), b.stop()]);
    await commit(c, ["INSERT INTO host (name) VALUES ('unsent')"]);
    await c.stop("SIGKILL");
    await sleep(1000);

    for (const host of cluster.hosts) saveDisk(host, folder);
    const endedMs = Math.ceil(epochWallMs + cluster.nowMs);
    const recorded: Recorded = {
      endedMs,
      rows,
      printed,
      tokens,
      joinToken,
      retry,
      subscription,
      session,
      reverted,
      mistake,
    };
    writeFileSync(join(folder, "record.json"), JSON.stringify(recorded, null, 2));
  });
}

/** Only a database with rows of an early release has a baseline, so the founder begins with one. */
async function found(cluster: WholeCluster, founder: WholeHost, scratch: string): Promise<void> {
  unpackStored("0.1.0-cluster", scratch);
  copyFileSync(join(scratch, "a.db"), founder.machine.disk.realPath("/tmp/old.db"));
  await command(founder, "restore", "/tmp/old.db", "--dir", nodeFolder);
  await cluster.found();
}

async function writeRows({ a, b, c, left, revoked }: Hosts): Promise<void> {
  const values = `('integer', 9007199254740991), ('real', 0.5), ('text', 'é'), ('blob', x'00ff'), ('null', NULL)`;
  await commit(a, [`INSERT INTO kv (k, v) VALUES ${values}, ('erased', 'secret')`], "?wait=all");
  for (const host of [a, b, c, left, revoked]) {
    await commit(host, ["UPDATE kv SET n = n + 1 WHERE k = 'integer'"], "?wait=all");
    await commit(host, [`INSERT INTO visits VALUES ('${host.name}')`]);
    await commit(host, [`INSERT INTO cache VALUES ('${host.name}')`]);
  }
  await commit(
    b,
    ["DELETE FROM kv WHERE k = 'erased'", "INSERT INTO drafts VALUES ('dropped')"],
    "?wait=all",
  );
  await command(
    a,
    "sql",
    "--yes",
    "-e",
    "CREATE TABLE invoices (id SERIAL PRIMARY KEY, customer TEXT)",
  );
  await sleep(5000);
  for (const host of [a, b])
    await commit(host, [`INSERT INTO invoices (customer) VALUES ('${host.name}')`], "?wait=all");
}

async function removeMembers({ a, left, revoked }: Hosts): Promise<void> {
  await command(left, "leave");
  await revoked.stop();
  await command(a, "members", "revoke", "revoked");
}

/** @returns the id of the session that holds a lock */
async function storeServicesAndKeys(cluster: WholeCluster, { a, b, c }: Hosts): Promise<string> {
  for (const host of [b, c])
    (await host.post("/v1/services/register", { service: { name: "web", port: 80 } })).required();
  await cluster.startVoters(["locks/"]);
  await command(a, "services", "maintenance", "on", "--node", c.name, "--reason", "disk");
  const put = async (path: string, body: unknown) =>
    (await a.consul("PUT", path, body)).required().json;
  const { ID: session } = await put("/v1/session/create", { NodeChecks: [] });
  await put(`/v1/kv/locks/job?acquire=${session}`, "holder");
  return session;
}

/** The second backup is incremental. The journal of the import is in the home folder. */
async function backUpAndExport(host: WholeHost): Promise<void> {
  const { disk } = host.machine;
  disk.makeFolder("/mnt/backups");
  await command(host, "backup", "/mnt/backups/");
  disk.write("/mnt/keyless.csv", "customer\nimported\n");
  await command(host, "import", "/mnt/keyless.csv", "--table", "invoices");
  await sleep(2000);
  await command(host, "backup", "/mnt/backups/");
  await command(host, "backup", "/mnt/backup.db");
  for (const format of ["db", "sql", "csv", "json"])
    await command(host, "export", `/mnt/export.${format}`, "--table", "kv");
}

/** Leaves a row that stands aside, a left-out write, and a dropped table that can be restored. */
async function writeApart({ a, b, c }: Hosts): Promise<void> {
  const heal = partition([a, b], [c]);
  await commit(a, ["INSERT INTO service (id, name) VALUES (1, 'twice')"]);
  await commit(c, ["INSERT INTO service (id, name) VALUES (2, 'twice')"]);
  await commit(c, ["INSERT INTO drafts VALUES ('late')"]);
  await command(a, "sql", "--yes", "--allow-destructive", "-e", "DROP TABLE drafts");
  heal();
  await until(
    "the write is listed",
    async () => (await c.rows("SELECT 1 FROM patina_left_out")).length > 0,
  );
}

/** A large version is stored in chunks, and many small ones in packs. */
async function writeMany(host: WholeHost): Promise<void> {
  const numbers = "WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s LIMIT 1500)";
  await commit(host, [
    `${numbers} INSERT INTO readings SELECT i, printf('%.*c', i % 200, 'x') FROM s`,
  ]);
  for (let id = 1; id <= 520; id++)
    await commit(host, [`UPDATE readings SET place = 'moved' WHERE id = ${id}`]);
}

async function createTokens({ a, b }: Hosts): Promise<Recorded["tokens"]> {
  const token = (...args: string[]) => command(a, "token", ...args, "--cluster");
  const replaced = await token("create", "app", "--read", "kv", "--expires", "90d");
  const expired = await token("create", "brief", "--read", "kv", "--expires", "1s");
  const revoked = await token("create", "leaked", "--read", "kv");
  await token("revoke", "leaked");
  const rotated = await token("rotate", "app", "--overlap", "1h");
  await sleep(2000);
  await command(b, "query", "SELECT 1 FROM kv", "--token", replaced);
  return { replaced, rotated, expired, revoked };
}

async function subscribe(host: WholeHost): Promise<string> {
  const body = JSON.stringify("SELECT k FROM kv");
  const { headers } = await host.fetch("/v1/subscriptions", { body });
  for (const key of ["first", "second"]) {
    await sleep(1000);
    await commit(host, [`INSERT INTO kv (k) VALUES ('${key}')`], "?wait=all");
  }
  return headers.get("corro-query-id") as string;
}

async function writeWithKey(host: WholeHost): Promise<Recorded["retry"]> {
  const [key, statements] = ["once", ["UPDATE kv SET n = n + 1 WHERE k = 'real' RETURNING n"]];
  (await host.write(statements, "", { headers: { "idempotency-key": key } })).required();
  return { key, statements };
}

/** Runs a transaction. @returns its name in the history */
async function named(host: WholeHost, statements: readonly string[]): Promise<string> {
  return `${host.name}:${(await host.write(statements)).required().json.version}`;
}

async function rowsOf(host: WholeHost): Promise<Recorded["rows"]["a"]> {
  const rows: Recorded["rows"]["a"] = {};
  for (const table of tables) {
    // The columns are named, since a later release may add some to its own tables.
    const columns = await host.rows(`SELECT '"' || name || '"' FROM pragma_table_info('${table}')`);
    const query = `SELECT ${columns
      .flat()
      .map((name) => `quote(${name})`)
      .join()} FROM ${table} ORDER BY ${columns.join()}`;
    rows[query] = await host.rows(query);
  }
  return rows;
}
