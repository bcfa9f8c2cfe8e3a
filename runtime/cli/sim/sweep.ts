/** Runs a sweep for `patina sim`: many seeds of one scenario, on all cores. Shard I of N makes every Nth run, starting with run I. */
import { once } from "node:events";
import { availableParallelism } from "node:os";
import type { Worker } from "node:worker_threads";
import { ScenarioError } from "../../../sim/scenario/json-reader.ts";
import { Search } from "../../../sim/search/search.ts";
import type { Strategy } from "../../../sim/search/strategy.ts";
import { CliError, exitCodes } from "../common/exit-codes.ts";
import type { Terminal } from "../common/terminal.ts";
import { runOnThreads } from "../common/thread-pool.ts";
import { inputsOf } from "./inputs.ts";
import { moduleOf } from "./module-file.ts";
import { runOfSweep, type RunPlan, type TaskResult } from "./run-task.ts";
import { resolveScenario } from "./scenario-source.ts";
import type { CorpusFolder } from "./search/corpus-folder.ts";
import { strategyOf } from "./search/strategy-file.ts";
import { SweepProgress } from "./sweep-progress.ts";
import { type ShardPart, type SweepReport, SweepTally } from "./sweep-report.ts";
import type { SweepTask } from "./sweep-worker.ts";

export interface SweepOptions {
  readonly name: string;
  /** One for each combination of `--vary` values. Each gets the same `runs` seeds; runs are numbered across all plans. */
  readonly plans: readonly RunPlan[];
  readonly seed: string;
  /** May be Infinity if there is one plan. */
  readonly runs: number;
  readonly shard: readonly [shard: number, of: number] | null;
  readonly jobs: number | null;
  /** No run begins after this time. */
  readonly forMs?: number;
  readonly untilFailure?: boolean;
  readonly folder?: CorpusFolder;
  /** Ends the sweep at once, with a report of the runs so far. */
  readonly signal?: AbortSignal;
  /** Called in no particular order. */
  readonly onResult?: (result: TaskResult) => void;
  /** Given the report of the runs so far, if there are any, before an error ends the sweep. */
  readonly onError?: (report: SweepReport) => void;
}

/** The most failed runs of each kind that a sweep without a limit on its runs keeps. The others are only counted. */
const maxKeptFailures = 100;
/** Progress is saved to `--corpus` this often, or less often if saving would take more than `savingShare` of the time. */
const saveEveryMs = 2000;
const savingShare = 0.02;

export async function sweep(options: SweepOptions, terminal: Terminal): Promise<SweepReport> {
  const one = new Sweep(options, await strategyOf(options.plans[0]?.strategy), terminal);
  const isShard = options.shard !== null;
  try {
    await one.run().finally(() => {
      terminal.clearProgress();
      one.finish();
    });
  } catch (error) {
    const report = one.report(isShard);
    if (report.runs > 0) options.onError?.({ ...report, ok: false, interrupted: true });
    throw error instanceof ScenarioError
      ? new CliError(exitCodes.configuration, error.message)
      : error;
  }
  return one.report(isShard);
}

class Sweep {
  readonly #options: SweepOptions;
  readonly #plan: RunPlan;
  readonly #shard: Omit<ShardPart, "samples">;
  readonly #resumed: SweepReport | undefined;
  /** How many runs this command makes at most. */
  readonly #count: number;
  readonly #tally: SweepTally;
  readonly #search: Search | null;
  readonly #progress: SweepProgress;
  /**
   * Results that wait for earlier runs. Counting them in order keeps the first failure and the saved state independent of threads.
   */
  readonly #early = new Map<number, TaskResult>();
  #taken = 0;
  readonly #found = new AbortController();
  #saveAtMs = 0;

