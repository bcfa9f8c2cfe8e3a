/** Images of whole machines that run beside the original, or take its place. */
import { copyFileSync, existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import Database from "better-sqlite3";
import { expect, test } from "vitest";
import { withoutSmall, Writes } from "../../../support/serial-writes.ts";
import { simulated } from "../../../support/whole-cluster.ts";
import { type PlannedCluster, plannedCluster } from "../../../support/whole/planned-cluster.ts";
import { poll } from "../../../support/whole/poll.ts";
import type { RunningNode } from "../../../support/whole/running-node.ts";
import { command } from "../../../support/whole/steps.ts";

const parts = ["", "-wal", "-peers"];

/** Both are stopped. */
function copyDatabase(from: string, to: string): void {
  for (const part of parts) {
    rmSync(to + part, { force: true });
    if (existsSync(from + part)) copyFileSync(from + part, to + part);
  }
}

/** Copies the database of n2 as an image does: the file keeps its inode number, so it looks like the original. */
function copyMachine(cluster: PlannedCluster): void {
  copyDatabase(cluster.plan(2).dbPath, cluster.plan(3).dbPath);
  Object.assign(inodeOf(cluster, 3), inodeOf(cluster, 2));
}

function inodeOf(cluster: PlannedCluster, i: number): object {
  return cluster.host(i).machine.disk.inodeOf(cluster.plan(i).dbPath);
}

async function started(options: { readonly plaintext?: boolean } = {}): Promise<PlannedCluster> {
  const cluster = await plannedCluster({ nodes: 4, ...options });
  if (options.plaintext !== true) {
    // The image of n2 will run on the fourth host.
    const both = [2, 3].map((i) => cluster.host(i).machine.ip).join();
    await command(cluster.host(2), ...`tls rotate --dir . --name n2 --address ${both}`.split(" "));
  }
  await Promise.all([0, 1, 2].map((i) => cluster.start(i)));
  for (let k = 0; k < 5; k++) await insert(cluster.node(2), `before-${k}`);
  await cluster.agree();
  return cluster;
}

async function insert(node: RunningNode, key: string): Promise<void> {
  const answer = await node.transact([["INSERT INTO kv VALUES (?, ?)", [key, node.name]]]);
  expect(answer).toMatchObject({ version: expect.any(Number) });
}

/** Each of both gives the next numbers to writes of its own. */
async function bothWrite(cluster: PlannedCluster, nodes: readonly RunningNode[]): Promise<void> {
  for (let k = 0; k < 20; k++) {
    await Promise.all(nodes.map((node) => insert(node, `after-${k}-on-${node.name}`)));
  }
  const count = "SELECT count(*) FROM kv WHERE k LIKE 'after-%'";
  for (const node of cluster.nodes) {
    const rows = async (): Promise<unknown> => (await node.rows(count))[0]?.[0];
    await poll(rows).toBe(20 * nodes.length);
  }
  await cluster.agree();
}

async function actorsOf(nodes: readonly RunningNode[]): Promise<Set<string>> {
  const all = nodes.map((node) => node.status());
  return new Set((await Promise.all(all)).map(({ actor_id }) => actor_id));
}

test("AU04: a machine image continues as a fresh actor, and no acknowledged write is lost", () =>
  simulated(async () => {
    const cluster = await started();
    await cluster.node(2).end("SIGTERM");
    copyMachine(cluster);
    // The image has the certificate, too.
    const certificate = ["cert_file", "key_file"].flatMap((key) => {
      return [
        "--set",
        `gossip.tls.${key}=${join(cluster.dir, key === "key_file" ? "n2.key" : "n2.pem")}`,
      ];
    });
    const both = await Promise.all([cluster.start(2), cluster.start(3, certificate)]);
    await bothWrite(cluster, both);
    expect((await actorsOf(cluster.nodes)).size).toBe(4);
    expect(cluster.log(2) + cluster.log(3)).toMatch(/continues under a new id.*(cop|original)/);
  }));

test("AU01: a copy that only its peers can recognize is detected at once", () =>
  simulated(async () => {
    const cluster = await started({ plaintext: true });
    await cluster.node(2).end("SIGTERM");
    copyMachine(cluster);
    // Not even a new address gives the copy away.
    const db = new Database(cluster.plan(3).dbPath);
    db.prepare("UPDATE patina_state SET boot = replace(boot, ?, ?)").run(
      cluster.plan(2).gossip,
      cluster.plan(3).gossip,
    );
    db.close();
    const both = await Promise.all([cluster.start(2), cluster.start(3)]);
    await bothWrite(cluster, both);
    expect((await actorsOf(cluster.nodes)).size).toBe(4);
    expect(cluster.log(2) + cluster.log(3)).toMatch(
      /continues under a new id.*a copy of this node was started at/,
    );
  }));

test("AU02, AU03: a machine that is rolled back to an older image reuses no version number", () =>
  simulated(async () => {
    const cluster = await started({ plaintext: true });
    const { dbPath } = cluster.plan(2);
    const inode = inodeOf(cluster, 2);
    await cluster.node(2).end("SIGTERM");
    copyDatabase(dbPath, `${dbPath}.image`);
    const later = await cluster.start(2);
    for (let k = 0; k < 10; k++) await insert(later, `later-${k}`);
    await cluster.agree();
    await later.end("SIGTERM");
    copyDatabase(`${dbPath}.image`, dbPath);
    Object.assign(inodeOf(cluster, 2), inode);
    cluster.host(2).machine.disk.write("/proc/sys/kernel/random/boot_id", "another-run");
    const back = await cluster.start(2);
    await bothWrite(cluster, [back]);
    expect(await back.rows("SELECT count(*) FROM kv")).toEqual([[35]]);
    expect(cluster.log(2)).toMatch(/continues under a new id.*an older copy/);
  }));

test.each([
  ["before its peers came", false],
  ["in the cluster", true],
])(
  "AU02: a machine that is rolled back to an image from %s reuses no number of a sequence",
  (_, isInCluster) =>
    simulated(async () => {
      const cluster = await plannedCluster({ nodes: 3, plaintext: true, schema: withoutSmall });
      const writes = new Writes(cluster, poll);
      const startFirst = () => cluster.start(0, ["--set", "gossip.bootstrap="]);
      const startPeers = () => Promise.all([1, 2].map((i) => cluster.start(i)));
      const { dbPath } = cluster.plan(0);
      await startFirst();
      if (isInCluster) await startPeers();
      await writes.insert(0);
      const inode = inodeOf(cluster, 0);
      await cluster.node(0).end("SIGTERM");
      copyDatabase(dbPath, `${dbPath}.image`);
      await startFirst();
      if (!isInCluster) await startPeers();
      // The rows of `wide` take numbers that the image has never heard of.
      for (const i of [0, 1])
        for (const table of ["item", "wide"]) await writes.insert(i, table, 600);
      await cluster.agree();
      await cluster.node(0).end("SIGTERM");
      copyDatabase(`${dbPath}.image`, dbPath);
      Object.assign(inodeOf(cluster, 0), inode);
      cluster.host(0).machine.disk.write("/proc/sys/kernel/random/boot_id", "another-run");
      await startFirst();
      // Such an image knows nobody whom it could ask first.
      if (!isInCluster) await poll(() => cluster.log(0)).toContain("continues under a new id");
      for (const table of ["item", "wide"]) await writes.insert(0, table, 600);
      await writes.expectAllKept();
      expect(cluster.log(0)).toMatch(/continues under a new id.*an older copy/);
    }),
);

test("SQ17: a machine that is rolled back to an image from before a loan gives none of the lent numbers", () =>
  simulated(async () => {
    const schema = "CREATE TABLE item (id SMALLSERIAL PRIMARY KEY, v TEXT);";
    const cluster = await plannedCluster({ nodes: 2, plaintext: true, schema });
    const writes = new Writes(cluster, poll);
    const startFirst = () => cluster.start(0, ["--set", "gossip.bootstrap="]);
    const { dbPath } = cluster.plan(0);
    await startFirst();
    await cluster.start(1);
    await writes.reservesFill();
    const inode = inodeOf(cluster, 0);
    await cluster.node(0).end("SIGTERM");
    copyDatabase(dbPath, `${dbPath}.image`);
    // The first node writes nothing, and only lends.
    await startFirst();
    for (let k = 0; k < 10; k++) await writes.insert(1, "item", 1000);
    await cluster.agree();
    await cluster.node(0).end("SIGTERM");
    copyDatabase(`${dbPath}.image`, dbPath);
    Object.assign(inodeOf(cluster, 0), inode);
    cluster.host(0).machine.disk.write("/proc/sys/kernel/random/boot_id", "another-run");
    await startFirst();
    await cluster.agree();
    await writes.insert(0, "item", 100);
    await writes.expectAllKept();
    expect(cluster.log(0)).toMatch(/continues under a new id.*an older copy/);
  }));
