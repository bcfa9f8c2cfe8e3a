/**
 * Shrinks a failing run to a small scenario. First makes every random write and fault explicit. Then removes nodes,
 * faults, writes, and the network's loss, duplication and corruption, as long as the failure stays the same.
 */
import type { CheckName } from "../host/check.ts";
import { switchesOf } from "../module/read-module.ts";
import { createRun, type Run, type RunOptions } from "../run/run.ts";
import { checkOptions } from "../run/run-options.ts";
import type { Violation } from "../world/world.ts";
import { parseScenario, readSeed } from "../scenario/parse.ts";
import type { OpJson, Scenario, Workload } from "../scenario/scenario.ts";
import { explicitScenario } from "./explicit.ts";
import { reduceList } from "./reduce.ts";
import { linesOf, objectsOf, withLines, withObjects } from "./schema.ts";
import { createRng } from "../kernel/rng.ts";
import { isSameFailure } from "./same-failure.ts";
import { endingAt } from "./timing.ts";
import { calmerVariants, smallerVariant } from "./variation.ts";
import { withoutNode } from "./without-node.ts";

/** The options of `shrink`. */
export interface ShrinkOptions
  extends Pick<RunOptions, "seed" | "storeFactory" | "use" | "strategy" | "guard" | "checks"> {
  /** Called when a run is over, and its disks are no longer needed. */
  readonly afterRun?: () => void;
  /** The most runs to try. */
  readonly maxRuns?: number;
  readonly progress?: (progress: ShrinkProgress) => void;
}

export interface ShrinkProgress {
  readonly runs: number;
  readonly size: ScenarioSize;
  /** The smallest failing scenario so far. */
  readonly scenario?: Scenario;
}

export interface ScenarioSize {
  readonly nodes: number;
  readonly faults: number;
  /** The number of operations in explicit transactions, plus the number of random workloads. */
  readonly writes: number;
  /** With a user's module: how many instances of its clients run. */
  readonly clients?: number;
  /** With a module's workload: how many calls it makes. */
  readonly calls?: number;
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
  "strategy",
  "storeFactory",
  "checks",
  "guard",
  "afterRun",
  "maxRuns",
  "progress",
];
const defaultMaxRuns = 400;
/** The budget for a user's own protocol, whose runs usually take milliseconds. The limit on events bounds slower runs. */
const ownMaxRuns = 4000;
const ownMaxEvents = 5_000_000;
/** Random shrinking (`variation.ts`) stops after this many unsuccessful attempts in a row per remaining fault or call. */
const patience = 60;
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
  if (scenario.calls !== undefined) return { ...size, calls: scenario.calls.length };
  if (scenario.clients === undefined) return size;
  return { ...size, clients: Object.values(scenario.clients).reduce((a, b) => a + b, 0) };
}

/** Shrinks a failing scenario. Returns null if the run does not fail at all. */
export function shrink(scenario: Scenario, options: ShrinkOptions): Shrunk | null {
  return shrinkWith(scenario, options, () => options.use);
}

/** @param newModule makes the module of each run, so that no run sees the variables of the previous run */
export function shrinkWith(
  scenario: Scenario,
  options: ShrinkOptions,
  newModule: () => RunOptions["use"],
): Shrunk | null {
  checkOptions(options, optionKeys);
  // A `window` only selects the time to measure, and would keep the run from being shortened.
  const { window: _, ...unmeasured } = scenario;
  const search = new Search(options, newModule);
  const check = search.begin({ ...unmeasured, seed: readSeed(options.seed ?? scenario.seed) });
  if (check === null) return null;
  if (options.use?.protocol !== undefined) {
    // Clients that find the leader by themselves survive more cuts than a list of calls does.
    search.cutAtRandom(0.5);
    if (search.listCalls()) search.cutAtRandom(0.85);
  } else search.listCalls();
  let before = "";
  while (search.spent < 1 && JSON.stringify(search.best) !== before) {
    before = JSON.stringify(search.best);
    search.removeFaults();
    search.removeWrites();
    // A module's SQL needs the schema as it is.
    if (options.use === undefined) search.removeSchema();
    else search.removeOfModule(switchesOf(options.use));
    search.removeNodes();
    search.simplifyNetwork();
  }
  const { best, runs } = search;
  return { scenario: best, check, size: sizeOf(best), runs };
}

class Search {
  best!: Scenario;
  runs = 0;
  #events = 0;
  #wanted!: Violation;
  /** The run of `best`, up to its violation. */
  #run!: Run;
  /** Whether the first run passes without its faults. Then so must a smaller one, or it fails for another reason. */
  #needsFaults = false;
  readonly #options: ShrinkOptions;
  readonly #newModule: () => RunOptions["use"];

  constructor(options: ShrinkOptions, newModule: () => RunOptions["use"]) {
    this.#newModule = newModule;
    this.#options = options;
  }

