/** A running node whose database is deleted or replaced. */
import { copyFileSync, existsSync, renameSync, rmSync } from "node:fs";
import Database from "better-sqlite3";
import { expect, test } from "vitest";
import { needsLinux } from "../../support/needs.ts";
import { plannedCluster } from "../../support/node-process.ts";

const insert = (key: string) => [`INSERT INTO kv VALUES ('${key}', 'v')`];

function keysIn(path: string): unknown[] {
  const db = new Database(path, { readonly: true });
  try {
    return db.prepare("SELECT k FROM kv ORDER BY k").pluck().all();
  } finally {
    db.close();
  }
}

test(
  "a node stops once its database or log is gone, and keeps what it has acknowledged",
  needsLinux,
  async () => {
    const cluster = await plannedCluster({ nodes: 2 });
    await cluster.start(1);
    const path = cluster.plan(0).dbPath;
    const mistakes = {
      "log deleted": () => rmSync(`${path}-wal`),
      "index deleted": () => rmSync(`${path}-shm`),
      "file replaced": () => {
        copyFileSync(path, `${path}.copy`);
        renameSync(`${path}.copy`, path);
      },
      "all deleted": () => {
        for (const suffix of ["", "-wal", "-shm", "-lock", ".pid"]) rmSync(path + suffix);
      },
    };
    const acknowledged = [];
    for (const [name, mistake] of Object.entries(mistakes)) {
      const node = await cluster.start(0);
      await expect.poll(async () => (await fetch(`${node.api}/readyz`)).status).toBe(200);
      await expect.poll(() => keysIn(path)).toEqual(acknowledged.toSorted());
      expect((await node.post("/v1/transactions", insert(name))).status).toBe(200);
      acknowledged.push(name);
      mistake();
      expect(await node.exited, name).toEqual({ code: 1, signal: null });
      if (name === "log deleted") expect(keysIn(path)).toEqual(acknowledged);
      expect(keysIn(cluster.plan(1).dbPath)).toEqual(acknowledged.toSorted());
    }
    expect(existsSync(path)).toBe(false);
    expect(cluster.log(0)).toContain(`${path}-wal was deleted`);
  },
);
