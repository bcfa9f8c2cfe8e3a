/** A node whose disk is full: it says so, hurts nobody, and catches up when there is room. */
import { execFileSync } from "node:child_process";
import { mkdirSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { SmallDisk, whyNoSmallDisk } from "../../support/chaos/small-disk.ts";
import { plannedCluster } from "../../support/node-process.ts";
import { patina } from "../../support/patina-process.ts";
import { skipFor } from "../../support/needs.ts";

const needsSmallDisk = skipFor(whyNoSmallDisk());

test("a full disk stops one node's writes, not the cluster", needsSmallDisk, async () => {
  const cluster = await plannedCluster();
  const mounted = join(cluster.dir, "small");
  mkdirSync(mounted);
  execFileSync("mount", ["-t", "tmpfs", "-o", "size=12m", "tmpfs", mounted]);
  onTestFinished(() => {
    execFileSync("umount", ["-l", mounted]);
  });
  const [a, full] = await Promise.all([
    cluster.start(0),
    cluster.start(1, ["--set", `db.path=${join(mounted, "n1.db")}`]),
    cluster.start(2),
  ]);
  // `wait=all` means only the members that the node knows.
  await cluster.meet();
  await a.commit([["INSERT INTO kv VALUES ('first', '1')", []]], "?wait=all&wait_timeout=60");
  const half = "x".repeat(512 * 1024);
  for (let i = 0; i < 40; i++) {
    const { version } = await a.transact([["INSERT INTO kv VALUES (?, ?)", [`big${i}`, half]]]);
    expect(version).toBe(i + 2);
  }
  const failures = async (): Promise<string> => {
    const answer = await fetch(`${full.api}/metrics`);
    return /^patina_store_failures_total (\d+)/m.exec(await answer.text())?.[1] ?? "0";
  };
  await expect.poll(async () => Number(await failures())).toBeGreaterThan(0);
  expect(await full.rows("SELECT count(*) > 0 FROM kv")).toEqual([[1]]);
  expect(await cluster.node(2).rows("SELECT count(*) > 0 FROM kv")).toEqual([[1]]);

  const told = "could not store changes from peers; retrying";
  await expect.poll(() => cluster.log(1)).toContain("disk is full");
  expect(cluster.log(1)).toContain(told);
  const ready = async (): Promise<unknown> => {
    const answer = await fetch(`${full.api}/readyz`);
    return [answer.status, await answer.json()];
  };
  expect(await ready()).toEqual([
    503,
    { ready: false, why: expect.stringContaining("could not store changes from peers") },
  ]);
  expect((await fetch(`${full.api}/v1/health`)).status).toBe(503);
  expect((await full.status()).gaps).toBeGreaterThan(0);

  execFileSync("mount", ["-o", "remount,size=400m", mounted]);
  await cluster.agree();
  await expect.poll(() => cluster.log(1)).toContain("changes from peers can be stored again");
  expect(await ready()).toEqual([200, { ready: true }]);
  expect((await fetch(`${full.api}/v1/health`)).status).toBe(200);
  expect((await full.status()).gaps).toBe(0);
  expect(await full.rows("SELECT count(*) FROM kv")).toEqual([[41]]);
  const { version } = await full.transact(
    [["INSERT INTO kv VALUES ('room', '1')", []]],
    "?wait=all&wait_timeout=60",
  );
  expect(version).toBe(1);
});

test("a single node reports a full disk until a write succeeds again", needsSmallDisk, async () => {
  const cluster = await plannedCluster({ nodes: 1 });
  const disk = new SmallDisk(join(cluster.dir, "small"));
  onTestFinished(() => disk.remove());
  // The history would give up its space, and a small write would succeed.
  const settings = [`db.path=${join(disk.path, "n0.db")}`, "db.history_hours=0"];
  const node = await cluster.start(
    0,
    settings.flatMap((one) => ["--set", one]),
  );
  const write = async (k: string, bytes: number): Promise<number> => {
    const answer = await node.post("/v1/transactions", [
      ["INSERT INTO kv VALUES (?, ?)", [k, "x".repeat(bytes)]],
    ]);
    return answer.status;
  };
  const get = async (path: string): Promise<[number, string]> => {
    const answer = await fetch(node.api + path);
    return [answer.status, await answer.text()];
  };
  expect(await write("before", 10)).toBe(200);
  disk.fill();
  expect(await write("large", 8 << 20)).toBe(507);
  const why = /"why":"could not store writes from clients: [^"]*the disk is full; free some space/;
  expect(await get("/readyz")).toEqual([503, expect.stringMatching(why)]);
  expect(await get("/v1/health")).toEqual([
    503,
    expect.stringMatching(/"store_failing":"[^"]*the disk is full; free some space/),
  ]);
  expect((await get("/metrics"))[1]).toMatch(/^patina_ready 0$/m);
  expect(cluster.log(0)).toContain("could not store a client transaction");
  // What is to blame on its statement says nothing of the disk.
  expect(await write("before", 10)).toBe(400);
  expect((await get("/readyz"))[0]).toBe(503);

  disk.makeRoom();
  expect(await write("large", 8 << 20)).toBe(200);
  expect(await get("/readyz")).toEqual([200, '{"ready":true}']);
  expect((await get("/v1/health"))[0]).toBe(200);
  expect((await get("/metrics"))[1]).toMatch(/^patina_ready 1$/m);
  expect(cluster.log(0)).toContain("client transactions can be stored again");
});

