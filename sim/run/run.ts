/**
 * One simulated run, and its loop over events. A run can be driven to its end at once (`runScenario`) or step by step,
 * to show progress on a terminal or a page (`createRun`).
 */
import { assert } from "../../core/base/assert.ts";
import {
  type CustomPolicies,
  installPolicies,
  PolicyError,
} from "../../core/crdt/custom-policy.ts";
import { discardPushes } from "../../core/gossip/push-memo.ts";
import type { Identity } from "../../core/swim/identity.ts";
import { traceFormat } from "../../core/trace/trace-event.ts";
import type { Faults } from "../faults/faults.ts";
import type { CheckName } from "../host/check.ts";
import { discardEffects } from "../host/handler.ts";
import type { RunResult } from "../measure/result.ts";
import { traceResultOf } from "../measure/verdict.ts";
import type { Call, SimModule } from "../module/api.ts";
import { traced } from "../module/policies.ts";
import type { ProgramExit, ProgramLine } from "../module/programs.ts";
import { readModule, withModule } from "../module/read-module.ts";
import { ambient } from "../protocol/ambient.ts";
import type { MakeOwnNode } from "../protocol/node.ts";
import { ScenarioError } from "../scenario/json-reader.ts";
import { readSeed } from "../scenario/parse.ts";
import { isForSql } from "../scenario/parse-schemas.ts";
import type { Fault, Scenario } from "../scenario/scenario.ts";
import type { Strategy } from "../search/strategy.ts";
import { discardPrepared } from "../store/prepared.ts";
import type { StoreFactory } from "../store/store-factory.ts";
import type { RanTask, SimWorld } from "../world/world.ts";
import { isCalm, sameDataSinceUs } from "./calm.ts";
import { Dispatcher } from "./dispatcher.ts";
import { type Dump, dumpNodes } from "./dump.ts";
import { firstSqlEntry } from "./needs-sql.ts";
import { type Phase, Phases } from "./phases.ts";
import { checkOptions, runOptionKeys } from "./run-options.ts";
import { assemble, type RunParts } from "./run-parts.ts";
import { resultOf, stateHashOf } from "./run-result.ts";

/** The options of a simulated run. Only `seed` is required. */
export interface RunOptions {
  /** The random seed. A number is equivalent to the string of its digits. */
  readonly seed: string | number;
  /** A module with custom clients, properties, faults and more. */
  readonly use?: SimModule;
  /** Chooses the faults of a `swarm` nemesis; `strategies.aimed` by default. */
  readonly strategy?: Strategy;
  /**
   * With a module, the run does its work in short steps through this wrapper, so that a host can abort a function that
   * never returns. `running` names the module's function that is being called, if any. The work returns
   * between two events once `isDue` is true, so that a time limit concerns one event. `isBrief` says that no event
   * of this work starts a cluster.
   */
  readonly guard?: <T>(
    work: (isDue?: () => boolean) => T,
    running: () => string | null,
    isBrief?: boolean,
  ) => T;
  readonly storeFactory?: StoreFactory;
  /** Called with each line of the trace, newline included. */
  readonly trace?: (line: string) => void;
  readonly progress?: (progress: Progress) => void;
  /** A real clock in milliseconds, used only for `wallMs`. */
  readonly wallClock?: () => number;
  /** Which of the built-in checks run; all by default. */
  readonly checks?: readonly CheckName[];
  /** Measures traffic and latency over the first `durationMs`, if the scenario has no `window`. The trace stays the same. */
  readonly measure?: boolean;
  /** Whether to measure failure detection, for the result's `detection`. Default: only if the module has a `detector`. */
  readonly measureDetection?: boolean;
  /** Records the transactions that ran, for shrinking. */
  readonly record?: boolean;
  /** The command that runs this scenario, without the seed. Used in the `repro` line of a violation. */
  readonly command?: string;
}

export interface Progress {
  readonly atMs: number;
  readonly durationMs: number;
  readonly phase: Phase;
  readonly messages: number;
  /** How many transactions created a version. */
  readonly acked: number;
  /** The number of different data states among the live nodes. */
  readonly states: number;
  readonly faultsInForce: readonly Fault[];
}

const progressUs = 250_000;

/** Runs a scenario to its end. */
export function runScenario(scenario: Scenario, options: RunOptions): RunResult {
  const run = createRun(scenario, options);
  run.step(Infinity);
  return run.result();
}

/** Returns a run that has not begun. */
export function createRun(scenario: Scenario, options: RunOptions): Run {
  return new Run(scenario, options);
}

