/** Totals the SQL errors and the results of a user's module over a sweep (many simulated runs), regardless of their order. */
import { addDetection, type DetectionReport } from "../../../sim/measure/detection.ts";
import { countUntested, type UntestedCounts } from "../../../sim/measure/untested.ts";
import type { RunResult } from "../../../sim/measure/result.ts";
import { mergeOutcomes, type Outcomes } from "../../../sim/module/outcomes.ts";
import { TimerCounts } from "../../../sim/protocol/timer-counts.ts";
import type { Lines } from "../../lab/run/protocol-files.ts";
import { median } from "../common/format.ts";
import { addLasting, type LastingCounts } from "./lasting-tally.ts";

export interface ModuleTotals {
  readonly ownProtocol?: true;
  /** The most frequent reasons why transactions and queries failed. */
  readonly errors?: readonly ErrorTotal[];
  readonly calls?: Readonly<Record<"made" | "ok" | "failed" | "unanswered", number>>;
  readonly filteredBy?: RunResult["filteredBy"];
  /** For each `sometimes` property, the number of runs in which it was true. */
  readonly sometimes?: Readonly<Record<string, number>>;
  readonly outcomes?: Outcomes;
  /** Each metric over the runs that have a value; null if none has. A shard (part of a sweep) keeps all `values`, for merging. */
  readonly metrics?: Readonly<Record<string, MetricSummary | null>>;
  /** A workload's availability, latencies and messages per call, summarized like `metrics`. */
  readonly workload?: Readonly<Record<string, MetricSummary | null>>;
  /** How many runs were vacuous (tested nothing), by reason. */
  readonly untested?: UntestedCounts;
  readonly timers?: RunResult["timers"];
  /** How many runs were lengthened to outlast one of the protocol's timeouts, and the longest such timeout. */
  readonly stretched?: { readonly runs: number; readonly longestMs: number };
  /** The lines of a protocol's files that no run executed. */
  readonly unreachedLines?: Lines;
  readonly detection?: DetectionReport;
  readonly builtInDetection?: DetectionReport;
  readonly lasting?: LastingCounts;
  /** How many runs had each warning. */
  readonly warned?: Readonly<Record<string, number>>;
}

interface ErrorTotal {
  readonly error: string;
  readonly code: string;
  readonly count: number;
}

interface MetricSummary {
  readonly median: number;
  readonly least: number;
  readonly most: number;
  /** How many runs have no value; absent if all have one. */
  readonly leftOut?: number;
  readonly values?: readonly number[];
}

const maxErrors = 20;
const workloadMeasures = ["availability", "medianMs", "p99Ms", "messagesPerOp"] as const;

export class ModuleTally {
  readonly #errors = new Map<string, ErrorTotal>();
  readonly #sometimes = new Map<string, number>();
  readonly #filteredBy = new Map<string, number>();
  readonly #metrics = new Map<string, number[]>();
  #calls: ModuleTotals["calls"];
  readonly #workload = new Map<string, number[]>();
  readonly #warned = new Map<string, number>();
  #untested: UntestedCounts = {};
  readonly #timers = new TimerCounts();
  readonly #stretched = { runs: 0, longestMs: 0 };
  readonly #unreached = new Map<string, readonly number[]>();
  #detection: DetectionReport | undefined;
  #builtInDetection: DetectionReport | undefined;
  #lasting: LastingCounts | undefined;
  #outcomes: Outcomes = {};
  #isOwn = false;

