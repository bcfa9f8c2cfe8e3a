/**
 * Shrinks a failing run to a small scenario. First makes every random write and fault explicit. Then removes nodes,
 * faults, writes, and the network's loss, duplication and corruption, as long as the same check still fails.
 */
import type { CheckName } from "../host/check.ts";
import { switchesOf } from "../module/read-module.ts";
import { createRun, type Run, type RunOptions } from "../run/run.ts";
import { checkOptions } from "../run/run-options.ts";
import type { Violation } from "../world/world.ts";
import { parseScenario, readSeed } from "../scenario/parse.ts";
import type { Fault, OpJson, Scenario, Workload } from "../scenario/scenario.ts";
import { explicitScenario } from "./explicit.ts";
import { reduceList } from "./reduce.ts";
import { linesOf, objectsOf, withLines, withObjects } from "./schema.ts";
import { withoutNode } from "./without-node.ts";

/** The options of `shrink`. */
export interface ShrinkOptions
  extends Pick<RunOptions, "seed" | "storeFactory" | "use" | "guard" | "checks"> {
  /** Called when a run is over, and its disks are no longer needed. */
  readonly afterRun?: () => void;
  /** The most runs to try. */
  readonly maxRuns?: number;
  readonly progress?: (progress: ShrinkProgress) => void;
}

export interface ShrinkProgress {
  readonly runs: number;
  readonly size: ScenarioSize;
}

export interface ScenarioSize {
  readonly nodes: number;
  readonly faults: number;
  /** The number of operations in explicit transactions, plus the number of random workloads. */
  readonly writes: number;
  /** With a module: the copies of its clients. */
  readonly clients?: number;
}

/** The smallest failing scenario that `shrink` found, and how many runs that took. */
export interface Shrunk {
  /** The shrunk scenario. It includes its seed, so `patina sim FILE` fails without further options. */
  readonly scenario: Scenario;
  readonly check: CheckName;
  readonly size: ScenarioSize;
  readonly runs: number;
}

const optionKeys = [
  "seed",
  "use",
  "storeFactory",
  "checks",
  "guard",
  "afterRun",
  "maxRuns",
  "progress",
];
const defaultMaxRuns = 400;
/** How often a run is checked for violations, so that a failing one stops early. */
const sliceUs = 1_000_000;
/** How much of the scenario is kept after the violation. */
const tailMs = 100;

export function sizeOf(scenario: Scenario): ScenarioSize {
  let writes = 0;
  for (const work of scenario.workload)
    writes +=
      work.kind === "ops" ? work.ops.length : work.kind === "sql" ? work.statements.length : 1;
  const size = { nodes: scenario.nodes.length, faults: scenario.faults.length, writes };
  if (scenario.clients === undefined) return size;
  return { ...size, clients: Object.values(scenario.clients).reduce((a, b) => a + b, 0) };
}

/** Shrinks a failing scenario. Returns null if the run does not fail at all. */
export function shrink(scenario: Scenario, options: ShrinkOptions): Shrunk | null {
  checkOptions(options, optionKeys, true);
  const search = new Search(options);
  // A window only measures, and would keep the run from being shortened.
  const { window: _, ...unmeasured } = scenario;
  const failure = search.firstFailure(unmeasured);
  if (failure === null) return null;
  search.check = failure.check;
  search.wanted = failure.detail;
  const seed = readSeed(options.seed ?? scenario.seed);
  search.best = { ...failure.scenario, seed };
  search.take({ ...failure.explicit, seed });
  search.shorten(failure.atMs);
  let before = "";
  while (search.left > 0 && JSON.stringify(search.best) !== before) {
    before = JSON.stringify(search.best);
    search.removeFaults();
    search.removeWrites();
    // A module's SQL needs the schema as it is.
    if (options.use === undefined) search.removeSchema();
    else search.removeOfModule(switchesOf(options.use));
    search.removeNodes();
    search.simplifyNetwork();
  }
  const { best, check, runs } = search;
  return { scenario: best, check, size: sizeOf(best), runs };
}

