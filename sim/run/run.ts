/**
 * One simulated run, in two phases. First, workload and faults run under the safety checks. Then all faults are lifted,
 * and the cluster must converge and go quiet. A run can be driven to its end at once (`runScenario`) or step by step,
 * to show progress on a terminal or a page (`createRun`).
 */
import { assert } from "../../core/base/assert.ts";
import { splitSeed } from "../kernel/branches.ts";
import { createDivertibleRng, createRng } from "../kernel/rng.ts";
import { aimed } from "../search/aimed.ts";
import type { Strategy } from "../search/strategy.ts";
import { forgetPushes } from "../../core/gossip/push-memo.ts";
import type { Identity } from "../../core/swim/identity.ts";
import { traceFormat } from "../../core/trace/trace-event.ts";
import { isCalm, sameDataSinceUs } from "./calm.ts";
import { notCompared } from "./compared.ts";
import { CatalogRun } from "../catalog/catalog-run.ts";
import type { CheckName } from "../host/check.ts";
import {
  anyLevel,
  idleLevels,
  markTraffic,
  whyNotIdle,
  type TrafficMark,
} from "../check/quiescence.ts";
import { createSuite, type Suite } from "../check/suite.ts";
import { DetectionMeter } from "./detection-meter.ts";
import { Drivers } from "./drivers.ts";
import { type Dump, dumpNodes } from "./dump.ts";
import * as ev from "../kernel/event-kinds.ts";
import { Faults, leaveWithinUs } from "../faults/faults.ts";
import { runCareless } from "../fleet/careless-run.ts";
import type { Fleet } from "../fleet/fleet.ts";
import { runFleet } from "../fleet/fleet-run.ts";
import { forgetEffects } from "../host/handler.ts";
import type { Hostile } from "../world/hostile.ts";
import type { SimNode } from "../host/node.ts";
import { Kernel } from "../kernel/kernel.ts";
import type { Call, SimModule } from "../module/api.ts";
import { CallLog } from "../module/call-log.ts";
import { ModuleRun } from "../module/module-run.ts";
import type { ProgramExit, ProgramLine } from "../module/programs.ts";
import { readModule, withModule } from "../module/read-module.ts";
import { firstSqlEntry } from "./needs-sql.ts";
import type { Packet } from "../network/packet.ts";
import { ambient } from "../protocol/ambient.ts";
import type { MakeOwnNode } from "../protocol/node.ts";
import { Partitions } from "../faults/partitions.ts";
import type { Settling } from "../module/settling.ts";
import {
  reproCommand,
  reproLine,
  type RunResult,
  type ViolationReport,
} from "../measure/result.ts";
import { checkOptions, runOptionKeys } from "./run-options.ts";
import { ScenarioError } from "../scenario/json-reader.ts";
import { readSeed } from "../scenario/parse.ts";
import { isForSql } from "../scenario/parse-schemas.ts";
import type { Fault, Scenario } from "../scenario/scenario.ts";
import { sidesOf } from "./sides.ts";
import type { StoreFactory } from "../store/store-factory.ts";
import { memoryStores } from "../store/memory-disk.ts";
import { forgetPrepared } from "../store/prepared.ts";
import { SimTrace } from "../measure/trace.ts";
import { judged, reasonTexts, type Untested } from "../measure/untested.ts";
import { traceResultOf } from "../measure/verdict.ts";
import { WindowMeter } from "./window.ts";
import { type RanTask, SimWorld } from "../world/world.ts";
import {
  type CustomPolicies,
  installPolicies,
  PolicyError,
} from "../../core/crdt/custom-policy.ts";
import { traced } from "../module/policies.ts";
import { type WholeRun, wholeStoresOf } from "./whole-run.ts";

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
  /** Measures the first phase as a window, if the scenario has none. The trace stays the same. */
  readonly measure?: boolean;
  /** Whether the result has `detection`. By default it has if the module has a `detector`. */
  readonly measureDetection?: boolean;
  /** Records the transactions that ran, for shrinking. */
  readonly record?: boolean;
  /** The command that runs this scenario, without the seed. Used in the `repro` line of a violation. */
  readonly command?: string;
}

export type Phase = "faults" | "healing" | "quiet" | "done";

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

