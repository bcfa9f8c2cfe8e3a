/** Computes the time series of a simulated run (its "course") from the lines of its trace, for the plots of a study. */
import { isObject } from "../../../core/base/is-object.ts";
import type { TraceEvent } from "../../../core/trace/trace-event.ts";

export interface Course {
  readonly stepMs: number;
  /** A value for each whole step of the run, until the scenario's `durationMs`; null where there is none. */
  readonly series: Readonly<Record<string, readonly (number | null)[]>>;
  /** When a fault was in force or a node was down, in seconds. */
  readonly faults: readonly (readonly [from: number, to: number])[];
  /** The number of calls. Redirected calls are not counted, as in the report of a workload. */
  readonly calls: number;
  /** A histogram of the latencies of successful calls, which are rounded to three significant digits. */
  readonly latencies: readonly (readonly [ms: number, count: number])[];
}

/** Besides these, `state.FIELD` is the mean of a number or boolean in the `state()` of the running nodes. */
export const seriesLabels: Readonly<Record<string, string>> = {
  "calls.okPerSec": "calls that succeeded (1/s)",
  "calls.availability": "calls that succeeded (share)",
  "calls.medianMs": "time of a call, median (ms)",
  "calls.p99Ms": "time of a call, 99th percentile (ms)",
  messagesPerSec: "messages (1/s)",
  messagesPerCall: "messages for each successful call",
  states: "different states of the data",
};

const steps = 50;
/** Faults that plots do not shade, as they only begin others or are instant. A crash lasts until its node restarts. */
const unshaded = /^(random|swarm|trigger|crash|restart|join|leave|schema|alter|canary|move)$/;

export class CourseRecorder {
  readonly #stepUs: number;
  readonly #rows: Map<string, number | null>[] = [];
  readonly #startedUs = new Map<number, number>();
  readonly #latencies = new Map<number, number>();
  readonly #hashes = new Map<number, string>();
  readonly #locals = new Map<number, object>();
  readonly #inForce = new Set<string | number>();
  readonly #faults: [number, number][] = [];
  #calls = 0;
  #step = { messages: 0, failed: 0, timesMs: [] as number[] };

  constructor(durationMs: number) {
    this.#stepUs = Math.max(1, Math.floor((durationMs * 1000) / steps));
  }

  readonly take = (line: string): void => {
    const event = JSON.parse(line) as TraceEvent;
    while (this.#rows.length < steps && event.t >= (this.#rows.length + 1) * this.#stepUs)
      this.#endStep();
    if (event.k === "send") this.#step.messages++;
    else if (event.k === "state") this.#hashes.set(event.n, event.hash);
    else if (event.k === "local") {
      this.#hashes.set(event.n, JSON.stringify(event.state));
      if (isObject(event.state)) this.#locals.set(event.n, event.state);
    } else if (event.k === "call") {
      this.#calls++;
      this.#startedUs.set(event.id, event.t);
    } else if (event.k === "answer") this.#answer(event);
    else this.#disturb(event);
  };

  course(): Course {
    const names = new Set(this.#rows.flatMap((row) => [...row.keys()]));
    const series = [...names]
      .filter((name) => this.#calls > 0 || !name.startsWith("calls."))
      .map((name) => [name, this.#rows.map((row) => row.get(name) ?? null)] as const)
      .filter(([, values]) => values.some((value) => value !== null));
    return {
      stepMs: this.#stepUs / 1000,
      series: Object.fromEntries(series),
      faults: this.#faults,
      calls: this.#calls,
      latencies: [...this.#latencies],
    };
  }

  #answer({ t, id, status, redirect }: Extract<TraceEvent, { k: "answer" }>): void {
    const ms = Number(((t - (this.#startedUs.get(id) ?? t)) / 1000).toPrecision(3));
    this.#startedUs.delete(id);
    if (redirect !== undefined) this.#calls--;
    else if (Math.floor(status / 100) !== 2) this.#step.failed++;
    else {
      this.#step.timesMs.push(ms);
      this.#latencies.set(ms, (this.#latencies.get(ms) ?? 0) + 1);
    }
  }

  #disturb(event: TraceEvent): void {
    const inForce = this.#inForce;
    const before = inForce.size;
    if (event.k === "crash" || event.k === "leave")
      for (const states of [this.#hashes, this.#locals]) states.delete(event.n);
    if (event.k === "crash") inForce.add(`n${event.n}`);
    else if (event.k === "restart") inForce.delete(`n${event.n}`);
    else if (event.k === "lift") inForce.delete(event.id);
    else if (event.k === "fault" && !unshaded.test((event.fault as { kind: string }).kind))
      inForce.add(event.id);
    if (before === 0 && inForce.size > 0)
      this.#faults.push([event.t / 1e6, (steps * this.#stepUs) / 1e6]);
    if (before > 0 && inForce.size === 0) (this.#faults.at(-1) as number[])[1] = event.t / 1e6;
  }

  #endStep(): void {
    const { messages, failed, timesMs } = this.#step;
    const [ok, seconds] = [timesMs.sort((a, b) => a - b).length, this.#stepUs / 1e6];
    const row = new Map([
      ["calls.okPerSec", ok / seconds],
      ["calls.availability", ok + failed === 0 ? null : ok / (ok + failed)],
      ["calls.medianMs", timesMs[Math.ceil(0.5 * ok) - 1] ?? null],
      ["calls.p99Ms", timesMs[Math.ceil(0.99 * ok) - 1] ?? null],
      ["messagesPerSec", messages / seconds],
      ["messagesPerCall", ok === 0 ? null : messages / ok],
      ["states", new Set(this.#hashes.values()).size || null],
    ]);
    const fields = [...this.#locals.values()]
      .flatMap((state) => Object.entries(state))
      .filter(([, value]) => typeof value === "number" || typeof value === "boolean");
    for (const [name, all] of Map.groupBy(fields, ([field]) => `state.${field}`))
      row.set(name, all.reduce((sum, [, value]) => sum + Number(value), 0) / all.length);
    this.#rows.push(row);
    this.#step = { messages: 0, failed: 0, timesMs: [] };
  }
}