  /** The share of the budget that has been used. */
  get spent(): number {
    const { maxRuns, use } = this.#options;
    if (maxRuns !== undefined || use?.protocol === undefined)
      return this.runs / (maxRuns ?? defaultMaxRuns);
    return Math.min(
      this.runs / defaultMaxRuns,
      Math.max(this.runs / ownMaxRuns, this.#events / ownMaxEvents),
    );
  }

  /** Runs the scenario, and makes its faults and writes explicit. Returns the check that fails, if any. */
  begin(scenario: Scenario): CheckName | null {
    const run = this.#createRun(scenario, true);
    run.step(Infinity);
    const [violation] = run.world.violations;
    if (violation === undefined) return null;
    this.#wanted = violation;
    this.#run = run;
    this.best = run.scenario;
    const { faults, workload } = explicitScenario(run);
    this.take({ ...this.best, faults, workload });
    const isAtEnd = /^(eventually|finally):/.test(violation.check) && violation.kind === undefined;
    this.#needsFaults = isAtEnd && this.#failingRun({ ...this.best, faults: [] }) === null;
    this.#shorten();
    return violation.check;
  }

  #createRun(scenario: Scenario, record: boolean): Run {
    const { storeFactory, strategy, guard, checks, afterRun } = this.#options;
    const use = this.#newModule();
    if (this.runs++ > 0) afterRun?.();
    return createRun(scenario, {
      seed: scenario.seed as string,
      storeFactory,
      use,
      strategy,
      guard,
      checks,
      record,
    });
  }

  #violationIn(run: Run): Violation | undefined {
    return run.world.violations.find((violation) => isSameFailure(violation, this.#wanted));
  }

  /** Null unless the candidate has the same failure. */
  #failingRun(candidate: Scenario): Run | null {
    if (this.spent >= 1) return null;
    const run = this.#createRun(candidate, false);
    this.#options.progress?.({ runs: this.runs, size: sizeOf(this.best), scenario: this.best });
    if (this.#wanted.check.startsWith("finally:")) run.step(Infinity);
    while (!run.done && this.#violationIn(run) === undefined) run.step(run.nowUs + sliceUs);
    this.#events += run.world.kernel.taken;
    return this.#violationIn(run) === undefined ? null : run;
  }

  /** Runs the candidate, and makes it the new `best` if it still has the original failure. Returns whether it did. */
  take(candidate: Scenario): boolean {
    const whole = withoutOrphans(candidate);
    const run = whole === null ? null : this.#failingRun(whole);
    if (whole === null || run === null) return false;
    // Many `eventually` checks also fail if no request succeeds, which would be a different failure.
    if (this.#wanted.check.startsWith("eventually:") && hasServed(this.#run) && !hasServed(run))
      return false;
    if (
      this.#needsFaults &&
      (this.spent >= 1 || this.#failingRun({ ...whole, faults: [] }) !== null)
    )
      return false;
    this.best = whole;
    this.#run = run;
    return true;
  }

  /** Cuts the scenario off shortly after the violation, or after the last call that it names. */
  #shorten(): void {
    const { atMs, calls = [] } = this.#violationIn(this.#run) as Violation;
    const endsMs = calls.map((id) => this.#run.history[id]?.endMs ?? atMs);
    const endMs = Math.ceil(calls.length === 0 ? atMs + tailMs : Math.max(...endsMs) + 1);
    if (endMs + 1 < this.best.durationMs) this.take(endingAt(this.best, endMs));
  }

  /** Replaces the clients of the module's workload by the calls that they made. */
  listCalls(): boolean {
    const calls = this.#run.ranCalls;
    return calls !== undefined && this.take({ ...this.best, calls });
  }

  /** @param until the share of the budget at which to stop */
  cutAtRandom(until: number): void {
    const rng = createRng(`${this.best.seed}/${this.runs}`);
    for (let misses = 0; this.spent < until; misses++) {
      const { faults, calls = [] } = this.best;
      if (misses > patience * (1 + faults.length + calls.length)) return;
      const variant = smallerVariant(this.best, rng);
      const isReseeded = rng.below(calls.length === 0 ? 2 : 5) === 0;
      if (variant === null || !this.take(isReseeded ? { ...variant, salt: this.runs } : variant))
        continue;
      misses = 0;
      this.#shorten();
    }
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
    reduceList(this.best.calls ?? [], (calls) => this.take({ ...this.best, calls }));
    this.#shorten();
  }

  removeNodes(): void {
    for (let n = this.best.nodes.length - 1; n >= 0; n--) {
      const fewer = withoutNode(this.best, n);
      if (fewer !== null) this.take(fewer);
    }
  }

  simplifyNetwork(): void {
    if (calmerVariants(this.best).some((calmer) => this.take(calmer))) this.simplifyNetwork();
  }
}

export function hasServed({ history, world }: Run): boolean {
  return world.writes.acked > 0 || history.some(({ answer }) => answer?.ok === true);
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
