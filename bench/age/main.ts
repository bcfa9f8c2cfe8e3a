/** `npm run bench age`: what a node costs in a cluster that has had many hosts, beside a fresh cluster with the same rows. */
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import type { NodeProcess } from "../../runtime/lab/cluster/node-process.ts";
import { fill, OwnCluster, untilPurged, untilStatus } from "../common/cluster-own.ts";
import { cpuOfTreeAndEnded, useOf } from "../common/process-use.ts";
import { addFormerHosts } from "./former-hosts.ts";

const usage = `npm run bench age -- [--hosts N] [--rows N] [--runs N] [--idle S]
  --hosts  former hosts, each with a certificate, an insert and a delete (default 10,000)
  --rows   rows in both clusters (default 10,000). For a purge to begin, both must be at least 1,000,
           and the hosts at least a twentieth of the rows
  --runs   starts and joins, of which the median is printed (default 3)
  --idle   seconds in which idle traffic is counted (default 60)
`;

/** By then a node has released the memory of its start, and its digests have slowed down. */
const settleMs = 40_000;
/** Work that a start or a join leaves for later counts too. */
const aftermathMs = 2000;

interface Options {
  readonly rows: number;
  readonly runs: number;
  readonly idle: number;
}

type Figures = Map<string, number>;

export async function run(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({
    args: [...args],
    options: {
      hosts: { type: "string", default: "10000" },
      rows: { type: "string", default: "10000" },
      runs: { type: "string", default: "3" },
      idle: { type: "string", default: "60" },
      help: { type: "boolean", default: false },
    },
  });
  const hosts = Number(values.hosts);
  const options = {
    rows: Number(values.rows),
    runs: Number(values.runs),
    idle: Number(values.idle),
  };
  if (
    values.help ||
    ![hosts, ...Object.values(options)].every((n) => Number.isInteger(n) && n > 0) ||
    Math.min(hosts, options.rows) < 1000 ||
    hosts * 20 < options.rows
  ) {
    process.stderr.write(usage);
    process.exitCode = values.help ? 0 : 2;
    return;
  }
  const fresh = await measure(0, options);
  const old = await measure(hosts, options);
  const print = (label: string, ...cells: string[]): void =>
    void process.stdout.write(
      `${label.padEnd(46)}${cells.map((cell) => cell.padStart(10)).join("")}\n`,
    );
  print("former hosts", "0", String(hosts), "ratio");
  for (const [label, before] of fresh) {
    const after = old.get(label) as number;
    print(label, before.toFixed(0), after.toFixed(0), (after / before).toFixed(2));
  }
}

/** Node 0 has seen all former hosts. Node 1 joins after they have gone, and after their rows were purged. */
async function measure(hosts: number, { rows, runs, idle }: Options): Promise<Figures> {
  await using cluster = await OwnCluster.make(2);
  await cluster.build();
  await cluster.form();
  await fill(cluster.node(0), 0, rows);
  await cluster.agree();
  await cluster.stopAll("SIGTERM");
  await addFormerHosts(cluster, hosts);
  await cluster.form();
  await cluster.agree(600_000);
  for (const node of cluster.nodes)
    await untilStatus(node, ({ counters }) => counters["db_tombstones"] === 0);

  const figures: Figures = new Map();
  const medianOf = async (label: string, work: () => Promise<number>): Promise<void> => {
    const all: number[] = [];
    while (all.length < runs) all.push(await work());
    figures.set(label, all.sort((a, b) => a - b)[runs >> 1] as number);
  };
  const cpuUntilServing = async (i: number): Promise<number> => {
    const node = await cluster.start(i);
    // Each status costs CPU too, so it is read only once the node is ready.
    while (!(await isReady(node))) await sleep(200);
    await untilStatus(node, ({ db }) => db.rows >= rows);
    await sleep(aftermathMs);
    return cpuOfTreeAndEnded(node.pid) * 1000;
  };
  const join = async (): Promise<number> => {
    await cluster.wipe(1);
    return await cpuUntilServing(1);
  };
  await medianOf("CPU of a join, ms", join);
  // The first start after a purge also drops the credentials, once.
  await cluster.stop(0);
  await cpuUntilServing(0);
  for (const [i, who] of whoIs.entries())
    await medianOf(`CPU of a start of ${who}, ms`, async () => {
      await cluster.stop(i);
      return await cpuUntilServing(i);
    });
  await measureIdle(cluster, idle, figures);

  // After any purge a node joins from a snapshot, which costs more even if no host has ever gone.
  await fill(cluster.node(0), rows, 2 * rows);
  await cluster.node(0).transact([["DELETE FROM bench WHERE id > ?", [rows]]]);
  await untilPurged(cluster.node(0));
  await medianOf("CPU of a join when both have purged, ms", join);
  return figures;
}

const whoIs = ["the oldest node", "a later node"];

async function isReady({ api }: NodeProcess): Promise<boolean> {
  const answer = await fetch(`${api}/readyz`).catch(() => null);
  await answer?.body?.cancel();
  return answer?.ok === true;
}

async function measureIdle(cluster: OwnCluster, seconds: number, figures: Figures): Promise<void> {
  const oldest = cluster.node(0);
  const text = async (path: string) => await (await fetch(`${oldest.api}${path}`)).text();
  const traffic = async (): Promise<number> => {
    const { counters } = await oldest.status();
    return (
      (counters["transport_sent_bytes_total"] ?? 0) +
      (counters["transport_received_bytes_total"] ?? 0)
    );
  };
  await sleep(settleMs);
  const before = await traffic();
  await sleep(seconds * 1000);
  for (const [i, who] of whoIs.entries())
    figures.set(`private memory of ${who}, MB`, useOf(cluster.node(i).pid).privateBytes / 1e6);
  figures.set("idle traffic, bytes a minute", (((await traffic()) - before) * 60) / seconds);
  figures.set("metric series", (await text("/metrics")).match(/^\w/gm)?.length ?? 0);
  figures.set("/v1/status, bytes", (await text("/v1/status")).length);
  for (const [i, who] of whoIs.entries()) {
    const { db, counters } = await cluster.node(i).status();
    figures.set(`database of ${who}, kB`, (db.bytes - (counters["db_free_bytes"] ?? 0)) / 1000);
  }
}
