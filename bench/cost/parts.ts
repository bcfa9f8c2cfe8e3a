/** The measurements of `npm run bench cost`. Each yields rows of the table for one system. */
import { readFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { percentile } from "../../runtime/cli/common/format.ts";
import { freshIds, insert } from "../common/cluster-driver.ts";
import { quantile } from "../common/http-load.ts";
import { type Load, takeLoad } from "../common/load.ts";
import { threadsOf, usedSince, useOf } from "../common/process-use.ts";
import { largeRowBytes } from "../world/plan.ts";
import type { System } from "../world/systems.ts";
import { Fleet } from "./fleet.ts";

export const parts = ["writes", "idle", "large", "crowd", "requests"] as const;
export type Part = (typeof parts)[number];

export interface Plan {
  readonly parts: readonly Part[];
  readonly nodes: number;
  readonly crowd: number;
  readonly rates: readonly number[];
  readonly seconds: number;
  readonly warmUpSeconds: number;
  readonly largeMb: number;
  readonly dir: string;
}

/** A label may come several times. */
export type Rows = AsyncGenerator<readonly [label: string, value: number]>;

/** Writes a second, times the nodes that apply them: a load that two cores can take. */
const warmUpLoad = 300;
/** Lets the nodes learn of each other. */
const settleMs = 2000;
const connections = 32;
const queriedRows = 2000;

/** The parts `writes`, `idle` and `large`, which share their nodes. */
export async function* measureFleet(system: System, plan: Plan): Rows {
  await using fleet = new Fleet();
  await fleet.start(system, plan.dir, plan.nodes);
  const [coldMs = Number.NaN, ...laterMs] = fleet.startCpuMs;
  yield ["CPU of a start and a first query, ms", percentile(laterMs, 0.5)];
  yield ["the same at the first node, with no compile cache", coldMs];
  await warmUp(fleet, plan.warmUpSeconds);
  if (plan.parts.includes("writes")) {
    for (const rate of plan.rates) yield* measureWrites(fleet, rate, plan.seconds);
    const bytes = fleet.pids.map((pid) => useOf(pid).privateBytes);
    yield ["private memory after load, MB", percentile(bytes, 0.5) / 2 ** 20];
  }
  if (plan.parts.includes("idle")) yield* measureIdle(fleet, plan.seconds);
  if (plan.parts.includes("large")) {
    const write = () =>
      fleet.writeMany(Math.ceil((plan.largeMb * 1e6) / largeRowBytes), largeRowBytes);
    const { cpuMs } = await usedBy(fleet.pids.slice(1), write);
    yield [`CPU to receive one write of ${plan.largeMb} MB, ms`, cpuMs];
  }
}

export async function* measureCrowd(system: System, plan: Plan): Rows {
  await using fleet = new Fleet();
  await fleet.start(system, plan.dir, plan.crowd, availableParallelism());
  await warmUp(fleet, plan.warmUpSeconds * 0.75);
  yield* measureWrites(fleet, Math.min(...plan.rates), plan.seconds);
}

export async function* measureRequests(system: System, plan: Plan): Rows {
  await using fleet = new Fleet();
  await fleet.start(system, plan.dir, 1);
  await fleet.writeMany(queriedRows, 100);
  const query = (sql: string) => (): Load => ({
    path: "/v1/queries",
    body: `["${sql}", [ID]]`,
    firstId: 1,
    ids: queriedRows / 2,
  });
  const loads: Record<string, () => Load> = {
    "queries by key": query("SELECT id, v FROM bench WHERE id = ?"),
    "queries of 100 rows": query("SELECT id, v FROM bench WHERE id >= ? LIMIT 100"),
    "queries that scan": query("SELECT max(v) FROM bench WHERE id >= ?"),
    "one-row transactions": () => ({
      path: "/v1/transactions",
      body: insert("ID"),
      firstId: freshIds(),
      ids: 1e6,
    }),
  };
  for (const [what, load] of Object.entries(loads)) {
    const take = (seconds: number) =>
      takeLoad(fleet.first.api, load(), connections, Math.ceil(seconds));
    await take(plan.warmUpSeconds / 5);
    for (let round = 0; round < plan.seconds / 2; round++) {
      const { result, cpuMs } = await usedBy(fleet.pids, () => take(1));
      yield [`one node, ${what}: a second`, result.perSecond];
      yield [`one node, ${what}: CPU of each, µs`, (1000 * cpuMs) / result.requests];
    }
  }
}

async function warmUp(fleet: Fleet, seconds: number): Promise<void> {
  await sleep(settleMs);
  await fleet.write(warmUpLoad / fleet.nodes.length, seconds);
}

async function* measureWrites(fleet: Fleet, rate: number, seconds: number): Rows {
  const { result, cpuMs, wakeUps, packets } = await usedBy(fleet.pids, () =>
    fleet.write(rate, seconds),
  );
  const what = `${fleet.nodes.length} nodes, ${rate} writes a second`;
  yield [`${what}: CPU for a write, ms`, cpuMs / result.writes];
  yield [`${what}: wake-ups for a write`, wakeUps / result.writes];
  yield [`${what}: packets for a write`, packets / result.writes];
  yield [`${what}: in every file, median, ms`, quantile(result.delays, 0.5)];
  yield [`${what}: in every file, p99, ms`, quantile(result.delays, 0.99)];
}

/** Reports the calmest of three periods, because nodes tidy up after a load. */
async function* measureIdle(fleet: Fleet, seconds: number): Rows {
  const periodSeconds = seconds / 2;
  const period = () => usedBy(fleet.pids, () => sleep(1000 * periodSeconds));
  const periods = [await period(), await period(), await period()];
  const calmest = periods.reduce((a, b) => (b.cpuMs < a.cpuMs ? b : a));
  yield ["an idle second: CPU, ms", calmest.cpuMs / periodSeconds];
  yield ["an idle second: wake-ups", calmest.wakeUps / periodSeconds];
  yield ["an idle second: packets", calmest.packets / periodSeconds];
}

/** What each of these nodes uses during `work`, on average. */
async function usedBy<T>(pids: readonly number[], work: () => Promise<T>) {
  const threadsBefore = threadsOf(pids);
  const packetsBefore = loopbackPackets();
  const result = await work();
  const packets = loopbackPackets() - packetsBefore;
  const { cpuMs, wakeUps } = usedSince(threadsBefore, threadsOf(pids));
  const nodes = pids.length;
  return { result, cpuMs: cpuMs / nodes, wakeUps: wakeUps / nodes, packets: packets / nodes };
}

/** Includes the packets of clients, and of any other program in this network namespace. */
function loopbackPackets(): number {
  return Number(/\blo:\s*\d+\s+(\d+)/.exec(readFileSync("/proc/net/dev", "latin1"))?.[1]);
}
