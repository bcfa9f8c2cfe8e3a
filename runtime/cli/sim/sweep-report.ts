/**
 * The report of a sweep over seeds. Totals are summed as integers and results are sorted by run, so the report does not
 * depend on threads or shards.
 */
import { failingReasons } from "../../../sim/measure/untested.ts";
import type { RunResult } from "../../../sim/measure/result.ts";
import type { SearchReport } from "../../../sim/search/search.ts";
import { usageError } from "../common/exit-codes.ts";
import { median, percentile } from "../common/format.ts";
import { inputNames, type Inputs } from "./inputs.ts";
import {
  addCounts,
  byName,
  ModuleTally,
  type ModuleTotals,
  neverHappened,
} from "./module-tally.ts";
import type { TaskResult } from "./run-task.ts";
import { kindOf } from "./search/failure-kinds.ts";

export interface SweepHead {
  readonly scenario: string;
  readonly seed: string;
  readonly store: string;
  /** The node count or range, such as "5" or "3-9". */
  readonly nodes: string;
}

export interface SweepReport extends SweepHead, ModuleTotals {
  readonly runs: number;
  readonly ok: boolean;
  readonly failed: readonly TaskResult[];
  /** How many runs failed in each way; absent if none did. */
  readonly failedByKind?: Readonly<Record<string, number>>;
  /** Present if later runs could branch from earlier ones. */
  readonly search?: SearchReport;
  /** Set if a signal has ended the sweep. */
  readonly interrupted?: boolean;
  readonly virtualMs: number;
  readonly wallMs: number;
  readonly events: number;
  readonly messages: number;
  readonly bytes: number;
  readonly writes: RunResult["writes"];
  /** Faults begun, by kind, in alphabetical order. */
  readonly faults: Readonly<Record<string, number>>;
  /** The time to convergence, over the runs that converged; null if none did. */
  readonly convergedAfterMs: {
    readonly median: number;
    readonly p99: number;
    readonly worst: number;
    readonly worstRun: number;
  } | null;
  /** How many runs `convergedAfterMs` leaves out; absent if none, or if it is null. */
  readonly unsettled?: number;
  /** Present in a shard's report: which part it is, and what merging needs. */
  readonly shard?: ShardPart;
}

export interface ShardPart {
  readonly index: number;
  readonly of: number;
  /** The number of runs in the whole sweep. */
  readonly runs: number;
  /** Absent in the shards of Patina 0.3 and older. */
  readonly inputs?: Inputs;
  /** `[run, convergedAfterMs]` of every run that converged. */
  readonly samples: readonly (readonly [run: number, ms: number])[];
}

/** Gathers results in any order. */
export class SweepTally {
  #runs = 0;
  #virtualUs = 0;
  #events = 0;
  #messages = 0;
  #bytes = 0;
  readonly #writes = { acked: 0, failed: 0, lost: 0, lostWithDisk: 0 };
  #unchanged = 0;
  readonly #faults = new Map<string, number>();
  readonly #module = new ModuleTally();
  readonly #failed: TaskResult[] = [];
  readonly #samples: (readonly [number, number])[] = [];
  readonly #failedByKind = new Map<string, number>();
  readonly #maxKept: number;

  /** @param maxKept how many failed runs of one kind are listed */
  constructor(maxKept = Infinity) {
    this.#maxKept = maxKept;
  }

  get runs(): number {
    return this.#runs;
  }

  get failed(): number {
    return this.#failedByKind.values().reduce((a, b) => a + b, 0);
  }