  constructor(options: SweepOptions, strategy: Strategy, terminal: Terminal) {
    const { name, plans, seed, shard, folder, forMs = Infinity } = options;
    const [index, of] = shard ?? [1, 1];
    const runs = options.runs * plans.length;
    const ownRuns = Math.max(0, Math.ceil((runs - index + 1) / of));
    this.#options = options;
    this.#plan = plans[0] as RunPlan;
    this.#shard = { index, of, runs, ...(shard && { inputs: inputsOf(plans, seed) }) };
    this.#resumed = folder?.resumed(seed);
    this.#tally = new SweepTally(runs === Infinity ? maxKeptFailures : Infinity);
    if (this.#resumed !== undefined) this.#tally.addShard(this.#resumed);
    this.#count = Math.max(0, ownRuns - this.#tally.runs);
    this.#search = this.#plan.learns === true ? new Search(strategy, this.#resumed?.search) : null;
    for (const { situations } of folder?.searches ?? [])
      for (const situation of situations) this.#search?.corpus.merge(situation);
    this.#progress = new SweepProgress(name, { runs: ownRuns, forMs }, terminal);
  }

  async run(): Promise<void> {
    const { plans, seed, jobs, signal } = this.#options;
    const hasProtocol = (await moduleOf(this.#plan))?.protocol !== undefined;
    // A search that was killed has not saved which lines it reached.
    const knowsLines = this.#resumed === undefined || this.#resumed.unreachedLines !== undefined;
    const isCovered = hasProtocol && this.#plan.measure !== true && knowsLines;
    // Even with one job, several runs use a worker thread: it is too late to tune the main thread's heap.
    if (this.#count === 1 && !isCovered) {
      const only = this.#task(0) as SweepTask;
      return this.#answered(0, await runOfSweep(plans[only.cell] as RunPlan, only.seed, only.run));
    }
    const sizes = plans.map(
      ({ nodes, source }) => nodes?.[1] ?? resolveScenario(source, null, seed).nodes.length,
    );
    await runOnThreads<SweepTask, TaskResult>({
      worker: new URL("./sweep-worker.ts", import.meta.url),
      shared: { plans, isCovered },
      taskCount: this.#count,
      task: (index) => this.#task(index),
      threads: jobs ?? availableParallelism(),
      nodes: sizes.reduce((a, b) => Math.max(a, b)),
      onAnswer: (index, result) => this.#answered(index, result),
      signal: AbortSignal.any([this.#found.signal, ...(signal ? [signal] : [])]),
      finish: async (thread: Worker) => {
        thread.postMessage("unreached");
        const [unreachedLines] = await once(thread, "message");
        this.#tally.addTotals({ unreachedLines });
      },
    });
  }

  finish(): void {
    this.#search?.finish();
    this.#save();
  }

  report(isShard: boolean): SweepReport {
    const { name, plans, seed, signal } = this.#options;
    const { nodes: range, store } = this.#plan;
    const isUniform = range !== null && plans.every((other) => other.nodes?.[0] === range[0]);
    const nodes = isUniform ? [...new Set(range)].join("-") : "default";
    const wallMs = this.#progress.elapsedMs + (this.#resumed?.wallMs ?? 0);
    const head = { scenario: name, seed, store, nodes };
    return {
      ...this.#tally.report(head, wallMs, isShard ? this.#shard : null),
      ...(this.#search && { search: this.#search.report() }),
      ...(signal?.aborted === true && { ok: false, interrupted: true }),
    };
  }

  /** The task with its default seed. A search may replace that seed with one that branches from an earlier run. */
  #freshTask(index: number): SweepTask {
    const { runs, seed } = this.#options;
    const run = this.#shard.index + (index + (this.#resumed?.runs ?? 0)) * this.#shard.of;
    return { run, cell: Math.floor((run - 1) / runs), seed: `${seed}/${((run - 1) % runs) + 1}` };
  }

  #task(index: number): SweepTask | undefined {
    if (index > 0 && this.#progress.elapsedMs >= (this.#options.forMs ?? Infinity))
      return undefined;
    const task = this.#freshTask(index);
    const seed = this.#search === null ? task.seed : this.#search.next(task.seed);
    return seed === undefined ? undefined : { ...task, seed };
  }

  #answered(index: number, result: TaskResult): void {
    this.#options.onResult?.(result);
    if (!result.ok) this.#progress.failed(result);
    this.#early.set(index, result);
    while (this.#early.has(this.#taken) && !this.#found.signal.aborted) this.#take(this.#taken++);
    if (this.#progress.elapsedMs >= this.#saveAtMs) this.#save();
  }

  #take(index: number): void {
    const { reached = [], ...result } = this.#early.get(index) as TaskResult;
    this.#early.delete(index);
    this.#tally.add(result);
    this.#search?.ended(result.seed, reached, result.seed !== this.#freshTask(index).seed);
    this.#progress.show(this.#tally, this.#search);
    if (result.ok) return;
    if (this.#options.untilFailure === true) this.#found.abort();
    // A resumed search may choose other seeds, and so would not meet this failure again.
    if (this.#tally.failed <= maxKeptFailures) this.#saveAtMs = 0;
  }

  #save(): void {
    const beganMs = this.#progress.elapsedMs;
    const situations = this.#search?.corpus.situations ?? [];
    this.#options.folder?.save({ report: this.report(true), situations });
    const tookMs = this.#progress.elapsedMs - beganMs;
    this.#saveAtMs = beganMs + Math.max(saveEveryMs, tookMs / savingShare);
  }
}
