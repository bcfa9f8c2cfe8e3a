/** Runs simulations under Node.js, on SQLite files where SQL is used, and with a guard against endless loops. */
import { readModule } from "../../../sim/module/read-module.ts";
import { storeFor } from "../../../sim/run/needs-sql.ts";
import { excused, untestedIn } from "../../../sim/measure/untested.ts";
import type { RunResult } from "../../../sim/measure/result.ts";
import { Run as PortableRun, type RunOptions } from "../../../sim/run/run.ts";
import { checkOptions, runOptionKeys } from "../../../sim/run/run-options.ts";
import { completeScenario } from "../../../sim/scenario/from-code.ts";
import { readInteger, required } from "../../../sim/scenario/json-reader.ts";
import { readSeed } from "../../../sim/scenario/parse.ts";
import type { Scenario } from "../../../sim/scenario/scenario.ts";
import {
  shrink as portableShrink,
  type ShrinkOptions,
  type Shrunk,
} from "../../../sim/shrink/shrink.ts";
import { type SqliteStores, sqliteStores } from "../disk/sqlite-disk.ts";
import { despiteSuspension, guardOf } from "./guard.ts";
import { interceptOutsideCalls } from "./outside-calls.ts";

// On import, so that libraries that a program imports afterwards bind the wrapped functions.
interceptOutsideCalls();

/**
 * Stores of runs that have not been closed. Their files are removed when the run is
 * garbage-collected or the process exits.
 */
const open = new Set<SqliteStores>();
const discarded = new FinalizationRegistry(dispose);

function dispose(stores: SqliteStores | null): void {
  if (stores !== null && open.delete(stores)) stores.dispose();
}

function disposeAll(): void {
  for (const stores of open) dispose(stores);
}

/** The SQLite stores for the run; null if the caller provides stores, or the memory store is sufficient. */
function storesFor(scenario: Scenario, { storeFactory, use }: RunOptions): SqliteStores | null {
  const module = use === undefined ? undefined : readModule(use);
  if (storeFactory !== undefined || storeFor(scenario, module) === "memory") return null;
  if (!process.listeners("exit").includes(disposeAll)) process.on("exit", disposeAll);
  const stores = sqliteStores();
  open.add(stores);
  return stores;
}

function completed<Options extends RunOptions>(
  scenario: Scenario,
  options: Options,
  stores: SqliteStores | null,
): Options {
  const guard = guardOf(scenario);
  return { guard, ...options, ...(stores === null ? {} : { storeFactory: stores }) };
}

/** A simulated run, which `step` advances in virtual time. It uses SQLite files if the scenario or module needs SQL. */
export class Run extends PortableRun {
  readonly #stores: SqliteStores | null;

  /** @throws ScenarioError if scenario, module and options are incompatible */
  constructor(given: Scenario, options: RunOptions) {
    const scenario = completeScenario(given);
    const stores = storesFor(scenario, options);
    try {
      super(scenario, completed(scenario, options, stores));
    } catch (error) {
      dispose(stores);
      throw error;
    }
    this.#stores = stores;
    if (stores !== null) discarded.register(this.world, stores);
  }

  /** Removes the SQLite files that the run has made. Its tables cannot be read afterwards. */
  close(): void {
    this.abandon();
    dispose(this.#stores);
  }
}

/**
 * Returns a run that has not begun, to advance and inspect step by step.
 * @example
 * ```ts
 * import { createRun, defineScenario } from "patina/sim";
 *
 * const run = createRun(defineScenario({ nodes: 3, durationMs: 2000 }), { seed: 1 });
 * run.step(500_000); // microseconds
 * console.log(run.done); // => false
 * run.step(Infinity);
 * console.log(run.result().converged); // => true
 * run.close();
 * ```
 */
export function createRun(scenario: Scenario, options: RunOptions): Run {
  return new Run(scenario, options);
}

/**
 * Runs a scenario to its end. The same scenario, module and seed give the same run. A failed check is reported in the
 * result, not thrown.
 * @example
 * ```ts
 * import { defineScenario, runScenario } from "patina/sim";
 *
 * const scenario = defineScenario({
 *   nodes: 3,
 *   durationMs: 3000,
 *   workload: [{ kind: "random", ratePerSec: 10 }],
 *   faults: [{ kind: "partition", atMs: 500, groups: [[0], [1, 2]] }],
 * });
 * const { converged, violations } = runScenario(scenario, { seed: 1 });
 * console.log(converged, violations); // => true []
 * ```
 */
export function runScenario(scenario: Scenario, options: RunOptions): RunResult {
  const run = new Run(scenario, options);
  try {
    run.step(Infinity);
    return run.result();
  } finally {
    run.close();
  }
}

/** The result of `runSweep`. */
export interface Sweep {
  /** Whether no run failed, the runs tested something, and every `sometimes` property was true at least once. */
  readonly ok: boolean;
  readonly results: readonly RunResult[];
  readonly failed: readonly RunResult[];
  /** The names of the `sometimes` properties that were never true in any run. */
  readonly never: readonly string[];
  /** Why the runs tested nothing; absent if they did test something. */
  readonly untested?: readonly string[];
  /** The names of the filters that acted on no message in any run. */
  readonly idleFilters: readonly string[];
}

/** Runs the seeds `SEED/1` to `SEED/runs` as `patina sim --runs` does, on this thread. */
export function runSweep(given: Scenario, options: RunOptions & { readonly runs: number }): Sweep {
  checkOptions(options, [...runOptionKeys, "runs"]);
  const { runs, ...ofRun } = options;
  const scenario = completeScenario(given);
  const seed = readSeed(required(options.seed ?? scenario.seed ?? undefined, "seed"));
  const length = readInteger(required(runs, "runs"), "runs", 1, 1e9);
  const results = Array.from({ length }, (_, i) =>
    excused(despiteSuspension(() => runScenario(scenario, { ...ofRun, seed: `${seed}/${i + 1}` }))),
  );
  const failed = results.filter(({ ok }) => !ok);
  const untested = untestedIn(results);
  const never = Object.keys(options.use?.sometimes ?? {}).filter(
    (name) => !results.some(({ sometimes }) => sometimes?.[name] === true),
  );
  const idleFilters = Object.keys(results[0]?.filteredBy ?? {}).filter((name) =>
    results.every(({ filteredBy }) => filteredBy?.[name] === 0),
  );
  return {
    ok: failed.length === 0 && never.length === 0 && untested.length === 0,
    ...(untested.length > 0 && { untested }),
    results,
    failed,
    never,
    idleFilters,
  };
}

/** Searches for a smaller scenario that fails the same check. Returns null if the run fails none. */
export function shrink(given: Scenario, options: ShrinkOptions): Shrunk | null {
  const scenario = completeScenario(given);
  const { progress: _, ...ofRun } = options;
  const stores = storesFor(scenario, ofRun);
  try {
    const afterRun = (): void => stores?.clear();
    return portableShrink(scenario, {
      ...options,
      ...completed(scenario, ofRun, stores),
      afterRun,
    });
  } finally {
    dispose(stores);
  }
}