  /** Adds a run, or the report of a shard. */
  add(part: RunResult | ModuleTotals): void {
    const { errors, calls, filteredBy, sometimes, metrics, workload, ownProtocol } = part;
    this.#untested = countUntested(this.#untested, part.untested);
    const warned =
      "traceHash" in part
        ? part.warnings?.map((text) => [text, 1] as const)
        : Object.entries(part.warned ?? {});
    addCounts(this.#warned, warned ?? []);
    this.#addReach(part);
    this.#outcomes = mergeOutcomes(this.#outcomes, part.outcomes);
    if ("lasting" in part) this.#lasting = addLasting(this.#lasting, part.lasting);
    this.#detection = addDetection(this.#detection, part.detection);
    this.#builtInDetection = addDetection(this.#builtInDetection, part.builtInDetection);
    this.#isOwn ||= ownProtocol === true;
    for (const { error, code, count } of errors ?? []) {
      this.#errors.set(error, {
        error,
        code,
        count: count + (this.#errors.get(error)?.count ?? 0),
      });
    }
    if (calls !== undefined) {
      const sum = (key: keyof NonNullable<ModuleTotals["calls"]>) =>
        calls[key] + (this.#calls?.[key] ?? 0);
      this.#calls = {
        made: sum("made"),
        ok: sum("ok"),
        failed: sum("failed"),
        unanswered: sum("unanswered"),
      };
    }
    addCounts(this.#filteredBy, Object.entries(filteredBy ?? {}));
    addCounts(this.#sometimes, Object.entries<number | boolean>(sometimes ?? {}));
    for (const [name, value] of Object.entries<number | MetricSummary | null>(metrics ?? {})) {
      gather(this.#metrics, name, value);
    }
    if (workload === undefined) return;
    for (const name of workloadMeasures) gather(this.#workload, name, workload[name] ?? null);
  }

  #addReach(
    part: Pick<RunResult, "stretchMs"> &
      Pick<ModuleTotals, "timers" | "stretched" | "unreachedLines">,
  ): void {
    const { timers = {}, unreachedLines = {}, stretchMs = 0 } = part;
    const { runs, longestMs } = part.stretched ?? {
      runs: Math.sign(stretchMs),
      longestMs: stretchMs,
    };
    this.#stretched.runs += runs;
    this.#stretched.longestMs = Math.max(this.#stretched.longestMs, longestMs);
    for (const [name, count] of Object.entries(timers)) this.#timers.add(name, count);
    for (const [file, lines] of Object.entries(unreachedLines)) {
      const before = new Set(this.#unreached.get(file) ?? lines);
      this.#unreached.set(
        file,
        lines.filter((line) => before.has(line)),
      );
    }
  }

  totals(isShard: boolean, runs: number): ModuleTotals {
    const errors = [...this.#errors.values()]
      .toSorted((a, b) => b.count - a.count || (a.error < b.error ? -1 : 1))
      .slice(0, isShard ? undefined : maxErrors);
    return {
      ...(this.#isOwn ? { ownProtocol: true } : {}),
      ...this.#timers.report(),
      ...(this.#lasting && { lasting: this.#lasting }),
      ...(this.#detection && { detection: this.#detection }),
      ...(this.#builtInDetection && { builtInDetection: this.#builtInDetection }),
      ...(this.#stretched.runs > 0 && { stretched: this.#stretched }),
      ...(this.#unreached.size > 0 && { unreachedLines: Object.fromEntries(this.#unreached) }),
      ...(errors.length === 0 ? {} : { errors }),
      ...(this.#calls === undefined ? {} : { calls: this.#calls }),
      ...(this.#filteredBy.size > 0 && { filteredBy: byName(this.#filteredBy) }),
      ...(this.#sometimes.size === 0 ? {} : { sometimes: Object.fromEntries(this.#sometimes) }),
      ...(Object.keys(this.#outcomes).length > 0 && { outcomes: this.#outcomes }),
      ...(this.#metrics.size > 0 && { metrics: summaries(this.#metrics, isShard, runs) }),
      ...(this.#workload.size > 0 && { workload: summaries(this.#workload, isShard, runs) }),
      ...(Object.keys(this.#untested).length > 0 && { untested: this.#untested }),
      ...(this.#warned.size > 0 && { warned: byName(this.#warned) }),
    };
  }
}

/** `true` counts as 1. */
export function addCounts(
  totals: Map<string, number>,
  counts: Iterable<readonly [string, number | boolean]>,
): void {
  for (const [name, count] of counts) totals.set(name, (totals.get(name) ?? 0) + Number(count));
}

export function byName(counts: ReadonlyMap<string, number>): Record<string, number> {
  return Object.fromEntries([...counts].toSorted(([a], [b]) => (a < b ? -1 : 1)));
}

function gather(
  all: Map<string, number[]>,
  name: string,
  value: number | MetricSummary | null,
): void {
  const values = all.get(name) ?? [];
  for (const one of typeof value === "number" ? [value] : (value?.values ?? [])) values.push(one);
  all.set(name, values);
}

function summaries(
  all: Map<string, number[]>,
  isShard: boolean,
  runs: number,
): ModuleTotals["metrics"] {
  const entries = Array.from(all, ([name, unsorted]) => {
    if (unsorted.length === 0) return [name, null];
    const values = unsorted.toSorted((a, b) => a - b);
    const summary = { median: median(values), least: values[0], most: values.at(-1) };
    const leftOut = runs - values.length;
    return [name, { ...summary, ...(leftOut > 0 && { leftOut }), ...(isShard && { values }) }];
  });
  return Object.fromEntries(entries);
}

/** The names of the `sometimes` properties that were never true in any run. */
export function neverHappened({ sometimes = {} }: ModuleTotals): string[] {
  return Object.keys(sometimes).filter((name) => sometimes[name] === 0);
}