test(
  "a backup to a full disk gets 507 and leaves no file; the node stays healthy",
  needsSmallDisk,
  async () => {
    const cluster = await plannedCluster({ nodes: 1 });
    const disk = new SmallDisk(join(cluster.dir, "small"));
    onTestFinished(() => disk.remove());
    const node = await cluster.start(0);
    const path = join(disk.path, "backup.db");
    const backup = async (): Promise<[number, unknown]> => {
      const answer = await node.post("/v1/backup", { path });
      return [answer.status, await answer.json()];
    };
    disk.fill();
    expect(await backup()).toEqual([
      507,
      {
        error: expect.stringMatching(/backup\.db: the disk is full; .*free some space/),
        code: "disk_full",
        hint: expect.any(String),
        sqlite: "SQLITE_FULL",
      },
    ]);
    expect(readdirSync(disk.path)).toEqual([]);
    expect((await fetch(`${node.api}/readyz`)).status).toBe(200);
    disk.makeRoom();
    expect(await backup()).toEqual([200, { path }]);
  },
);

test(
  "backup and restore report a full disk, change nothing, and succeed once there is room",
  needsSmallDisk,
  async () => {
    const cluster = await plannedCluster({ nodes: 1 });
    const disk = new SmallDisk(join(cluster.dir, "small"));
    onTestFinished(() => disk.remove());
    const kept = join(cluster.dir, "kept");
    mkdirSync(kept);
    const node = await cluster.start(0, ["--set", `backup.target=${kept}`]);
    await node.commit(["INSERT INTO kv VALUES ('large', hex(randomblob(2000000)))"]);
    await expect.poll(() => cluster.log(0)).toContain("a backup was made");
    const file = join(cluster.dir, "copy.db");
    expect((await node.post("/v1/backup", { path: file })).status).toBe(200);
    await node.end("SIGTERM");

    disk.fill();
    const restore = (from: string) =>
      patina(["restore", from, "--set", `db.path=${join(disk.path, "state.db")}`], { cwd: kept });
    const results = [await restore(file), await restore(kept)];
    expect(results.map(({ status }) => status)).toEqual([1, 1]);
    expect(results[0]?.stderr).toMatch(/state\.db: the disk is full; .*free some space/);
    expect(results[1]?.stderr).toMatch(/needs another \d+ MB, but only 0 MB are free/);
    expect(readdirSync(disk.path).filter((name) => !name.endsWith(".partial"))).toEqual([]);
    const full = await cluster.start(0, ["--set", `backup.target=${disk.path}`]);
    await expect
      .poll(() => cluster.log(0))
      .toMatch(/no backup could be made.*the disk is full; free some space/);
    await full.end("SIGTERM");
    disk.makeRoom();
    expect((await restore(kept)).status).toBe(0);
  },
);