/** How often to check whether the cluster has settled. */
const pollUs = 50_000;
/** The length of a quiet window. The cluster must stay quiet for two in a row. */
const quietWindowUs = { lan: 5_000_000, wan: 15_000_000, fast: 5_000_000 } as const;
/** How many times the checks sample in the first phase, and the minimum interval between samples. */
const samplesPerRun = 12;
const minSampleUs = 1_000_000;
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
  readonly #options: RunOptions;
  readonly #seed: string;
  readonly #meter: WindowMeter | null;
  readonly #detection: DetectionMeter | null;
  readonly #module: ModuleRun | null;
  readonly #whole: WholeRun | null;
  readonly #fleet: Fleet | undefined;
  readonly #kernel = new Kernel();
  readonly #drivers: Drivers;
  readonly #suite: Suite;
  readonly #partitions: Partitions;
  readonly #startedMs: number;
  #wallMs = 0;
  readonly #policies: CustomPolicies;
  #phase: Phase = "faults";
  #deadlineUs = Infinity;
  #mark: TrafficMark | null = null;
  #quietWindows = 0;
  #notQuietReason = "";
  #converged = false;
  #awaitsLateFaults = false;
  #nextProgressUs = 0;
  #nextPollUs = 0;

  /** @throws ScenarioError if scenario, module and options do not fit together */
  constructor(given: Scenario, options: RunOptions, makeNode?: MakeOwnNode) {
    const module = options.use === undefined ? undefined : readModule(options.use);
    const scenario = withModule(given, module);
    checkOptions(options, runOptionKeys);
    if (scenario.fleet !== undefined && module?.protocol !== undefined)
      throw new ScenarioError("fleet", "needs Patina's own protocol; choose another scenario");
    this.#seed = readSeed(options.seed ?? scenario.seed ?? undefined);
    this.scenario = scenario;
    this.#options = options;
    this.#startedMs = options.wallClock?.() ?? 0;
    const { root, branches } = splitSeed(this.#seed);
    const { rng, divert } = createDivertibleRng(
      scenario.salt === undefined ? root : `${root}~${scenario.salt}`,
    );
    this.world = new SimWorld(
      scenario,
      this.#kernel,
      new SimTrace(options.trace ?? null),
      options.storeFactory ?? memoryStores(),
      rng,
      options.record ?? false,
    );
    const { policies = {} } = module ?? {};
    this.#policies = options.trace ? traced(policies, this.world) : policies;
    this.faults = new Faults(this.world, rng.fork("faults"), options.strategy ?? aimed);
    for (const { atMs, salt } of branches) {
      this.world.after(atMs * 1000, () => {
        divert(createRng(`${root}/${atMs}/${salt}`));
        this.faults.branch();
      });
    }
    this.#partitions = new Partitions(this.world);
    this.faults.watch = this.#partitions;
    this.#drivers = new Drivers(this.world, this.faults, rng);
    this.#whole =
      scenario.wholeNodes === true
        ? wholeStoresOf(options.storeFactory).host(
            this.world,
            this.faults,
            rng.fork("whole"),
            options.checks,
            module,
          )
        : null;
    // The usual checks look into replicas and stores.
    const checks = module?.protocol === undefined && this.#whole === null ? options.checks : [];
    this.#suite = createSuite(this.world, scenario, checks);
    const calls = this.#whole?.calls ?? new CallLog(this.world);
    this.#module =
      module === undefined
        ? null
        : new ModuleRun(module, this.world, this.faults, calls, rng.fork("module"), makeNode);
    const whole = options.measure === true ? { fromMs: 0, toMs: scenario.durationMs } : undefined;
    const span = scenario.window ?? whole;
    this.#meter = span === undefined ? null : new WindowMeter(this.world, span);
    this.world.meter = this.#meter;
    const measuresDetection = options.measureDetection ?? module?.detector !== undefined;
    this.#detection = measuresDetection ? new DetectionMeter(this.world) : null;
    const isChecked = checks?.includes("catalog") ?? true;
    const catalog =
      scenario.catalog === undefined
        ? null
        : new CatalogRun(this.world, scenario.catalog, rng.fork("catalog"), isChecked);
    const others = [this.#module, this.#meter, this.#detection, catalog, this.#whole].filter(
      (check) => check !== null,
    );
    const replaced =
      scenario.fleet &&
      (scenario.fleet.careless === true ? runCareless : runFleet)(
        this.world,
        this.faults,
        scenario.fleet.ratePerSec,
        rng.fork("fleet"),
      );
    this.#fleet = replaced?.fleet;
    if (this.#fleet !== undefined) this.#fleet.isChecked = checks?.includes("fleet") ?? true;
    this.world.checks = [...this.#suite.checks, ...others, ...(replaced?.checks ?? [])];
    this.#guarded(() => this.#begin(module));
  }

  /** The calls of a module's clients so far. */
  get history(): readonly Call[] {
    return this.#module?.history ?? [];
  }

  /** The lines that a module's programs have printed so far. */
  get output(): readonly ProgramLine[] {
    return this.#module?.seen.output.shown ?? [];
  }

  /** How the processes of a module's programs have ended so far. */
  get exits(): readonly ProgramExit[] {
    return this.#module?.seen.exits.shown ?? [];
  }

  get nowUs(): number {
    return this.#kernel.nowUs;
  }

  get phase(): Phase {
    return this.#phase;
  }

  get done(): boolean {
    return this.#phase === "done";
  }

  /** Transactions as they ran; empty unless the run is recorded. */
  get ranTasks(): readonly RanTask[] {
    return this.world.ranTasks ?? [];
  }

  /** The calls of a module's workload as they ran; undefined without a workload. */
  get ranCalls(): Scenario["calls"] {
    return this.#module?.workload?.made;
  }

  /** Runs on until `untilUs` of virtual time, or to the end; true when the run is over. */
  step(untilUs: number): boolean {
    if (this.#module === null) return this.#step(untilUs) === true;
    const hasPrograms = this.#options.use?.programs !== undefined;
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

  /** Null unless the module has its own protocol. */
  get #settling(): Settling | null {
    return this.#module?.settling ?? null;
  }

  #guarded<T>(work: (isDue?: () => boolean) => T, isBrief = false): T {
    // Runs with different modules may take turns on one thread.
    installPolicies(this.#policies);
    const [module, { guard }] = [this.#module, this.#options];
    if (module === null || guard === undefined) return work();
    try {
      return guard(work, () => this.#whole?.aborted() ?? module.code.running, isBrief);
    } catch (error) {
      // The guard may abort a handler halfway; discard its effects, or the next run would carry
      // them out.
      forgetEffects();
      ambient.sources = null;
      throw error;
    }
  }

  /** As `step`, but null if it stops because of `isDue`. */
  #step(untilUs: number, isDue?: () => boolean): boolean | null {
    const kernel = this.#kernel;
    while (this.#phase !== "done") {
      const turnUs = this.#nextPhaseCheckUs();
      const targetUs = turnUs < untilUs ? turnUs : untilUs;
      while (kernel.take(targetUs)) {
        this.#dispatch();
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
      atMs: this.#kernel.nowUs / 1000,
      durationMs: this.scenario.durationMs,
      phase: this.#phase,
      messages: this.world.traffic.totalMessages,
      acked: this.world.writes.acked,
      states: this.world.agreement.states,
      faultsInForce: this.faults.active.map(({ fault }) => fault),
    };
  }

  #begin(module: SimModule | undefined): void {
    const { scenario, world } = this;
    for (const spec of scenario.nodes) world.boot(world.addNode(spec));
    checkStore(world, this.#options.storeFactory?.name);
    this.#whole?.found(module?.setup);
    world.trace.header({
      trace: traceFormat,
      source: "sim",
      seed: this.#seed,
      scenario: scenario.name,
      options: scenario,
      nodes: world.nodes.map(({ n, name, region, actor, clock }) => ({
        n,
        name,
        region,
        actor,
        ...(clock.rate !== 1 && { timerRate: clock.rate }),
      })),
      schema: [...scenario.schema, ...(this.#whole?.tables ?? [])].filter((sql) => !isForSql(sql)),
      ...this.#module?.header(),
    });
    // A warm start uses no seeds: otherwise ten thousand nodes would each fetch a list of ten thousand members.
    const warm = scenario.start === "warm";
    const known: Identity[] = warm ? world.nodes.map((node) => node.identity) : [];
    this.#module?.prepare();
    for (const node of world.nodes) {
      world.begin(node, warm ? [] : this.faults.seedsOf(node), known);
    }
    world.disturbedUs = 0;
    this.#drivers.plan();
    this.#scheduleSample();
    this.#module?.start();
    this.#whole?.beginPrograms(this.#module?.programStage);
  }

  #scheduleSample(): void {
    const gapUs = Math.max(minSampleUs, (this.scenario.durationMs * 1000) / samplesPerRun);
    this.#kernel.schedule(this.#kernel.nowUs + gapUs, ev.evSample, 0, 0, 0, null);
  }

  #dispatch(): void {
    const kernel = this.#kernel;
    const { world } = this;
    const { a, b, c, ref } = kernel;
    switch (kernel.kind) {
      case ev.evArrive:
        if (
          this.#module?.filters.takes(ref as Packet) !== true &&
          !this.faults.triggers.takes(ref as Packet)
        )
          world.network.arrive(ref as Packet);
        break;
      case ev.evTimer: {
        const node = world.nodes[a] as SimNode;
        if (node.boot === c && node.up) node.timerDue(b);
        break;
      }
      case ev.evFree: {
        const node = world.nodes[a] as SimNode;
        if (node.boot === c && node.up) node.free();
        break;
      }
      case ev.evUnreachable:
        world.network.giveUp(b, a, c);
        break;
      default:
        this.#dispatchRare(kernel.kind, a, b, c, ref);
    }
    world.stopLeavers();
  }

  #dispatchRare(kind: number, a: number, b: number, c: number, ref: unknown): void {
    const { world } = this;
    const node = world.nodes[a];
    const same = node !== undefined && node.boot === c && node.up;
    switch (kind) {
      case ev.evRtt:
        if (same)
          node.signal({ type: "rtt", peer: world.addressOf(ref as number), rttMs: b / 1000 });
        break;
      case ev.evCheckpoint:
        if (same) node.checkpointDue();
        break;
      case ev.evState:
        if (same && node.statePending) world.tellState(node);
        break;
      case ev.evWorkload:
        this.#drivers.workloadDue(a);
        break;
      case ev.evFault:
        this.#drivers.faultDue(a);
        break;
      case ev.evNemesis:
        this.#drivers.nemesisDue(a);
        break;
      case ev.evLift:
        this.faults.lift(a);
        break;
      case ev.evLeaveOver:
        if (same && node.leaving) world.stop(node);
        break;
      case ev.evHostile:
        if (same) (ref as Hostile).strike();
        break;
      case ev.evCollect:
        this.#drivers.collectDue();
        break;
      case ev.evSnapshot:
        if (same) world.snapshotDue(node, world.nodes[b]);
        break;
      case ev.evCall:
        (ref as () => void)();
        break;
      case ev.evSample:
        for (const check of world.checks) check.sample?.();
        if (this.#phase === "faults") this.#scheduleSample();
        break;
      default:
        assert(false, `event kind ${kind} is known`);
    }
  }

  /** When `#advancePhase` must run next, to report progress or change phase. */
  #nextPhaseCheckUs(): number {
    if (this.#phase === "faults") {
      const endUs = Math.ceil(this.scenario.durationMs * 1000);
      return this.#options.progress === undefined ? endUs : Math.min(endUs, this.#nextProgressUs);
    }
    if (this.#phase === "healing") return this.#nextPollUs;
    return (this.#mark?.atUs ?? 0) + quietWindowUs[this.scenario.profile];
  }

  #advancePhase(): void {
    const nowUs = this.#kernel.nowUs;
    if (nowUs >= this.#nextProgressUs) {
      this.#nextProgressUs = nowUs + progressUs;
      this.#options.progress?.(this.progress());
    }
    switch (this.#phase) {
      case "faults":
        if (nowUs >= this.scenario.durationMs * 1000) this.#heal();
        return;
      case "healing":
        this.#nextPollUs = nowUs + pollUs;
        if (this.#awaitsLateFaults) {
          this.#awaitsLateFaults = nowUs < (this.scenario.lateUntilMs ?? 0) * 1000;
          if (!this.#awaitsLateFaults) this.#liftFaults();
        } else if (
          this.#module?.hasActiveScripts === true ||
          this.world.awaited.size > 0 ||
          (this.#fleet ?? this.#whole)?.isOver === false
        ) {
          this.#deadlineUs = nowUs + this.scenario.expect.convergeWithinMs * 1000;
        } else if (this.#settling !== null) {
          if (this.#settling.isOver(this.#deadlineUs)) this.#finish(true);
        } else if (this.#whole !== null) {
          if (this.#whole.isSettled || nowUs >= this.#deadlineUs)
            this.#finish(this.#whole.isSettled);
        } else if (isCalm(this.world)) this.#watchQuiet();
        else if (nowUs >= this.#deadlineUs) this.#finish(false);
        return;
      case "quiet":
        this.#checkQuiet();
        return;
      case "done":
        return;
    }
  }

  #heal(): void {
    this.#drivers.stop();
    this.#module?.stop();
    this.#liftFaults();
    this.#phase = "healing";
    this.#nextPollUs = this.#kernel.nowUs + pollUs;
    this.#awaitsLateFaults = (this.scenario.lateUntilMs ?? 0) > this.scenario.durationMs;
  }

  #liftFaults(): void {
    this.world.deployAll();
    this.faults.liftAll();
    const staying = this.faults.active.map(({ fault }) => fault);
    if (staying.length === 0) this.world.network.cuts.assertNone();
    this.world.sides = sidesOf(this.world, staying);
    this.#deadlineUs = this.#kernel.nowUs + this.scenario.expect.convergeWithinMs * 1000;
    for (const node of this.world.nodes) {
      if (!node.leaving) continue;
      this.#kernel.schedule(
        this.#kernel.nowUs + leaveWithinUs,
        ev.evLeaveOver,
        node.n,
        0,
        node.boot,
        null,
      );
    }
  }

  #watchQuiet(): void {
    this.#phase = "quiet";
    this.#mark = markTraffic(this.#kernel.nowUs, this.world.traffic);
  }

  #checkQuiet(): void {
    const mark = this.#mark as TrafficMark;
    const after = markTraffic(this.#kernel.nowUs, this.world.traffic);
    const live = this.world.nodes.filter((node) => node.live).length;
    const isOwn = Boolean(
      this.scenario.settings ?? this.world.spreading ?? this.world.detector ?? this.world.sides,
    );
    const why = whyNotIdle(mark, after, live, isOwn ? anyLevel : idleLevels[this.scenario.profile]);
    this.#mark = after;
    if (why === null && isCalm(this.world)) {
      this.#quietWindows = this.#awaitsCatalog() ? 0 : this.#quietWindows + 1;
      if (this.#quietWindows >= 2) this.#finish(true);
      return;
    }
    this.#quietWindows = 0;
    this.#notQuietReason = why ?? "members or data are not what they were";
    const { profile } = this.scenario;
    if (this.#kernel.nowUs < this.#deadlineUs + 2 * quietWindowUs[profile]) return;
    const wanted = this.#options.checks;
    if (wanted === undefined || wanted.includes("quiescence")) {
      this.world.report(
        "quiescence",
        null,
        `traffic does not fall to its idle level: ${this.#notQuietReason}`,
      );
    }
    this.#finish(isCalm(this.world));
  }

  /**
   * Whether the catalog has yet to start on some node. It starts when its node is ready, which takes a minute if
   * versions were lost with a peer (RD01).
   */
  #awaitsCatalog(): boolean {
    if (this.scenario.catalog === undefined || this.#kernel.nowUs >= this.#deadlineUs) return false;
    return this.world.nodes.some(({ live, waits }) => live && waits?.isReady !== true);
  }

  #finish(calm: boolean): void {
    const { world } = this;
    this.#phase = "done";
    if (!world.broken) {
      for (const check of world.checks) {
        check.sample?.();
        check.atEnd?.();
      }
      for (const node of world.nodes) world.tellState(node);
      for (const { fault, fromUs } of this.faults.active)
        if (fault.kind === "partition") this.#partitions.ends(fault, fromUs);
    }
    const sinceUs = this.#settling?.sinceUs ?? sameDataSinceUs(world);
    this.#converged =
      !world.broken && sinceUs >= 0 && (calm || (this.#whole === null && isCalm(this.world)));
    world.trace.end(
      { t: this.#kernel.nowUs, k: "end", converged: this.#converged, hash: this.#stateHash() },
      () => traceResultOf(this.result()),
    );
    this.abandon();
    this.#wallMs = (this.#options.wallClock?.() ?? 0) - this.#startedMs;
    this.#options.progress?.(this.progress());
  }

  /**
   * Clears the process-wide caches filled by this run, which later runs cannot use. Called when the run ends; a caller
   * that stops a run early must call it too.
   */
  abandon(): void {
    forgetPushes();
    forgetPrepared();
    this.#whole?.halt();
  }

  #stateHash(): string {
    if (this.world.broken || this.world.agreement.sinceUs < 0 || this.#settling !== null) return "";
    return this.world.nodes.find((node) => node.live)?.summary.hash ?? "";
  }

  /** The time until the data converged. Member lists do not count: on a bad network they may agree much later. */
  #convergedAfterMs(): number | null {
    const { world } = this;
    if (world.broken || this.#settling?.isDefined === false) return null;
    const sinceUs = this.#settling?.sinceUs ?? sameDataSinceUs(world);
    return sinceUs < 0 ? null : Math.max(0, sinceUs - world.disturbedUs) / 1000;
  }

  #violations(): ViolationReport[] {
    const { violations } = this.world;
    if (violations.length === 0) return [];
    const { command } = this.#options;
    // No command line can name a module that was given as an object.
    const repro =
      command === undefined && this.#module !== null
        ? `runScenario(scenario, { seed: ${JSON.stringify(this.#seed)}, use })`
        : reproLine(command ?? reproCommand(this.scenario), this.#seed);
    return violations.map((violation) => ({ ...violation, repro }));
  }

  result(): RunResult {
    assert(this.#phase === "done", "a run has a result at its end");
    const { world, scenario } = this;
    const { traffic } = world;
    const expected = scenario.expect.violations;
    const errors = world.errors.reports;
    const ofModule = this.#module?.result();
    const window = this.#meter?.report(ofModule?.calls === undefined ? null : this.history);
    const compared = this.#settling === null ? notCompared(world) : {};
    const sides = world.sides?.length ?? 1;
    const result: RunResult = {
      scenario: scenario.name,
      seed: this.#seed,
      store: this.#options.storeFactory?.name ?? "memory",
      nodes: scenario.nodes.length,
      ok:
        world.violations.length === expected &&
        (expected > 0 || this.#converged) &&
        this.#module?.code.failed !== true,
      converged: this.#converged,
      ...(world.broken && this.#whole !== null && { endedEarly: true }),
      convergedAfterMs: this.#convergedAfterMs(),
      stateHash: this.#stateHash(),
      traceHash: world.trace.hash.digest(),
      virtualMs: this.#kernel.nowUs / 1000,
      wallMs: Math.round(this.#wallMs * 10) / 10,
      events: this.#kernel.taken,
      messages: traffic.totalMessages,
      bytes: traffic.totalBytes,
      writes: {
        ...world.writes,
        ...(world.unchanged === 0 ? {} : { unchanged: world.unchanged }),
        lost: (this.#whole ?? this.#suite.lostWrites)?.lost ?? 0,
        lostWithDisk: (this.#whole ?? this.#suite.lostWrites)?.lostWithDisk ?? 0,
      },
      violations: this.#violations(),
      planes: traffic.planes,
      dropped: { ...traffic.dropped },
      faults: { ...this.faults.begun },
      partitions: this.#partitions.reports,
      ...(sides > 1 && { sides }),
      ...compared,
      ...(scenario.cpu && { cpuMs: Math.round(world.cpuUs / 1000) }),
      ...(window && { window }),
      ...(this.#detection && { detection: this.#detection.report() }),
      ...(scenario.stretchMs !== undefined && { stretchMs: scenario.stretchMs }),
      ...(errors.length === 0 ? {} : { errors }),
      ...ofModule,
    };
    return judged(result, scenario, this.#untested(result));
  }

  #untested({ writes, calls, faults, errors }: RunResult): Untested {
    // A program may have shortened a scenario to end before its faults.
    const isDue = (fault: Fault) => !("atMs" in fault) || fault.atMs <= this.scenario.durationMs;
    // One that takes any call that comes may have been drawn for a run without calls.
    const isMeant = (fault: Fault) =>
      fault.kind !== "call" || (fault.match ?? fault.client) !== undefined;
    const wantsFaults =
      this.scenario.faults.filter(isMeant).some(isDue) || this.#module?.wantsFaults === true;
    // A program that takes the trace may check it by itself. The command line only writes it to a file.
    const { trace, command } = this.#options;
    const isWatched = this.#meter !== null || (trace !== undefined && command === undefined);
    const hasWritten = writes.acked + (writes.unchanged ?? 0) + (calls?.ok ?? 0) > 0;
    const error = errors?.[0]?.error ?? "the node was down";
    return {
      ...(writes.failed > 0 &&
        !hasWritten && { "failed-calls": `every transaction failed: ${error}` }),
      ...(wantsFaults &&
        Object.keys(faults).length === 0 && { "no-faults": reasonTexts["no-faults"] }),
      ...(!this.world.nodes.some(({ live }) => live) && { "no-nodes": reasonTexts["no-nodes"] }),
      ...this.#module?.untested(isWatched),
    };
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
