/**
 * Images of whole machines that run beside the original, or take its place. Here the database is copied,
 * and told of itself what the image of a machine would find: its own file, and another run of the system.
 */
import { copyFileSync, existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import Database from "better-sqlite3";
import { expect, test } from "vitest";
import type { LocalCluster } from "../../../runtime/lab/cluster/local-cluster.ts";
import type { NodeProcess } from "../../../runtime/lab/cluster/node-process.ts";
import { fileIdentity } from "../../../runtime/engine/store/file/file-identity.ts";
import { readBootId } from "../../../runtime/engine/store/database/renewal.ts";
import { plannedCluster } from "../../support/node-process.ts";

const parts = ["", "-wal", "-peers"];

/** Both are stopped. */
function copyDatabase(from: string, to: string): void {
  for (const part of parts) {
    rmSync(to + part, { force: true });
    if (existsSync(from + part)) copyFileSync(from + part, to + part);
  }
}

/** @param address where its node was reached */
function looksLikeTheOriginal(path: string, bootId: string, address: string): void {
  const db = new Database(path);
  db.prepare("UPDATE patina_state SET boot = ?").run(`${bootId} ${fileIdentity(path)} ${address}`);
  db.close();
}

async function started(options: { readonly plaintext?: boolean } = {}): Promise<LocalCluster> {
  const cluster = await plannedCluster({ nodes: 4, ...options });
  await Promise.all([0, 1, 2].map((i) => cluster.start(i)));
  for (let k = 0; k < 5; k++) await insert(cluster.node(2), `before-${k}`);
  await cluster.agree();
  return cluster;
}

async function insert(node: NodeProcess, key: string): Promise<void> {
  const answer = await node.transact([["INSERT INTO kv VALUES (?, ?)", [key, node.name]]]);
  expect(answer).toMatchObject({ version: expect.any(Number) });
}

/** Each of both gives the next numbers to writes of its own. */
async function bothWrite(cluster: LocalCluster, nodes: readonly NodeProcess[]): Promise<void> {
  for (let k = 0; k < 20; k++) {
    await Promise.all(nodes.map((node) => insert(node, `after-${k}-on-${node.name}`)));
  }
  const count = "SELECT count(*) FROM kv WHERE k LIKE 'after-%'";
  for (const node of cluster.nodes) {
    const rows = async (): Promise<unknown> => (await node.rows(count))[0]?.[0];
    await expect.poll(rows, { interval: 100 }).toBe(20 * nodes.length);
  }
  await cluster.agree();
}

async function authorsOf(nodes: readonly NodeProcess[]): Promise<Set<string>> {
  const all = nodes.map((node) => node.status());
  return new Set((await Promise.all(all)).map(({ actor_id }) => actor_id));
}

test("AU04: a machine image continues as a fresh author, and no acknowledged write is lost", async () => {
  const cluster = await started();
  await cluster.node(2).end("SIGTERM");
  const [original, image] = [cluster.plan(2), cluster.plan(3)];
  copyDatabase(original.dbPath, image.dbPath);
  looksLikeTheOriginal(image.dbPath, "another-run", original.gossip);
  // The image has the certificate, too.
  const certificate = ["cert_file", "key_file"].flatMap((key) => {
    return [
      "--set",
      `gossip.tls.${key}=${join(cluster.dir, key === "key_file" ? "n2.key" : "n2.pem")}`,
    ];
  });
  const both = await Promise.all([cluster.start(2), cluster.start(3, certificate)]);
  await bothWrite(cluster, both);
  expect((await authorsOf(cluster.nodes)).size).toBe(4);
  expect(cluster.log(2) + cluster.log(3)).toMatch(/continues under a new id.*(cop|original)/);
}, 400_000);

test("AU01: a copy that only its peers can recognize is detected at once", async () => {
  const cluster = await started({ plaintext: true });
  await cluster.node(2).end("SIGTERM");
  const [original, copy] = [cluster.plan(2), cluster.plan(3)];
  copyDatabase(original.dbPath, copy.dbPath);
  looksLikeTheOriginal(copy.dbPath, readBootId(), copy.gossip);
  const both = await Promise.all([cluster.start(2), cluster.start(3)]);
  await bothWrite(cluster, both);
  expect((await authorsOf(cluster.nodes)).size).toBe(4);
  expect(cluster.log(2) + cluster.log(3)).toMatch(
    /continues under a new id.*a copy of this node was started at/,
  );
}, 400_000);

// test/unit/sim/faults/copied-disks.test.ts and author-watch.test.ts try the same in simulated time.
test("AU02, AU03: a machine that is rolled back to an older image reuses no version number", async () => {
  const cluster = await started({ plaintext: true });
  const { dbPath, gossip } = cluster.plan(2);
  await cluster.node(2).end("SIGTERM");
  copyDatabase(dbPath, `${dbPath}.image`);
  const later = await cluster.start(2);
  for (let k = 0; k < 10; k++) await insert(later, `later-${k}`);
  await cluster.agree();
  await later.end("SIGTERM");
  copyDatabase(`${dbPath}.image`, dbPath);
  looksLikeTheOriginal(dbPath, "another-run", gossip);
  const back = await cluster.start(2);
  await bothWrite(cluster, [back]);
  expect(await back.rows("SELECT count(*) FROM kv")).toEqual([[35]]);
  expect(cluster.log(2)).toMatch(/continues under a new id.*an older copy/);
}, 400_000);
