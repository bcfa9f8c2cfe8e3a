/** Runs the cells (combinations of parameters) of an experiment, or of one shard, on threads, and shows progress. */
import { availableParallelism } from "node:os";
import type { Experiment, Flat } from "../../../experiments/framework/experiment.ts";
import type { Done, Plan } from "../../../experiments/framework/results.ts";
import { type CellAnswer, type CellTask, runCell } from "./experiment-cell.ts";
import { formatCount, formatDuration } from "../common/format.ts";
import type { Terminal } from "../common/terminal.ts";
import { runOnThreads } from "../common/thread-pool.ts";

export interface CellsOptions {
  readonly experiment: Experiment;
  readonly plan: Plan;
  readonly shard: readonly [shard: number, of: number] | null;
  readonly jobs: number | null;
}

export async function runCells(options: CellsOptions, terminal: Terminal): Promise<Done[]> {
  const { experiment, plan } = options;
  const [first, step] = options.shard ?? [1, 1];
  const all = experiment
    .cells(plan.size, plan.seed)
    .map((cell, index) => ({ cell, index }))
    .filter(({ index }) => (index - first + 1) % step === 0 && index >= first - 1);
  const progress = new CellProgress(
    experiment,
    all.map(({ cell }) => cell),
    terminal,
  );
  const waiting = all.filter(
    ({ cell }) => options.jobs === null && experiment.mostlyWaits?.(cell) === true,
  );
  const cells = all.filter((each) => !waiting.includes(each));
  const done: Done[] = [];
  const task = (i: number): CellTask => ({
    experiment: experiment.name,
    cell: (cells[i] as { cell: Flat }).cell,
  });
  const onAnswer = (i: number, { row, cpuSeconds }: CellAnswer): void => {
    const { index, cell } = cells[i] as { cell: Flat; index: number };
    done.push({ index, cpuSeconds, row });
    progress.done(cell);
  };
  // Experiments that measure the machine run one cell at a time by default.
  const jobs = options.jobs ?? (experiment.measured.length > 0 ? 1 : availableParallelism());
  const threads = Math.min(jobs, cells.length);
  if (threads <= 1) {
    for (let i = 0; i < cells.length; i++) onAnswer(i, await runCell(task(i)));
  } else {
    const worker = new URL("./experiment-worker.ts", import.meta.url);
    const taskCount = cells.length;
    await runOnThreads({
      worker,
      shared: null,
      taskCount,
      task,
      threads,
      nodes: Infinity,
      onAnswer,
    });
  }
  done.push(...(await runSideBySide(experiment, waiting, progress)));
  terminal.clearProgress();
  return done;
}

/** Runs cells that mostly wait concurrently on this thread. Each is charged an equal share of its CPU time. */
async function runSideBySide(
  experiment: Experiment,
  cells: readonly { readonly cell: Flat; readonly index: number }[],
  progress: CellProgress,
): Promise<Done[]> {
  const before = process.threadCpuUsage();
  const runs = cells.map(async ({ cell, index }) => {
    const { row } = await runCell({ experiment: experiment.name, cell });
    progress.done(cell);
    return { index, row };
  });
  // If one fails, the others still get to remove their processes and files.
  await Promise.allSettled(runs);
  const { user, system } = process.threadCpuUsage(before);
  const cpuSeconds = (user + system) / 1e6 / cells.length;
  return (await Promise.all(runs)).map((each) => ({ ...each, cpuSeconds }));
}

const lineEveryMs = 100;
const logEveryMs = 15_000;

class CellProgress {
  readonly #experiment: Experiment;
  readonly #terminal: Terminal;
  readonly #count: number;
  readonly #weight: number;
  readonly #startedMs = performance.now();
  #shownMs = performance.now();
  #doneCount = 0;
  #doneWeight = 0;

  constructor(experiment: Experiment, cells: readonly Flat[], terminal: Terminal) {
    this.#experiment = experiment;
    this.#terminal = terminal;
    this.#count = cells.length;
    this.#weight = cells.reduce((sum, cell) => sum + this.#weightOf(cell), 0);
  }

  done(cell: Flat): void {
    this.#doneCount++;
    this.#doneWeight += this.#weightOf(cell);
    const nowMs = performance.now();
    if (nowMs - this.#shownMs < (this.#terminal.live ? lineEveryMs : logEveryMs)) return;
    this.#shownMs = nowMs;
    const share = this.#doneWeight / this.#weight;
    const leftMs = ((nowMs - this.#startedMs) / share) * (1 - share);
    const line = [
      `${this.#experiment.name}: ${formatCount(this.#doneCount)} of ${formatCount(this.#count)} cells`,
      `about ${formatDuration(leftMs)} left`,
    ].join(", ");
    if (this.#terminal.live) this.#terminal.progress(line);
    else this.#terminal.talk(line);
  }

  #weightOf(cell: Flat): number {
    return this.#experiment.weight?.(cell) ?? 1;
  }
}
