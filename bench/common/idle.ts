/**
 * Measures the resources of one of many idle nodes, using the built program, which is smaller than
 * the sources. For comparison it measures the same number of sleeping Node.js processes and
 * threads, which is the lower bound.
 */
import { execFile, spawn } from "node:child_process";
import { mkdirSync, readdirSync, readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { childOptions, mainOptions } from "../../runtime/base/process/v8-options.ts";
import type { OwnCluster } from "./cluster-own.ts";
import { descendants, memoryOf, type ProcessUse, useOf } from "./process-use.ts";

export interface Idle {
  /** The fraction of one core per node. */
  readonly cpuPart: number;
  /** Thread wake-ups per node per second. */
  readonly wakes: number;
  readonly pssBytes: number;
  /** RSS of all its processes together, and of the main one alone. */
  readonly rssBytes: number;
  readonly mainRssBytes: number;
  readonly processes: number;
}

/** Memory used during startup is released after a few seconds. */
const settleMs = 20_000;
const bareSettleMs = 3000;

/** Laid out as the package is installed. @returns its entry point */
export async function buildProgram(folder: string): Promise<string> {
  const root = fileURLToPath(new URL("../..", import.meta.url));
  mkdirSync(folder, { recursive: true });
  for (const name of ["node_modules", "docs"]) symlinkSync(join(root, name), join(folder, name));
  const words = [join(root, "packaging/bundle.mjs"), join(folder, "dist")];
  await promisify(execFile)(process.execPath, words);
  return join(folder, "dist/runtime/cli/main.js");
}

/** The resources of an idle node, averaged over all nodes. */
export async function measureIdle(cluster: OwnCluster, seconds: number): Promise<Idle> {
  const pids = cluster.nodes.map(({ pid }) => pid);
  await sleep(settleMs);
  const before = pids.map(useOf);
  const wakesBefore = sum(pids.map(wakesOf));
  const begunMs = performance.now();
  await sleep(seconds * 1000);
  const after = pids.map(useOf);
  const wakes = sum(pids.map(wakesOf)) - wakesBefore;
  const elapsed = (performance.now() - begunMs) / 1000;
  const all = (uses: readonly ProcessUse[], of: keyof ProcessUse): number =>
    sum(uses.map((use) => use[of]));
  return {
    cpuPart: (all(after, "cpuSeconds") - all(before, "cpuSeconds")) / elapsed / pids.length,
    wakes: wakes / elapsed / pids.length,
    pssBytes: all(after, "pssBytes") / pids.length,
    rssBytes: all(after, "rssBytes") / pids.length,
    mainRssBytes: sum(pids.map((pid) => memoryOf(pid).rssBytes)) / pids.length,
    processes: all(after, "processes") / pids.length,
  };
}

const untilInputEnds = "process.stdin.on('end', () => process.exit()).resume();";

/**
 * A process with a thread and a child, like a node, but running no code. @returns the PSS of each,
 * in bytes
 */
export async function measureBareProcesses(count: number): Promise<number> {
  const childWords = JSON.stringify([...childOptions, "-e", untilInputEnds]);
  const script = `
    new (require("node:worker_threads").Worker)("setInterval(() => {}, 1e9)", { eval: true });
    require("node:child_process").spawn(process.execPath, ${childWords}, { stdio: ["pipe", "ignore", "ignore"] });
    ${untilInputEnds}`;
  const bare = Array.from({ length: count }, () =>
    spawn(process.execPath, [...mainOptions, "-e", script], {
      stdio: ["pipe", "ignore", "inherit"],
    }),
  );
  try {
    await sleep(bareSettleMs + 100 * count);
    return sum(bare.map(({ pid }) => useOf(pid as number).pssBytes)) / count;
  } finally {
    for (const one of bare) one.stdin.end();
  }
}

function sum(all: readonly number[]): number {
  return all.reduce((total, one) => total + one, 0);
}

function wakesOf(pid: number): number {
  const threads = [pid, ...descendants(pid)].flatMap((one) =>
    readdirSync(`/proc/${one}/task`).map((thread) => `/proc/${one}/task/${thread}/status`),
  );
  return sum(
    threads.map((file) => {
      const [, count] =
        /^voluntary_ctxt_switches:\s+(\d+)/m.exec(readFileSync(file, "latin1")) ?? [];
      return Number(count);
    }),
  );
}