/** A simulated run, which `step` advances in virtual time. */
export class Run {
  readonly scenario: Scenario;
  readonly world: SimWorld;
  readonly faults: Faults;
  readonly #parts: RunParts;
  readonly #phases: Phases;
  readonly #dispatcher: Dispatcher;
  readonly #policies: CustomPolicies;
  readonly #startedMs: number;
  #wallMs = 0;
  #converged = false;
  #nextProgressUs = 0;

  /** @throws ScenarioError if scenario, module and options do not fit together */
  constructor(given: Scenario, options: RunOptions, makeNode?: MakeOwnNode) {
    const module = options.use === undefined ? undefined : readModule(options.use);
    const scenario = withModule(given, module);
    checkOptions(options, runOptionKeys);
    if (scenario.fleet !== undefined && module?.protocol !== undefined)
      throw new ScenarioError("fleet", "needs Patina's own protocol; choose another scenario");
    const seed = readSeed(options.seed ?? scenario.seed ?? undefined);
    this.scenario = scenario;
    this.#startedMs = options.wallClock?.() ?? 0;
    this.#parts = assemble(scenario, seed, options, module, makeNode);
    this.world = this.#parts.world;
    this.faults = this.#parts.faults;
    this.#phases = new Phases(this.#parts, (calm) => this.#finish(calm));
    this.#dispatcher = new Dispatcher(this.#parts, this.#phases);
    const { policies = {} } = module ?? {};
    this.#policies = options.trace ? traced(policies, this.world) : policies;
    this.#guarded(() => this.#begin(module));
  }

  /** The calls of a module's clients so far. */
  get history(): readonly Call[] {
    return this.#parts.module?.history ?? [];
  }

  /** The lines that a module's programs have printed so far. */
  get output(): readonly ProgramLine[] {
    return this.#parts.module?.seen.output.shown ?? [];
  }

  /** How the processes of a module's programs have ended so far. */
  get exits(): readonly ProgramExit[] {
    return this.#parts.module?.seen.exits.shown ?? [];
  }

  get nowUs(): number {
    return this.world.kernel.nowUs;
  }

  get phase(): Phase {
    return this.#phases.phase;
  }

  get done(): boolean {
    return this.#phases.phase === "done";
  }

  /** Transactions as they ran; empty unless the run is recorded. */
  get ranTasks(): readonly RanTask[] {
    return this.world.ranTasks ?? [];
  }

  /** The calls of a module's workload as they ran; undefined without a workload. */
  get ranCalls(): Scenario["calls"] {
    return this.#parts.module?.workload?.made;
  }

  /** Runs on until `untilUs` of virtual time, or to the end; true when the run is over. */
  step(untilUs: number): boolean {
    if (this.#parts.module === null) return this.#step(untilUs) === true;
    const hasPrograms = this.#parts.options.use?.programs !== undefined;
    for (;;) {
      try {
        const done = this.#guarded((isDue) => this.#step(untilUs, isDue), hasPrograms);
        if (done !== null) return done;
      } catch (error) {
        if (!(error instanceof PolicyError)) throw error;
        this.world.report("module", null, error.message);
        this.world.broken = true;
        this.#finish(false);
        return true;
      }
    }
  }

  #guarded<T>(work: (isDue?: () => boolean) => T, isBrief = false): T {
    // Runs with different modules may take turns on one thread.
    installPolicies(this.#policies);
    const { module, whole, options } = this.#parts;
    const { guard } = options;
    if (module === null || guard === undefined) return work();
    try {
      return guard(work, () => whole?.aborted() ?? module.code.running, isBrief);
    } catch (error) {
      // The guard may abort a handler halfway; discard its effects, or the next run would carry
      // them out.
      discardEffects();
      ambient.sources = null;
      throw error;
    }
  }

  /** As `step`, but null if it stops because of `isDue`. */
  #step(untilUs: number, isDue?: () => boolean): boolean | null {
    const { kernel } = this.world;
    while (!this.done) {
      const turnUs = this.#nextPhaseCheckUs();
      const targetUs = turnUs < untilUs ? turnUs : untilUs;
      while (kernel.take(targetUs)) {
        this.#dispatcher.dispatch();
        if (this.world.broken) {
          this.#finish(false);
          return true;
        }
        if (isDue?.() === true) return null;
      }
      kernel.advance(targetUs);
      if (kernel.nowUs >= turnUs) this.#advancePhase();
      else return false;
    }
    return true;
  }

