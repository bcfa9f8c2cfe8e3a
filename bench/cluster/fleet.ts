/**
 * What a write costs a fleet: the CPU of the nodes that only receive it, at steady rates of one-row
 * transactions. Works on any cluster on this machine that has Corrosion's API.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { type Figure, freshIds, insert } from "../common/cluster-driver.ts";
import { LoadConnection, steadily } from "../common/http-load.ts";
import { cpuByPart } from "../common/process-use.ts";
import { measurePropagation } from "../common/propagation.ts";

export interface FleetNode {
  readonly pid: number;
  readonly api: string;
}

/** One node of either system cannot take much more than this on two cores. */
const mostPerWriter = 1000;
const connectionsPerWriter = 32;
/** Rarely run code is compiled late. A node of a fleet has run for days. */
const warmUp = { perSecond: 500, seconds: 30 };
const settleMs = 60_000;

export interface FleetPlan {
  readonly rates: readonly number[];
  readonly seconds: number;
  /** The fewest nodes that take the writes, in turn. */
  readonly writers: number;
}

/** @returns the figures of each rate, then those of the delay at each rate that one node can take */
export async function measureFleet(
  nodes: readonly FleetNode[],
  { rates, seconds, writers }: FleetPlan,
): Promise<Figure[]> {
  const writersAt = (perSecond: number): number =>
    Math.min(nodes.length - 1, Math.max(writers, Math.ceil(perSecond / mostPerWriter)));
  await measureRate(nodes, writers, warmUp.perSecond, warmUp.seconds);
  const figures: Figure[] = [];
  for (const perSecond of rates) {
    figures.push(...(await measureRate(nodes, writersAt(perSecond), perSecond, seconds)));
  }
  // Polling costs the receivers CPU, so the delay has runs of its own.
  const urls = nodes.map(({ api }) => api);
  for (const perSecond of rates.filter((rate) => rate <= mostPerWriter)) {
    const all = await measurePropagation({ urls, perSecond, seconds, warmUpVersions: 0 });
    figures.push(...all.filter(({ label }) => label.endsWith("median")));
  }
  return figures;
}

async function measureRate(
  nodes: readonly FleetNode[],
  writers: number,
  perSecond: number,
  seconds: number,
): Promise<Figure[]> {
  const receivers = nodes.slice(writers);
  const firstId = freshIds();
  const before = receivers.map(({ pid }) => cpuByPart(pid));
  const begunMs = performance.now();
  const versions = await write(nodes.slice(0, writers), firstId, perSecond, seconds);
  const tookSeconds = (performance.now() - begunMs) / 1000;
  const ends = await Promise.all(receivers.map((node) => cpuWhenDone(node, firstId, versions)));
  const used = { mainThread: 0, otherThreads: 0, children: 0 };
  ends.forEach((after, i) => {
    for (const part of ["mainThread", "otherThreads", "children"] as const) {
      used[part] += (after[part] - (before[i]?.[part] ?? 0)) / receivers.length;
    }
  });
  const all = used.mainThread + used.otherThreads + used.children;
  const what = `${perSecond}/s to ${writers === 1 ? "one node" : `${writers} nodes`}`;
  const each = (label: string, cpuSeconds: number): Figure => {
    return { label, value: (cpuSeconds * 1e6) / versions, unit: "µs" };
  };
  return [
    each(`${what}: CPU of a receiver for a version`, all),
    each("  main thread", used.mainThread),
    each("  network thread and helper threads", used.otherThreads),
    each("  writer process", used.children),
    { label: "  share of a core", value: (100 * all) / tookSeconds, unit: "%" },
    { label: "  rate reached", value: versions / tookSeconds, unit: "a second" },
  ];
}

/** Writes that are due while all connections are busy are left out. @returns how many were made */
async function write(
  writers: readonly FleetNode[],
  firstId: number,
  perSecond: number,
  seconds: number,
): Promise<number> {
  const pools = await Promise.all(
    writers.map(({ api }) =>
      Promise.all(Array.from({ length: connectionsPerWriter }, () => LoadConnection.open(api))),
    ),
  );
  let made = 0;
  await steadily(perSecond, seconds * 1000, async (n) => {
    const pool = pools[n % pools.length] as LoadConnection[];
    const connection = pool.shift();
    if (connection === undefined) return;
    const { status, body } = await connection.post("/v1/transactions", insert(firstId + made++));
    if (status !== 200) throw new Error(`a write: ${status} ${body}`);
    pool.push(connection);
  });
  for (const connection of pools.flat()) connection.close();
  return made;
}

/** Waits until the node has all rows. The query that finds them is not counted. */
async function cpuWhenDone({ api, pid }: FleetNode, firstId: number, rows: number) {
  const connection = await LoadConnection.open(api);
  const query = JSON.stringify(["SELECT count(*) FROM bench WHERE id >= ?", [firstId]]);
  try {
    for (const endMs = performance.now() + settleMs; performance.now() < endMs; ) {
      await sleep(100);
      const used = cpuByPart(pid);
      const { body } = await connection.post("/v1/queries", query);
      if (body.includes(`[${rows}]`)) return used;
    }
    throw new Error(`${api} did not receive ${rows} rows within ${settleMs / 1000} s`);
  } finally {
    connection.close();
  }
}
