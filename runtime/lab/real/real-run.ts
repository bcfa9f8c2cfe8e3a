/** Tests a user's protocol on real nodes: advances a `WatchingRun` with the real clock, and records its inputs for replay. */
import type { RunResult } from "../../../sim/measure/result.ts";
import type { RunOptions } from "../../../sim/run/run.ts";
import type { Scenario } from "../../../sim/scenario/scenario.ts";
import { machineMs } from "../../base/process/clock.ts";
import { Alarm } from "./alarm.ts";
import type { RecordingFile } from "./recording-file.ts";
import type { Link, Listener } from "./reports.ts";
import { WatchingRun } from "./watching-run.ts";

/** The run must be polled, because its phases change without an event. */
const pollMs = 20;

/** Closes the links, however the run ends. @param interrupted ends the run if it is rejected */
export async function runReal(
  scenario: Scenario,
  options: RunOptions,
  links: readonly Link[],
  recording: RecordingFile | null,
  interrupted: Promise<never>,
): Promise<RunResult> {
  let real: RealRun | undefined;
  try {
    const opened = links.map((link, n) => link.open((...heard) => real?.hear(n, ...heard)));
    await Promise.race([Promise.all(opened), interrupted]);
    real = new RealRun(scenario, options, links, recording);
    return await Promise.race([real.result.promise, interrupted]);
  } finally {
    real?.alarm.stop();
    await Promise.all(links.map((link) => link.close()));
  }
}

class RealRun {
  readonly result = Promise.withResolvers<RunResult>();
  readonly alarm = new Alarm(() => this.#step(), this.result.reject);
  readonly #beganMs = machineMs();
  readonly #watching: WatchingRun;
  /** Its lines are written in batches: they are of use only if the run reaches its end. */
  readonly #recording: RecordingFile | null;

  constructor(
    scenario: Scenario,
    options: RunOptions,
    links: readonly Link[],
    recording: RecordingFile | null,
  ) {
    this.#watching = new WatchingRun(scenario, options, links);
    this.#recording = recording;
    this.alarm.ring();
  }

  hear(n: number, ...[atMs, reports, key]: Parameters<Listener>): void {
    if (this.#watching.run.done) return;
    const atUs = this.#usOf(atMs);
    const heardUs = this.#usOf(machineMs());
    this.#recording?.writeLater({ k: "heard", n, atUs, heardUs, reports: key ?? reports });
    this.#watching.hear(n, atUs, heardUs, reports);
    this.alarm.ring();
  }

  #step(): number {
    const { run, orders } = this.#watching;
    const toUs = this.#usOf(machineMs());
    this.#recording?.writeLater({ k: "advance", toUs, orders });
    this.#watching.advance(toUs);
    if (!run.done)
      return Math.min(pollMs, (run.world.kernel.nextUs - this.#usOf(machineMs())) / 1000);
    this.alarm.stop();
    this.#recording?.write({ k: "end", violations: run.world.violations });
    this.result.resolve(run.result());
    return Infinity;
  }

  #usOf(atMs: number): number {
    return Math.ceil((atMs - this.#beganMs) * 1000);
  }
}
