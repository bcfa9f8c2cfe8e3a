/**
 * A run on real nodes. It is the simulator's own `Run`, held to the real clock, with a `RemoteNode` in each node's
 * place. So clients, nemesis, properties, checker and trace are the same code as in a simulation.
 */
import type { RunResult } from "../../../sim/measure/result.ts";
import { Run, type RunOptions } from "../../../sim/run/run.ts";
import type { Scenario } from "../../../sim/scenario/scenario.ts";
import { machineMs } from "../../base/process/clock.ts";
import { Alarm } from "./alarm.ts";
import { MessageLog } from "./message-log.ts";
import { RemoteNode } from "./remote-node.ts";
import type { Link, Report } from "./reports.ts";

/** The run's phases change without an event. */
const pollMs = 20;

/** Closes the links, however the run ends. @param interrupted ends the run if it is rejected */
export async function runReal(
  scenario: Scenario,
  options: RunOptions,
  links: readonly Link[],
  interrupted: Promise<never>,
): Promise<RunResult> {
  let real: RealRun | undefined;
  try {
    const opened = links.map((link, n) =>
      link.open((atMs, reports) => real?.hear(n, atMs, reports)),
    );
    await Promise.race([Promise.all(opened), interrupted]);
    real = new RealRun(scenario, options, links);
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
  readonly #run: Run;
  readonly #nodes: readonly RemoteNode[];
  readonly #messages: MessageLog;
  readonly #heard: { readonly atMs: number; readonly enter: () => void }[] = [];

  constructor(scenario: Scenario, options: RunOptions, links: readonly Link[]) {
    this.#run = new Run(
      scenario,
      options,
      (run, parts) => new RemoteNode(run, parts, links[parts[1]] as Link),
    );
    const { world } = this.#run;
    this.#nodes = world.nodes as RemoteNode[];
    this.#messages = new MessageLog(world);
    this.alarm.ring();
  }

  hear(n: number, atMs: number, reports: readonly Report[]): void {
    const node = this.#nodes[n] as RemoteNode;
    const { boot } = node;
    for (const report of reports) {
      const enter = (): void => {
        if (report.type !== "failed" && (node.boot !== boot || !node.up)) return;
        if ("message" in report) this.#messages.take(report);
        else node.take(report);
      };
      // A call ends when its client has the reply.
      this.#heard.push({ atMs: report.type === "reply" ? machineMs() : atMs, enter });
    }
    this.alarm.ring();
  }

  /** A call's recorded span contains its real one, so the checker never sees an order that did not hold. */
  #step(): number {
    const run = this.#run;
    const { world, phase } = run;
    // A step ends with the faults, so that the nodes are asked before any final check.
    const endUs = phase === "faults" ? Math.ceil(run.scenario.durationMs * 1000) : Infinity;
    const nowUs = Math.min(this.#usOf(machineMs()), endUs);
    world.kernel.postpone(nowUs);
    for (const { atMs, enter } of this.#heard.splice(0).sort((a, b) => a.atMs - b.atMs))
      world.after(this.#usOf(atMs) - run.nowUs, enter);
    if (run.step(nowUs)) {
      this.alarm.stop();
      this.result.resolve(run.result());
      return Infinity;
    }
    for (const node of this.#nodes) {
      node.tellCuts();
      if (run.phase !== phase) node.awaitAnswer();
    }
    return Math.min(pollMs, (world.kernel.nextUs - this.#usOf(machineMs())) / 1000);
  }

  #usOf(atMs: number): number {
    return Math.ceil((atMs - this.#beganMs) * 1000);
  }
}
