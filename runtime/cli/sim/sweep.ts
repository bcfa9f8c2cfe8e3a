/** A sweep: many seeds of one scenario on all cores. */
import { once } from "node:events";
import type { Worker } from "node:worker_threads";
import { availableParallelism } from "node:os";
import { formatCount, formatDuration } from "../common/format.ts";
import { inputsOf } from "./inputs.ts";
import { moduleOf } from "./module-file.ts";
import { resolveScenario } from "./scenario-source.ts";
import type { RunPlan, TaskResult } from "./run-task.ts";
import { runOfSweep } from "./run-task.ts";
import type { SweepTask } from "./sweep-worker.ts";
import type { SweepReport } from "./sweep-report.ts";
import { SweepTally } from "./sweep-report.ts";
import type { Terminal } from "../common/terminal.ts";
import { runOnThreads } from "../common/thread-pool.ts";

export interface SweepOptions {
  readonly name: string;
  /**
   * One for each cell of a study. Each gets the same `runs` seeds; runs are numbered across all
   * cells.
   */
  readonly plans: readonly RunPlan[];
  readonly seed: string;
  readonly runs: number;
  readonly shard: readonly [shard: number, of: number] | null;
  readonly jobs: number | null;
  readonly onResult?: (result: TaskResult) => void;
}

/** The seed of the run with this number, from 1. */
function derivedSeed(seed: string, run: number): string {
  return `${seed}/${run}`;
}

export async function sweep(options: SweepOptions, terminal: Terminal): Promise<SweepReport> {
  const { plans, seed } = options;
  const [plan, runs] = [plans[0] as RunPlan, options.runs * plans.length];
  const [first, step] = options.shard ?? [1, 1];
  const count = Math.max(0, Math.ceil((runs - first + 1) / step));
  const task = (index: number): SweepTask => {
    const run = first + index * step;
    const cell = Math.floor((run - 1) / options.runs);
    return { run, cell, seed: derivedSeed(seed, run - cell * options.runs) };
  };
  const shard = options.shard && { index: first, of: step, runs, inputs: inputsOf(plans, seed) };
  const tally = new SweepTally();
  const startedMs = performance.now();
  const progress = new SweepProgress(options.name, count, startedMs, terminal);
  const onAnswer = (_index: number, result: TaskResult): void => {
    tally.add(result);
    options.onResult?.(result);
    progress.show(tally);
  };
  const threads = Math.min(options.jobs ?? availableParallelism(), count);
  const isCovered = (await moduleOf(plan))?.protocol !== undefined && plan.measure !== true;
  // Even with one job, several runs use a worker thread: it is too late to tune the main thread's heap.
  if (count <= 1 && !isCovered) {
    const only = task(0);
    if (count === 1)
      onAnswer(0, await runOfSweep(plans[only.cell] as RunPlan, only.seed, only.run));
  } else {
    const worker = new URL("./sweep-worker.ts", import.meta.url);
    const nodes = plans.reduce(
      (most, one) =>
        Math.max(most, one.nodes?.[1] ?? resolveScenario(one.source, null, seed).nodes.length),
      0,
    );
    const finish = async (thread: Worker): Promise<void> => {
      thread.postMessage("unreached");
      const [unreachedLines] = await once(thread, "message");
      tally.addTotals({ unreachedLines });
    };
    await runOnThreads({
      worker,
      finish,
      shared: { plans, isCovered },
      taskCount: count,
      task,
      threads,
      nodes,
      onAnswer,
    });
  }
  terminal.clearProgress();
  const nodes =
    plan.nodes === null || plans.some((other) => other.nodes?.[0] !== plan.nodes?.[0])
      ? "default"
      : plan.nodes.filter((n, i) => i === 0 || n !== plan.nodes?.[0]).join("-");
  const head = { scenario: options.name, seed, store: plan.store, nodes };
  return tally.report(head, performance.now() - startedMs, shard);
}

/** How often progress is shown: as an updating line on a terminal, otherwise as an occasional log line. */
const lineEveryMs = 100;
const logEveryMs = 30_000;

class SweepProgress {
  readonly #name: string;
  readonly #count: number;
  readonly #startedMs: number;
  readonly #terminal: Terminal;
  #shownMs: number;

  constructor(name: string, count: number, startedMs: number, terminal: Terminal) {
    this.#name = name;
    this.#count = count;
    this.#startedMs = startedMs;
    this.#terminal = terminal;
    this.#shownMs = startedMs;
  }

  show(tally: SweepTally): void {
    const nowMs = performance.now();
    if (nowMs - this.#shownMs < (this.#terminal.live ? lineEveryMs : logEveryMs)) return;
    this.#shownMs = nowMs;
    const elapsedMs = nowMs - this.#startedMs;
    const perSecond = (tally.runs / elapsedMs) * 1000;
    const leftMs = ((this.#count - tally.runs) / tally.runs) * elapsedMs;
    const line = [
      `${this.#name}: ${formatCount(tally.runs)} of ${formatCount(this.#count)} runs`,
      `${perSecond >= 10 ? perSecond.toFixed(0) : perSecond.toFixed(1)}/s`,
      `about ${formatDuration(leftMs)} left`,
      tally.failed === 0 ? "none failed" : `${formatCount(tally.failed)} failed`,
    ].join(", ");
    if (this.#terminal.live) this.#terminal.progress(line);
    else this.#terminal.talk(line);
  }
}
