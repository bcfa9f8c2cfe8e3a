/**
 * Today's program starts on the disks that a release's cluster has left (`record/cluster.ts`). The hosts' clocks go on from where
 * they stopped. Each test builds on those before it.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { nodeFolder, type WholeHost } from "../../runtime/lab/whole/hosts/host.ts";
import { suiteFolder, testFolder } from "../support/folders.ts";
import { patina } from "../support/patina-process.ts";
import { openSimulation, sleep } from "../support/whole-cluster.ts";
import { eachLine } from "../support/whole/fetch.ts";
import { poll } from "../support/whole/poll.ts";
import { command, commit, metric, start } from "../support/whole/steps.ts";
import { addHosts, type Recorded } from "./record/cluster.ts";
import { loadDisk } from "./record/disks.ts";
import { storedNames, unpackStored } from "./stored-files.ts";

const values = "SELECT k || ' ' || quote(v) || ' ' || n FROM kv ORDER BY k";
/** When the backups and exports were made. */
const firstValues = [
  "blob X'00FF' 0",
  "integer 9007199254740991 5",
  "null NULL 0",
  "real 0.5 0",
  "text 'é' 0",
];

async function column(host: WholeHost, query: string): Promise<unknown[]> {
  return (await host.rows(query)).flat();
}