interface Failure {
  readonly check: CheckName;
  readonly atMs: number;
  readonly detail: string;
  /** The scenario as it ran, with the module's defaults filled in. */
  readonly scenario: Scenario;
  readonly explicit: Scenario;
}

function maskNumbers(detail: string): string {
  return detail.replace(/[0-9a-f]{6,}|\d+/g, "#");
}

class Search {
  best!: Scenario;
  check: CheckName = "converge";
  /** The violation's message, with its numbers masked. */
  wanted = "";
  runs = 0;
  /** The virtual time at which the smallest scenario so far fails. */
  #atMs = Infinity;
  readonly #options: ShrinkOptions;

  constructor(options: ShrinkOptions) {
    this.#options = options;
  }

  get left(): number {
    return (this.#options.maxRuns ?? defaultMaxRuns) - this.runs;
  }

  firstFailure(scenario: Scenario): Failure | null {
    this.runs++;
    const run = this.#createRun(scenario, true);
    run.step(Infinity);
    const violation = run.world.violations[0];
    if (violation === undefined) return null;
    const { check, atMs, detail } = violation;
    const explicit = explicitScenario(run);
    return { check, atMs, detail: maskNumbers(detail), scenario: run.scenario, explicit };
  }

  #createRun(scenario: Scenario, record: boolean): Run {
    const { seed, storeFactory, use, guard, checks, afterRun } = this.#options;
    if (this.runs > 1) afterRun?.();
    return createRun(scenario, { seed, storeFactory, use, guard, checks, record });
  }

  /** Runs a candidate and returns whether it fails the same check. */
  #stillFails(candidate: Scenario): boolean {
    if (this.left <= 0) return false;
    this.runs++;
    this.#options.progress?.({ runs: this.runs, size: sizeOf(this.best) });
    const run = this.#createRun(candidate, false);
    for (let untilUs = sliceUs; ; untilUs += sliceUs) {
      const done = run.step(untilUs);
      const same = run.world.violations.find((violation) => this.#isSameViolation(violation));
      if (same !== undefined) {
        this.#atMs = same.atMs;
        return true;
      }
      if (done) return false;
    }
  }

