/** The measurements of `npm run bench crowd`: one program in one role, from its join to its return after an absence. */
import { mkdtempSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../runtime/lab/cluster/until.ts";
import { quantile } from "../common/http-load.ts";
import { threadsOf, usedSince, useOf } from "../common/process-use.ts";
import { Crowd } from "./crowd.ts";
import { type History, instancesPerHost } from "./history.ts";
import type { Hosts, Role } from "./hosts.ts";
import { Load, patienceMs } from "./load.ts";
import { MeasuredNode } from "./measured-node.ts";
import { NodeFile } from "./node-file.ts";

export const parts = ["idle", "rates", "highest", "away"] as const;
export type Part = (typeof parts)[number];

export interface Plan {
  readonly parts: readonly Part[];
  readonly rates: readonly number[];
  readonly seconds: number;
  readonly awayMinutes: number;
  readonly settings: readonly string[];
}

/** What all runs share. */
export interface Stage {
  readonly hosts: Hosts;
  readonly history: History;
  readonly dir: string;
  /** The node's core. */
  readonly core: number;
}

type Row = readonly [label: string, value: number];

/** The warm-up lets V8 compile the node's code. */
const warmUpPerSecond = 700;
/** The fleet's rate while the node is away and catches up. */
const awayPerSecond = 100;
/** No more is signed for the highest rate. A faster node is measured for a shorter time. */
const highestPerSecond = 5000;
const calm = { cores: 0.05, lookMs: 750, maxLooks: 12 };

/** How many writes must be signed beforehand. */
export function writesFor({ parts: chosen, rates, seconds, awayMinutes }: Plan): number {
  const writes: Record<Part, number> = {
    idle: 0,
    rates: rates.reduce((sum, rate) => sum + Math.ceil(rate * seconds), 0),
    highest: Math.ceil(highestPerSecond * seconds),
    away: Math.ceil(awayPerSecond * (60 * awayMinutes + (2 * patienceMs) / 1000)),
  };
  return chosen.reduce((sum, part) => sum + writes[part], Math.ceil(warmUpPerSecond * seconds));
}

export async function* measure(
  program: string,
  role: Role,
  { hosts, history, dir, core }: Stage,
  plan: Plan,
): AsyncGenerator<Row> {
  await using crowd = new Crowd(hosts, history, role);
  await crowd.start();
  await using node = new MeasuredNode({
    program,
    plan: hosts.node[role],
    dir: mkdtempSync(join(dir, "run-")),
    seed: crowd.first,
    core,
    settings: plan.settings,
  });
  await node.start();
  await until("the node to join", () => node.isReady(), { timeoutMs: patienceMs, everyMs: 250 });
  using file = new NodeFile(node.dbPath);
  const hasCatalog = (): boolean => file.checks >= hosts.peers.length * instancesPerHost;
  await until("the catalog to arrive", hasCatalog, { timeoutMs: patienceMs, everyMs: 250 });
  yield ["a new host: CPU until it is ready, s", useOf(node.pid).cpuSeconds];
  await crowd.connect();
  const load = new Load(crowd, history, file);
  await load.writeSteadily(warmUpPerSecond, plan.seconds);
  if (plan.parts.includes("rates")) {
    for (const rate of plan.rates) yield* measureRate(node, load, rate, plan.seconds);
    yield ["private memory after these writes, MB", useOf(node.pid).privateBytes / 2 ** 20];
  }
  if (plan.parts.includes("idle")) yield* measureIdle(node, plan.seconds);
  if (plan.parts.includes("highest")) yield* measureHighest(node, load, plan.seconds);
  if (plan.parts.includes("away")) yield* measureReturn(node, crowd, load, plan.awayMinutes);
}

async function* measureRate(node: MeasuredNode, load: Load, rate: number, seconds: number) {
  const used = await usedBy(node, () => load.writeSteadily(rate, seconds));
  const what = `${rate.toLocaleString("en")} writes a second`;
  yield* [
    [`${what}: cores`, used.cores],
    [`${what}: in the file, median, ms`, quantile(used.result, 0.5)],
    [`${what}: in the file, p99, ms`, quantile(used.result, 0.99)],
    [`${what}: received, kB/s`, used.receivedKbPerSecond],
    [`${what}: sent, kB/s`, used.sentKbPerSecond],
  ] satisfies Row[];
}

async function* measureIdle(node: MeasuredNode, seconds: number) {
  const used = await usedBy(node, () => sleep(1000 * seconds));
  yield* [
    ["idle: cores", used.cores],
    ["idle: received and sent, kB/s", used.receivedKbPerSecond + used.sentKbPerSecond],
  ] satisfies Row[];
}

async function* measureHighest(node: MeasuredNode, load: Load, seconds: number) {
  const maxWrites = Math.ceil(highestPerSecond * seconds);
  const used = await usedBy(node, () => load.writeAtMost(seconds, maxWrites));
  yield* [
    ["highest rate: writes a second", used.result],
    ["highest rate: cores", used.cores],
    ["highest rate: cores of the peers", used.peerCores],
  ] satisfies Row[];
}

/** The writes of the absence are made at once. The fleet goes on writing while the node starts and catches up. */
async function* measureReturn(node: MeasuredNode, crowd: Crowd, load: Load, minutes: number) {
  await node.stop("SIGTERM");
  crowd.writeUnheard(Math.ceil(awayPerSecond * 60 * minutes));
  const [missed, beganMs] = [crowd.written, performance.now()];
  let isOver = false;
  const catchUp = async (): Promise<void> => {
    try {
      await node.start();
      const options = { timeoutMs: patienceMs, everyMs: 5 };
      await until("the node to catch up", () => load.hasArrived(missed), options);
    } finally {
      isOver = true;
    }
  };
  await Promise.all([catchUp(), load.write(awayPerSecond, () => isOver)]);
  const what = `after ${minutes} minutes away`;
  yield* [
    [`${what}: from the start until caught up, s`, (performance.now() - beganMs) / 1000],
    [`${what}: CPU until then, s`, useOf(node.pid).cpuSeconds],
    [`${what}: private memory then, MB`, useOf(node.pid).privateBytes / 2 ** 20],
  ] satisfies Row[];
}

/** Waits until the node has tidied up after the last load, or has had ample time to. */
async function calmDown(node: MeasuredNode): Promise<void> {
  for (let looks = 0; looks < calm.maxLooks; looks++) {
    const before = threadsOf([node.pid]);
    await sleep(calm.lookMs);
    if (usedSince(before, threadsOf([node.pid])).cpuMs < calm.cores * calm.lookMs) return;
  }
}

async function usedBy<T>(node: MeasuredNode, work: () => Promise<T>) {
  await calmDown(node);
  const trafficBefore = await node.traffic();
  const threadsBefore = threadsOf([node.pid]);
  const [peersBefore, beganMs] = [process.cpuUsage(), performance.now()];
  const result = await work();
  const tookMs = performance.now() - beganMs;
  const { user, system } = process.cpuUsage(peersBefore);
  const { cpuMs } = usedSince(threadsBefore, threadsOf([node.pid]));
  const { sent, received } = await node.traffic();
  return {
    result,
    cores: cpuMs / tookMs,
    peerCores: (user + system) / 1000 / tookMs,
    sentKbPerSecond: (sent - trafficBefore.sent) / tookMs,
    receivedKbPerSecond: (received - trafficBefore.received) / tookMs,
  };
}
