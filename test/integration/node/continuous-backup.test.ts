/** A node that keeps backups in a folder and in a real S3 store, and what comes back from there. */
import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import type { LocalCluster } from "../../../runtime/lab/cluster/local-cluster.ts";
import { plannedCluster } from "../../support/node-process.ts";
import { patina, printedJson } from "../../support/patina-process.ts";
import { startS3Server } from "../../support/s3-server.ts";
import { needs } from "../../support/needs.ts";

const rows = 3000;
const fill = `INSERT INTO kv SELECT i, hex(randomblob(100)) FROM (
  WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${rows}) SELECT i FROM n)`;

const settingsOf = (cluster: LocalCluster, i: number): string =>
  (cluster.plans[i] as { configFile: string }).configFile;

async function backedUp(cluster: LocalCluster, place: readonly string[]): Promise<void> {
  const node = await cluster.start(0, place);
  await node.commit([fill]);
  await expect.poll(() => cluster.node(0).metric("patina_backups_total")).toBe(1);
  expect(await cluster.node(0).metric("patina_backup_timestamp_seconds")).toBeGreaterThan(1.7e9);
  expect(await cluster.node(0).metric("patina_backup_failing")).toBe(0);
}

test("a node backs up to a folder by itself, and a new node is restored from the latest backup", async () => {
  const cluster = await plannedCluster({ nodes: 1, settings: { "gossip.cluster_id": 7 } });
  const folder = join(cluster.dir, "kept");
  mkdirSync(folder);
  await backedUp(cluster, ["--set", `backup.target=${folder}`]);
  const list = await patina(["backup", "list", folder, "--json"]);
  expect(JSON.parse(list.stdout)).toMatchObject([{ node: "n0", cluster_id: 7 }]);
  await cluster
    .node(0)
    .transact(["INSERT INTO kv VALUES ('more', '')", "DELETE FROM kv WHERE k = '1'"]);
  const more = await patina(["backup", folder, "-c", settingsOf(cluster, 0), "--json"]);
  expect(printedJson(more)).toMatchObject({ place: folder, base: expect.any(String) });
  expect(Number(printedJson(more)["storedBytes"])).toBeLessThan(300_000);
  await cluster.node(0).end("SIGKILL");

  // Without any configuration, as on a new machine.
  const path = join(cluster.dir, "new.db");
  const restored = await patina(["restore", folder, "--json", "--set", `db.path=${path}`], {
    cwd: folder,
  });
  expect(restored.stderr).toMatch(/made .* UTC by n0, of cluster 7 .*\n +kv +3,000 +rows/);
  expect(printedJson(restored)).toMatchObject({ path, node: "n0", rows: { kv: rows } });
  const again = await patina(["restore", folder, "--set", `db.path=${path}`], { cwd: folder });
  expect([again.status, again.stderr]).toEqual([1, expect.stringContaining("already exists")]);

  const config = settingsOf(cluster, 0);
  const place = ["-c", config, "--set", `db.path=${join(cluster.dir, "other.db")}`];
  const other = await patina(["restore", folder, ...place, "--set", "gossip.cluster_id=8"]);
  expect([other.status, other.stderr]).toEqual([1, expect.stringContaining("--other-cluster")]);
  const second = await cluster.start(0, ["--set", `db.path=${path}`]);
  expect(await second.rows("SELECT count(*) FROM kv")).toEqual([[rows]]);
});

test("a failing backup target is reported in the log and the metrics, and retried", async () => {
  const cluster = await plannedCluster({ nodes: 1 });
  const folder = join(cluster.dir, "not-there");
  await cluster.start(0, ["--set", `backup.target=${folder}`]);
  await expect.poll(() => cluster.node(0).metric("patina_backup_failures_total")).toBe(1);
  expect(await cluster.node(0).metric("patina_backup_failing")).toBe(1);
  expect(cluster.log(0)).toMatch(
    /not-there: the folder does not exist; create it, or mount its disk/,
  );
  const doctor = await patina(["doctor", "-c", settingsOf(cluster, 0)]);
  expect(doctor.stdout).toMatch(/problem +backup +.*not-there: the folder does not exist/);
});

test(
  "a node backs up to an S3 store, and a new node is restored from it",
  needs("weed"),
  async () => {
    const cluster = await plannedCluster({ nodes: 1 });
    const store = await startS3Server(join(cluster.dir, "s3"));
    onTestFinished(() => store.stop());
    const { address, credentialsFile, env } = store;
    const settings = [`backup.target=${address}`, `backup.credentials_file=${credentialsFile}`];
    await backedUp(
      cluster,
      settings.flatMap((setting) => ["--set", setting]),
    );
    await cluster.node(0).end("SIGKILL");
    const config = settingsOf(cluster, 0);
    const { dbPath } = cluster.plans[0] as { dbPath: string };
    for (const ending of ["", "-wal", "-shm"]) rmSync(dbPath + ending, { force: true });
    const restored = await patina(["restore", address, "-c", config], { env });
    expect([restored.status, restored.stderr]).toEqual([0, expect.stringContaining("3,000")]);
    expect(await (await cluster.start(0)).rows("SELECT count(*) FROM kv")).toEqual([[rows]]);
    const wrong = { ...env, AWS_SECRET_ACCESS_KEY: "another" };
    const refused = await patina(["backup", "list", address], { env: wrong });
    expect([refused.status, refused.stderr]).toEqual([
      1,
      expect.stringContaining("SignatureDoesNotMatch"),
    ]);
  },
);
