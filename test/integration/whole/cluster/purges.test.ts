/** When purges come, and `patina purge`. */
import { expect, test } from "vitest";
import type { PurgeReport, Status } from "../../../../runtime/client/client.ts";
import type { WholeHost } from "../../../../runtime/lab/whole/hosts/host.ts";
import { kvSchema } from "../../../support/kv-schema.ts";
import { onWholeNodes, simulated, sleep } from "../../../support/whole-cluster.ts";
import { plannedCluster, startedCluster } from "../../../support/whole/planned-cluster.ts";
import { poll } from "../../../support/whole/poll.ts";
import { command, commit, metric, start } from "../../../support/whole/steps.ts";

const schema = `${kvSchema}; CREATE TABLE near /* patina: regional */ (k TEXT PRIMARY KEY NOT NULL, v TEXT);`;
const settings = { "db.purge_within_minutes": 1 };

const put = (table: string, v: string): string =>
  `INSERT INTO ${table} (k, v) VALUES ('a', '${v}') ON CONFLICT DO UPDATE SET v = excluded.v`;
const each = (hosts: readonly WholeHost[], name: string): Promise<number[]> =>
  Promise.all(hosts.map((host) => metric(host, `patina_${name}`)));
const rounds = async (hosts: readonly WholeHost[]): Promise<number> =>
  (await each(hosts, "collections_total")).reduce((a, b) => a + b);
const problems = async (host: WholeHost) =>
  ((await host.status()) as Status).problems.filter(({ code }) => code === "purge_blocked");

async function purge(host: WholeHost, ...args: string[]) {
  const { code, stdout } = await host.run("purge", "--json", ...args);
  const { members } = JSON.parse(stdout) as PurgeReport;
  return { code, ...Object.fromEntries(members.map((one) => [one.name, one.reason ?? one.state])) };
}

test("CT34, CT36: updates of shared and regional rows are erased in time or on request, and an idle cluster makes no round", () =>
  simulated(async () => {
    const cluster = await plannedCluster({ schema, settings });
    const regions = ["ams", "iad", "iad"];
    await Promise.all(
      regions.map((name, i) => cluster.start(i, ["--set", `gossip.region=${name}`])),
    );
    await cluster.meet();
    const hosts = regions.map((_, i) => cluster.host(i));
    for (const table of ["kv", "near"]) {
      for (const v of ["old", "new"]) await cluster.node(2).commit([put(table, v)]);
      await sleep(10_000);
      expect(await cluster.node(1).metric("patina_db_unerased_seconds")).toBeGreaterThan(5);
      await sleep(50_000);
      expect(await each(hosts, "db_unerased_seconds")).toEqual([0, 0, 0]);
    }
    const before = await rounds(hosts);
    await sleep(70_000);
    expect(await rounds(hosts)).toBe(before);

    await cluster.node(1).commit([put("near", "newest")]);
    expect(await cluster.client(cluster.node(0)).purge({ timeout: 10 })).toMatchObject({
      erased: true,
    });
    expect(await each(hosts, "db_unerased_seconds")).toEqual([0, 0, 0]);
    expect(await rounds(hosts)).toBeGreaterThan(before);
    expect((await cluster.run(0, "status")).stdout).toMatch(/^last purge +\d{4}-.*Z$/m);
  }));

test("CT35, CT36: a stopped member is awaited and named, and is not rebuilt; a forgotten one is listed", () =>
  onWholeNodes({ schema: kvSchema, settings }, async ([a, b, c]) => {
    expect(await purge(b)).toEqual({ code: 0, a: "erased", b: "erased", c: "erased" });
    await c.stop("SIGTERM");
    await commit(b, [put("kv", "1")]);
    const cause = `c (${c.address}) was stopped, and may come back`;
    expect(await purge(b, "--timeout", "5")).toEqual({
      code: 1,
      a: `the purge waits: ${cause}`,
      b: `the purge waits: ${cause}`,
      c: "it was stopped, and purges wait for it",
    });
    await sleep(45_000);
    expect(await problems(b)).toEqual([]);
    await sleep(20_000);
    expect(await problems(b)).toMatchObject([
      { message: expect.stringContaining(cause), remedy: expect.stringContaining("forget") },
    ]);
    await start(c);
    await poll(() => problems(b)).toEqual([]);
    expect(await metric(c, "patina_rebuilds_total")).toBe(0);

    await command(c, "leave");
    await commit(a, [put("kv", "2")]);
    expect(await command(a, "purge")).toMatch(/^a .* erased .*\nb .* erased .*\nc .* forgotten /m);
    await command(b, "leave");
    await commit(a, [put("kv", "3")]);
    expect(await purge(a)).toMatchObject({ code: 0, a: "erased" });
  }));