  add(result: TaskResult): void {
    this.#runs++;
    this.#count(result);
    this.#module.add(result);
    if (!result.ok && this.#countFailed(kindOf(result), 1) <= this.#maxKept)
      this.#failed.push(result);
    if (result.convergedAfterMs !== null)
      this.#samples.push([result.run ?? 0, result.convergedAfterMs]);
  }

  addTotals(totals: ModuleTotals): void {
    this.#module.add(totals);
  }

  addShard(report: SweepReport): void {
    this.#runs += report.runs;
    this.#count(report);
    this.#module.add(report);
    addCounts(this.#failedByKind, Object.entries(report.failedByKind ?? {}));
    for (const result of report.failed) {
      this.#failed.push(result);
      // The shards of Patina 0.5 and older have no counts.
      if (report.failedByKind === undefined) this.#countFailed(kindOf(result), 1);
    }
    for (const sample of report.shard?.samples ?? []) this.#samples.push(sample);
  }

  #countFailed(kind: string, runs: number): number {
    const sum = (this.#failedByKind.get(kind) ?? 0) + runs;
    this.#failedByKind.set(kind, sum);
    return sum;
  }

  report(head: SweepHead, wallMs: number, shard: Omit<ShardPart, "samples"> | null): SweepReport {
    const failed = this.#failed.toSorted((a, b) => (a.run ?? 0) - (b.run ?? 0));
    const samples = this.#samples.toSorted((a, b) => a[0] - b[0]);
    const ofModule = this.#module.totals(shard !== null, this.#runs);
    const isTested =
      neverHappened(ofModule).length +
        failingReasons(ofModule.untested ?? {}, this.#runs).length ===
      0;
    const unsettled = samples.length === 0 ? 0 : this.#runs - samples.length;
    return {
      runs: this.#runs,
      // A `sometimes` that was never true in this shard may be true in another.
      ok: failed.length === 0 && (shard !== null || isTested),
      failed,
      ...(failed.length > 0 && { failedByKind: byName(this.#failedByKind) }),
      virtualMs: this.#virtualUs / 1000,
      wallMs: Math.round(wallMs * 10) / 10,
      ...head,
      events: this.#events,
      messages: this.#messages,
      bytes: this.#bytes,
      writes: { ...this.#writes, ...(this.#unchanged > 0 && { unchanged: this.#unchanged }) },
      faults: byName(this.#faults),
      convergedAfterMs: summary(samples),
      ...(unsettled > 0 && { unsettled }),
      ...ofModule,
      ...(shard === null ? {} : { shard: { ...shard, samples } }),
    };
  }

  #count(part: RunResult | SweepReport): void {
    // Virtual time is whole microseconds; sums of those are exact in any order.
    this.#virtualUs += Math.round(part.virtualMs * 1000);
    this.#events += part.events;
    this.#messages += part.messages;
    this.#bytes += part.bytes;
    this.#unchanged += part.writes.unchanged ?? 0;
    for (const key of ["acked", "failed", "lost", "lostWithDisk"] as const)
      this.#writes[key] += part.writes[key];
    addCounts(this.#faults, Object.entries(part.faults));
  }
}

function summary(samples: readonly (readonly [number, number])[]): SweepReport["convergedAfterMs"] {
  if (samples.length === 0) return null;
  const values = samples.map(([, ms]) => ms);
  const worst = values.reduce((a, b) => Math.max(a, b), 0);
  return {
    median: Math.round(median(values) * 1000) / 1000,
    p99: percentile(values, 0.99),
    worst,
    worstRun: samples.find(([, ms]) => ms === worst)?.[0] ?? 0,
  };
}

/** Merges the reports of all shards of one sweep. @throws CliError (exit 2) naming the mismatch. */
export function mergeReports(
  parts: readonly { readonly file: string; readonly report: SweepReport }[],
): SweepReport {
  const tally = new SweepTally();
  const seen = new Map<number, string>();
  let wallMs = 0;
  const [first] = parts;
  if (first === undefined) throw usageError("there is nothing to merge");
  for (const { file, report } of parts) {
    const { shard } = report;
    if (shard === undefined)
      throw usageError(
        `${file}: not the result of a shard (patina sim … --runs K --shard I/N --json)`,
      );
    if (report.interrupted === true)
      throw usageError(`${file}: the shard was interrupted; run it again`);
    const other = seen.get(shard.index);
    if (other !== undefined)
      throw usageError(`${file}: shard ${shard.index} is already in ${other}`);
    for (const key of ["scenario", "seed", "store", "nodes"] as const) {
      if (report[key] !== first.report[key]) {
        throw usageError(
          `${file}: ${key} is ${report[key]}, but ${first.report[key]} in ${first.file}; ` +
            "all shards must come from the same sweep",
        );
      }
    }
    if (shard.of !== first.report.shard?.of || shard.runs !== first.report.shard.runs) {
      throw usageError(`${file}: belongs to a different sweep from ${first.file}`);
    }
    for (const key of Object.keys(inputNames) as (keyof Inputs)[]) {
      if (shard.inputs?.[key] === first.report.shard.inputs?.[key]) continue;
      throw usageError(
        `${file}: has a different ${inputNames[key]} from ${first.file}; run one of them again`,
      );
    }
    seen.set(shard.index, file);
    wallMs += report.wallMs;
    tally.addShard(report);
  }
  const of = first.report.shard?.of ?? 0;
  for (let i = 1; i <= of; i++)
    if (!seen.has(i)) throw usageError(`shard ${i} of ${of} is missing`);
  const { scenario, seed, store, nodes } = first.report;
  return tally.report({ scenario, seed, store, nodes }, wallMs, null);
}

export function isShardReport(json: unknown): json is SweepReport {
  if (typeof json !== "object" || json === null) return false;
  const report = json as Partial<SweepReport>;
  return (
    typeof report.runs === "number" &&
    Array.isArray(report.failed) &&
    typeof report.writes === "object" &&
    typeof report.faults === "object" &&
    Array.isArray(report.shard?.samples)
  );
}