describe.each(storedNames("disks"))("%s", (name) => {
  const folder = suiteFolder();
  unpackStored(name, folder);
  const recorded = JSON.parse(readFileSync(join(folder, "record.json"), "utf8")) as Recorded;
  // With the seed of the recording, the nodes would draw the same ids and keys again.
  const { cluster, run, close } = openSimulation({ catalog: true, seed: "upgraded" });
  const hosts = addHosts(cluster, recorded.endedMs + 10_000);
  const { a, b, c, left, revoked } = hosts;
  const members = [a, b, c];

  async function expectEverywhere(query: string, rows: readonly unknown[]): Promise<void> {
    for (const host of members) await poll(() => column(host, query)).toEqual(rows);
  }

  beforeAll(async () => {
    for (const host of cluster.hosts) loadDisk(host, folder);
    await run(() => Promise.all(members.map((host) => start(host))));
  }, 300_000);
  afterAll(close);

  test("each node has its rows, and the killed one hands over its last write", () =>
    run(async () => {
      await expectEverywhere("SELECT count(*) FROM host WHERE name = 'unsent'", [1]);
      await commit(c, ["DELETE FROM host WHERE name = 'unsent'"]);
      await expectEverywhere("SELECT count(*) FROM host WHERE name = 'unsent'", [0]);
      for (const key of ["a", "b", "c"] as const)
        for (const [query, rows] of Object.entries(recorded.rows[key]))
          expect(await hosts[key].rows(query), `${key}: ${query}`).toEqual(rows);
    }));

  test("the history, the tokens with their last use, and the backups are listed as before", () =>
    run(async () => {
      for (const [words, printed] of Object.entries(recorded.printed))
        expect(JSON.parse(await command(a, ...words.split(" "), "--json")), words).toMatchObject(
          printed as object,
        );
    }));

  test("both tokens of a rotation work, and neither an expired nor a revoked one does", () =>
    run(async () => {
      const statuses: Record<string, number> = {};
      for (const [token, secret] of Object.entries(recorded.tokens)) {
        const headers = { authorization: `Bearer ${secret}` };
        statuses[token] = (await c.post("/v1/queries", "SELECT k FROM kv", { headers })).status;
      }
      expect(statuses).toEqual({ replaced: 200, rotated: 200, expired: 401, revoked: 401 });
    }));

  test("a live query resumes", () =>
    run(async () => {
      const lines: string[] = [];
      const ending = new AbortController();
      const path = `/v1/subscriptions/${recorded.subscription}?from=1`;
      void eachLine(a.fetch(path, { signal: ending.signal }), (line) => lines.push(line));
      await poll(() => lines.join()).toMatch(/^\{"change":\["insert",\d+,\["second"\],2\]\}/);
      ending.abort();
    }));

  test("a retry gets its first answer, and does not run again", () =>
    run(async () => {
      const { key, statements } = recorded.retry;
      const { json } = await b.write(statements, "", { headers: { "idempotency-key": key } });
      expect(json).toMatchObject({ results: [{ rows: [[1]] }] });
      expect(await column(b, "SELECT n FROM kv WHERE k = 'real'")).toEqual([1]);
    }));

  test("a transaction is reverted, but no increment twice", () =>
    run(async () => {
      await command(c, "revert", recorded.mistake, "--yes");
      await command(c, "revert", recorded.reverted, "--yes");
      const reverted = values.replace(
        "ORDER",
        "WHERE k IN ('blob', 'null', 'stray', 'text') ORDER",
      );
      await expectEverywhere(reverted, ["blob X'00FF' 0", "null NULL 0", "text 'é' 0"]);
    }));

  test("the voters keep their votes, and a lock its holder", () =>
    run(async () => {
      await poll(
        async () => (await b.consul("GET", "/v1/kv/locks/job?consistent")).json,
      ).toMatchObject([{ Session: recorded.session, Value: btoa('"holder"') }]);
      for (const { log } of members) expect(log).not.toContain(".void-");
    }));

  test("services stay registered, and a drained host stays drained", () =>
    run(async () => {
      const offered = async () => (await a.dig("web.service.consul")).addresses.toSorted();
      await poll(offered).toEqual([b.machine.ip]);
      await command(b, "services", "maintenance", "off", "--node", c.name);
      await poll(offered).toEqual([b.machine.ip, c.machine.ip]);
    }));

  test("a canary's held write is released", () =>
    run(async () => {
      expect(await column(b, "SELECT name FROM flags")).toEqual([]);
      await command(a, "canary", "stop", "flags");
      await expectEverywhere("SELECT name FROM flags", ["held"]);
    }));

  test("a dropped table comes back, with the write that was left out", () =>
    run(async () => {
      await command(a, "schema", "undo");
      await expectEverywhere("SELECT name FROM drafts ORDER BY name", ["dropped", "late"]);
    }));

  test("an import is not repeated, and a sequence gives no number twice", () =>
    run(async () => {
      await command(a, "import", "/mnt/keyless.csv", "--table", "invoices");
      for (const host of members)
        await commit(host, ["INSERT INTO invoices (customer) VALUES ('new')"]);
      const counts = "SELECT customer || ' ' || count(*) FROM invoices GROUP BY customer";
      await expectEverywhere(counts, ["db-1 1", "db-2 1", "imported 1", "new 3"]);
    }));

  test.each(["db", "sql", "csv", "json"])("an export to .%s is imported", (format) =>
    run(async () => {
      await commit(a, ["DELETE FROM kv"]);
      await command(a, "import", `/mnt/export.${format}`, "--table", "kv");
      expect(await column(a, values)).toEqual(firstValues);
    }),
  );

  test("the hosts that have left or were revoked stay out", () =>
    run(async () => {
      expect(await left.run("agent")).toMatchObject({ code: 3 });
      // Without these, only the members know that its key is void.
      for (const file of ["state.db-left", "decrees-state.db.json"])
        left.machine.disk.remove(`${nodeFolder}/${file}`);
      for (const host of [left, revoked]) host.start();
      await sleep(10_000);
      for (const host of [left, revoked]) {
        expect(await host.isReady(), host.name).toBe(false);
        await host.stop();
      }
      expect(await metric(b, "patina_revoked_members")).toBe(1);
      expect((await b.status()).members.alive).toBe(3);
    }));

  test("a host joins with the old token, and all nodes purge and end with the same data", () =>
    run(async () => {
      const newcomer = cluster.addHost("db-4", {}, a.machine.clock);
      await start(newcomer, ["--join", a.address, "--token", recorded.joinToken]);
      members.push(newcomer);
      await command(a, "purge");
      const hashes = () =>
        Promise.all(members.map(async (host) => (await host.status()).db.state_hash));
      await poll(async () => [...new Set(await hashes())]).toHaveLength(1);
      await expectEverywhere("SELECT count(*) FROM readings", [1500]);
    }));

  test("a new backup builds on the old ones", () =>
    run(async () => {
      await command(a, "backup", "/mnt/backups/");
      expect(await command(a, "backup", "verify", "/mnt/backups/")).toContain("intact");
    }));

  test("a real process restores the full backup, the incremental one and the single file", async () => {
    const [incremental, full] = recorded.printed["backup list /mnt/backups/"] as { name: string }[];
    for (const [source, invoices] of [
      [["backups/", `--name=${full?.name}`], 2],
      [["backups/", `--name=${incremental?.name}`], 3],
      [["backup.db"], 3],
    ] as const) {
      const path = join(testFolder(), "state.db");
      const cwd = join(folder, a.name, "mnt");
      const { status, stderr } = await patina(["restore", ...source, "--set", `db.path=${path}`], {
        cwd,
      });
      expect(status, stderr).toBe(0);
      using db = new DatabaseSync(path, { readOnly: true });
      const read = (query: string) => db.prepare(query).all().flatMap(Object.values);
      expect([read(values), read("SELECT count(*) FROM invoices")]).toEqual([
        firstValues,
        [invoices],
      ]);
    }
  });
});