  /** For `no-crash` and `module` the message must match too: a shrunk scenario may make a handler throw for a different reason. */
  #isSameViolation({ check, detail }: Violation): boolean {
    const isThrown = check === "no-crash" || check === "module";
    return check === this.check && (!isThrown || maskNumbers(detail) === this.wanted);
  }

  take(candidate: Scenario): boolean {
    const whole = withoutOrphans(candidate);
    if (whole === null || !this.#stillFails(whole)) return false;
    this.best = whole;
    return true;
  }

  /** Cuts the scenario off shortly after the violation. */
  shorten(atMs: number): void {
    const { best } = this;
    const endMs = Math.ceil(Math.min(best.durationMs, atMs + tailMs));
    this.take({
      ...best,
      durationMs: endMs,
      faults: best.faults.flatMap((fault) => cutFault(fault, endMs)),
      workload: best.workload.flatMap((work) => cutWork(work, endMs)),
    });
  }

  removeFaults(): void {
    reduceList(this.best.faults, (faults) => this.take({ ...this.best, faults: [...faults] }));
  }

  removeWrites(): void {
    reduceList(this.best.workload, (workload) =>
      this.take({ ...this.best, workload: [...workload] }),
    );
    this.best.workload.forEach((work, i) => {
      if (work.kind === "sql") this.#removeStatements(work, i);
      if (work.kind !== "ops" || work.ops.length < 2) return;
      reduceList<OpJson>(work.ops, (ops) => {
        if (ops.length === 0) return false;
        const workload = this.best.workload.map((other, j) =>
          i === j ? { ...work, ops: [...ops] } : other,
        );
        return this.take({ ...this.best, workload });
      });
    });
  }

  #removeStatements(work: Extract<Workload, { kind: "sql" }>, i: number): void {
    if (work.statements.length < 2) return;
    reduceList(work.statements, (statements) => {
      if (statements.length === 0) return false;
      const workload = this.best.workload.map((other, j) =>
        i === j ? { ...work, statements } : other,
      );
      return this.take({ ...this.best, workload });
    });
  }

  removeSchema(): void {
    const { best } = this;
    if (best.schema.length < 2 && !best.faults.some(({ kind }) => kind === "schema")) return;
    reduceList(objectsOf(best), (heads) => this.take(withObjects(this.best, heads)));
    reduceList(linesOf(this.best), (lines) => this.take(withLines(this.best, lines)));
  }

  /** Turns off fault scripts and filters, and runs fewer clients. The violation may then come sooner. */
  removeOfModule(switches: readonly string[]): void {
    const on = switches.filter((name) => this.best.off?.includes(name) !== true);
    for (const name of on) this.take({ ...this.best, off: [...(this.best.off ?? []), name] });
    for (const [name, count] of Object.entries(this.best.clients ?? {})) {
      for (const fewer of new Set([0, 1, 2, Math.floor(count / 2), count - 1])) {
        if (fewer < 0 || fewer >= count) continue;
        if (this.take({ ...this.best, clients: { ...this.best.clients, [name]: fewer } })) break;
      }
    }
    if (this.#atMs + tailMs + 1 < this.best.durationMs) this.shorten(this.#atMs);
  }

  removeNodes(): void {
    for (let n = this.best.nodes.length - 1; n >= 0; n--) {
      const fewer = withoutNode(this.best, n);
      if (fewer !== null) this.take(fewer);
    }
  }

  simplifyNetwork(): void {
    for (const trouble of ["loss", "duplicate", "corrupt"] as const) {
      if (this.best.network[trouble] > 0) this.#takeNetwork({ [trouble]: 0 });
    }
    for (const limit of ["bandwidthBytesPerSec", "nodeBandwidthBytesPerSec"] as const) {
      if (typeof this.best.network[limit] === "number") this.#takeNetwork({ [limit]: null });
    }
    const { clocks } = this.best;
    if (clocks.skewMsMax > 0 || clocks.driftPpmMax > 0) {
      this.take({ ...this.best, clocks: { skewMsMax: 0, driftPpmMax: 0 } });
    }
  }

  #takeNetwork(change: Partial<Scenario["network"]>): void {
    this.take({ ...this.best, network: { ...this.best.network, ...change } });
  }
}

/** Removes faults made invalid by an earlier removal, such as the restart of a node that no longer crashes. */
function withoutOrphans(scenario: Scenario): Scenario | null {
  let whole = scenario;
  for (;;) {
    const parsed = parseScenario(whole, whole.name);
    if (parsed.ok) return whole;
    const orphan = /: faults\[(\d+)\]/.exec(parsed.error)?.[1];
    if (orphan === undefined) return null;
    whole = { ...whole, faults: whole.faults.filter((_, i) => i !== Number(orphan)) };
  }
}

function cutFault(fault: Fault, endMs: number): Fault[] {
  if (fault.kind === "random") {
    return fault.fromMs > endMs ? [] : [{ ...fault, toMs: Math.min(fault.toMs, endMs) }];
  }
  if (fault.atMs > endMs) return [];
  if ("untilMs" in fault && fault.untilMs !== null && fault.untilMs > endMs) {
    return [{ ...fault, untilMs: null }];
  }
  if (fault.kind === "hostile") return [{ ...fault, toMs: Math.min(fault.toMs, endMs) }];
  return [fault];
}

function cutWork(work: Workload, endMs: number): Workload[] {
  if (work.kind === "random") {
    return work.fromMs > endMs ? [] : [{ ...work, toMs: Math.min(work.toMs, endMs) }];
  }
  return work.atMs > endMs ? [] : [work];
}