  progress(): Progress {
    return {
      atMs: this.world.kernel.nowUs / 1000,
      durationMs: this.scenario.durationMs,
      phase: this.#phases.phase,
      messages: this.world.traffic.totalMessages,
      acked: this.world.writes.acked,
      states: this.world.agreement.states,
      faultsInForce: this.faults.active.map(({ fault }) => fault),
    };
  }

  #begin(module: SimModule | undefined): void {
    const { scenario, world } = this;
    for (const spec of scenario.nodes) world.boot(world.addNode(spec));
    checkStore(world, this.#parts.options.storeFactory?.name);
    this.#parts.whole?.found(module?.setup);
    world.trace.header({
      trace: traceFormat,
      source: "sim",
      seed: this.#parts.seed,
      scenario: scenario.name,
      options: scenario,
      nodes: world.nodes.map(({ n, name, region, actor, clock }) => ({
        n,
        name,
        region,
        actor,
        ...(clock.rate !== 1 && { timerRate: clock.rate }),
      })),
      schema: [...scenario.schema, ...(this.#parts.whole?.tables ?? [])].filter(
        (sql) => !isForSql(sql),
      ),
      ...this.#parts.module?.header(),
    });
    // A warm start uses no bootstrap nodes: otherwise ten thousand nodes would each fetch a list of ten thousand members.
    const warm = scenario.start === "warm";
    const known: Identity[] = warm ? world.nodes.map((node) => node.identity) : [];
    this.#parts.module?.prepare();
    for (const node of world.nodes) {
      world.begin(node, warm ? [] : this.faults.seedsOf(node), known);
    }
    world.disturbedUs = 0;
    this.#parts.drivers.plan();
    this.#dispatcher.scheduleSample();
    this.#parts.module?.start();
    this.#parts.whole?.beginPrograms(this.#parts.module?.programStage);
  }

  /** When `#advancePhase` must run next, to report progress or change phase. */
  #nextPhaseCheckUs(): number {
    const { phase, dueUs } = this.#phases;
    const reports = phase === "faults" && this.#parts.options.progress !== undefined;
    return reports ? Math.min(dueUs, this.#nextProgressUs) : dueUs;
  }

  #advancePhase(): void {
    if (this.nowUs >= this.#nextProgressUs) {
      this.#nextProgressUs = this.nowUs + progressUs;
      this.#parts.options.progress?.(this.progress());
    }
    this.#phases.advance();
  }

  #finish(calm: boolean): void {
    const { world } = this;
    this.#phases.phase = "done";
    if (!world.broken) {
      for (const check of world.checks) {
        check.sample?.();
        check.atEnd?.();
      }
      for (const node of world.nodes) world.summaries.tell(node);
      for (const { fault, fromUs } of this.faults.active)
        if (fault.kind === "partition") this.#parts.partitions.ends(fault, fromUs);
    }
    const sinceUs = this.#parts.module?.settling?.sinceUs ?? sameDataSinceUs(world);
    this.#converged =
      !world.broken && sinceUs >= 0 && (calm || (this.#parts.whole === null && isCalm(this.world)));
    world.trace.end(
      {
        t: this.world.kernel.nowUs,
        k: "end",
        converged: this.#converged,
        hash: stateHashOf(this.#parts),
      },
      () => traceResultOf(this.result()),
    );
    this.abandon();
    this.#wallMs = (this.#parts.options.wallClock?.() ?? 0) - this.#startedMs;
    this.#parts.options.progress?.(this.progress());
  }

  /**
   * Clears the process-wide caches filled by this run, which later runs cannot use. Called when the run ends; a caller
   * that stops a run early must call it too.
   */
  abandon(): void {
    discardPushes();
    discardPrepared();
    this.#parts.whole?.halt();
  }

  result(): RunResult {
    assert(this.done, "a run has a result at its end");
    return resultOf(this.#parts, { converged: this.#converged, wallMs: this.#wallMs });
  }

  /** The current tables of every node that has existed in the run. */
  dump(): Dump {
    return dumpNodes(this.world.nodes);
  }
}

function checkStore({ scenario, nodes }: SimWorld, storeName: string | undefined): void {
  if (storeName === "sqlite" || nodes.some(({ store }) => store !== null && "commitSql" in store))
    return;
  const sql = firstSqlEntry(scenario);
  if (sql === null) return;
  throw new ScenarioError(sql, "needs SQLite, which the memory store and browsers do not have");
}