test("CT34, CT35: a region without a majority is named, and holds up no other", () =>
  simulated(async () => {
    const patience = { ...settings, "db.forget_stopped_after_minutes": 1 };
    const cluster = await plannedCluster({ nodes: 4, schema, settings: patience });
    const regions = ["ams", "iad", "iad", "iad"];
    await Promise.all(
      regions.map((name, i) => cluster.start(i, ["--set", `gossip.region=${name}`])),
    );
    await cluster.meet();
    await cluster.node(1).commit([put("near", "old")]);
    expect(await cluster.run(0, "purge")).toMatchObject({ status: 0 });
    await Promise.all([cluster.stop(2), cluster.stop(3)]);
    await cluster.node(1).commit([put("near", "new")]);
    await sleep(110_000);
    const hosts = [0, 1].map((i) => cluster.host(i));
    const message = expect.stringContaining("most members of region iad are absent");
    expect(await Promise.all(hosts.map(problems))).toMatchObject([[], [{ message }]]);
    const { stdout } = await cluster.run(0, "purge", "--timeout", "5");
    expect(stdout).toMatch(/^n0 .* erased .*\nn1 .* region iad .*\nn2 .* go ahead without it/m);
  }));

test("CT36: rounds one after another fail no write, wait or join", () =>
  onWholeNodes({ schema: kvSchema }, async ([a, b, c], cluster) => {
    const late = cluster.addHost("late");
    const stop = new AbortController();
    const repeat = async (work: (i: number) => Promise<unknown>): Promise<void> => {
      for (let i = 0; !stop.signal.aborted; i++) await work(i).then(() => sleep(250));
    };
    const loops = Promise.all([
      repeat((i) => commit(b, [put("kv", `b${i}`)], "?wait=2&wait_timeout=1")),
      repeat(() => purge(c, "--timeout", "2")),
    ]);
    await sleep(3000);
    cluster.join(late);
    await cluster.ready(late, 15_000);
    expect(await purge(a, "--timeout", "20")).toMatchObject({ code: 0, late: "erased" });
    stop.abort();
    await loops;
    expect(await each([a, b, c, late], "rebuilds_total")).toEqual([0, 0, 0, 1]);
  }));

test("CT24: a node restored from a backup older than the last purge is rebuilt, and hands over its writes", () =>
  simulated(async () => {
    const cluster = await startedCluster();
    await cluster
      .node(0)
      .commit(["INSERT INTO kv VALUES ('deleted', '')"], "?wait=all&wait_timeout=60");
    cluster.cut([[0, 1], [2]]);
    await cluster.node(2).commit([put("kv", "only in the backup")]);
    const backup = `${cluster.dir}/n2.backup`;
    expect(await cluster.run(2, "backup", backup)).toMatchObject({ status: 0 });
    await cluster.stop(2, "SIGKILL");
    cluster.heal();
    await poll(async () => (await cluster.run(0, "members", "forget", "n2")).status).toBe(0);
    await cluster.node(0).commit(["DELETE FROM kv"]);
    expect(await cluster.run(1, "purge")).toMatchObject({ status: 0 });
    expect(await cluster.run(2, "restore", backup, "--replace")).toMatchObject({ status: 0 });
    await cluster.start(2);
    for (const node of cluster.nodes)
      await poll(() => node.rows("SELECT * FROM kv").catch(String)).toEqual([
        ["a", "only in the backup"],
      ]);
    expect(await cluster.node(2).metric("patina_rebuilds_total")).toBe(1);
  }));

test("a node that has purges turned off says so, and a timeout must make sense", () =>
  onWholeNodes({ hosts: 1, settings: { "db.forget_after_minutes": 0 } }, async ([a]) => {
    const stderr = expect.stringContaining("purges are turned off, so nothing is erased");
    expect(await a.run("purge")).toMatchObject({ code: 1, stderr });
    expect(await a.run("purge", "--timeout", "0")).toMatchObject({ code: 2 });
    expect(await a.post("/v1/purge", { timeout: -1 })).toMatchObject({ status: 422 });
  }));
