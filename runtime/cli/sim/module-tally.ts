/** The part of a sweep's report about SQL errors and a module. It does not depend on the order of the runs. */
import type { RunResult } from "../../../sim/measure/result.ts";
import { median } from "../common/format.ts";

export interface ModuleTotals {
  readonly ownProtocol?: true;
  /** The most frequent reasons why transactions and queries failed. */
  readonly errors?: readonly ErrorTotal[];
  readonly calls?: Readonly<Record<"made" | "ok" | "failed" | "unanswered", number>>;
  readonly filteredBy?: RunResult["filteredBy"];
  /** For each `sometimes` property, the number of runs in which it was true. */
  readonly sometimes?: Readonly<Record<string, number>>;
  /** Computed over the runs that have a value; null if none has. A shard also has the `values`. */
  readonly metrics?: Readonly<Record<string, MetricSummary | null>>;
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
  readonly values?: readonly number[];
}

const maxErrors = 20;

export class ModuleTally {
  readonly #errors = new Map<string, ErrorTotal>();
  readonly #sometimes = new Map<string, number>();
  readonly #filteredBy = new Map<string, number>();
  readonly #metrics = new Map<string, number[]>();
  #calls: ModuleTotals["calls"];
  #isOwn = false;

  /** Adds a run, or the report of a shard. */
  add({
    errors,
    calls,
    filteredBy,
    sometimes,
    metrics,
    ownProtocol,
  }: RunResult | ModuleTotals): void {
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
    for (const [name, count] of Object.entries(filteredBy ?? {})) {
      this.#filteredBy.set(name, (this.#filteredBy.get(name) ?? 0) + count);
    }
    for (const [name, runs] of Object.entries<number | boolean>(sometimes ?? {})) {
      this.#sometimes.set(name, (this.#sometimes.get(name) ?? 0) + Number(runs));
    }
    for (const [name, value] of Object.entries<number | MetricSummary | null>(metrics ?? {})) {
      const values = this.#metrics.get(name) ?? [];
      for (const one of typeof value === "number" ? [value] : (value?.values ?? []))
        values.push(one);
      this.#metrics.set(name, values);
    }
  }

  totals(isShard: boolean): ModuleTotals {
    const errors = [...this.#errors.values()]
      .toSorted((a, b) => b.count - a.count || (a.error < b.error ? -1 : 1))
      .slice(0, isShard ? undefined : maxErrors);
    const metrics = Array.from(this.#metrics, ([name, all]) => {
      const values = all.toSorted((a, b) => a - b);
      const summary = { median: median(values), least: values[0], most: values.at(-1) };
      return [name, values.length === 0 ? null : { ...summary, ...(isShard ? { values } : {}) }];
    });
    return {
      ...(this.#isOwn ? { ownProtocol: true } : {}),
      ...(errors.length === 0 ? {} : { errors }),
      ...(this.#calls === undefined ? {} : { calls: this.#calls }),
      ...(this.#filteredBy.size === 0
        ? {}
        : {
            filteredBy: Object.fromEntries(
              [...this.#filteredBy].toSorted(([a], [b]) => (a < b ? -1 : 1)),
            ),
          }),
      ...(this.#sometimes.size === 0 ? {} : { sometimes: Object.fromEntries(this.#sometimes) }),
      ...(metrics.length === 0 ? {} : { metrics: Object.fromEntries(metrics) }),
    };
  }
}

/** The names of the `sometimes` properties that were never true in any run. */
export function neverHappened({ sometimes = {} }: ModuleTotals): string[] {
  return Object.keys(sometimes).filter((name) => sometimes[name] === 0);
}
