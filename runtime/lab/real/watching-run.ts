/**
 * Tests real nodes with the simulator's own `Run`, with a `RemoteNode` in each node's place. Clients, faults, properties, checker
 * and trace are thus the same code as in a simulation. It reads no clock, so its seed and its method calls determine the run.
 */
import { crc32 } from "node:zlib";
import type { SimModule } from "../../../sim/module/api.ts";
import { Run, type RunOptions } from "../../../sim/run/run.ts";
import { random } from "../../../sim/search/random.ts";
import type { Scenario } from "../../../sim/scenario/scenario.ts";
import { MessageLog } from "./message-log.ts";
import { RemoteNode } from "./remote-node.ts";
import type { Controls, Report } from "./reports.ts";

const needNodes = ["faults", "filters", "always", "eventually", "sometimes", "metrics"];

/** The part of a module that works over HTTP, where a run sees only replies. */
export function clientsOnly(module: SimModule): SimModule {
  return Object.fromEntries(Object.entries(module).filter(([key]) => !needNodes.includes(key)));
}

export class WatchingRun {
  readonly run: Run;
  readonly messages: MessageLog;
  /** A checksum of all commands sent to the nodes so far. A replay compares it with the recording to detect divergence. */
  orders = 0;
  readonly #nodes: readonly RemoteNode[];
  readonly #heard: { readonly atUs: number; readonly enter: () => void }[] = [];

  /** @param controls by node; without them, orders are only counted */
  constructor(scenario: Scenario, options: RunOptions, controls: readonly Controls[] = []) {
    // Always the strategy `random`: a recording replays only with the strategy that made it, and the others must delay single
    // messages.
    this.run = new Run(scenario, { ...options, strategy: random }, (run, parts) => {
      const [, n] = parts;
      return new RemoteNode(run, parts, {
        order: (order) => {
          this.orders = crc32(JSON.stringify([n, order]), this.orders);
          controls[n]?.order(order);
        },
        signal: (name) => controls[n]?.signal?.(name),
        kill: (losesDisk) => controls[n]?.kill?.(losesDisk),
      });
    });
    this.#nodes = this.run.world.nodes as RemoteNode[];
    this.messages = new MessageLog(this.run.world);
  }

  /** Enters a report at the run's present time. */
  enter(n: number, report: Report): void {
    if ("message" in report) this.messages.take(report);
    else this.#nodes[n]?.take(report);
  }

  /** Keeps reports, which were made at `atUs`, for the next `advance`. */
  hear(n: number, atUs: number, heardUs: number, reports: readonly Report[]): void {
    const node = this.#nodes[n] as RemoteNode;
    const { boot } = node;
    for (const report of reports) {
      const enter = (): void => {
        if (report.type === "failed" || (node.boot === boot && node.up)) this.enter(n, report);
      };
      // A call ends when its client has the reply.
      this.#heard.push({ atUs: report.type === "reply" ? heardUs : atUs, enter });
    }
  }

  /**
   * Applies the reports heard so far, and advances the run to `toUs`. A call's recorded interval contains its real one, so the
   * checker never sees a real-time order that did not hold.
   */
  advance(toUs: number): void {
    const { run } = this;
    const { world, phase } = run;
    // A step ends with the faults, so that the nodes are asked before any final check.
    const endUs = phase === "faults" ? Math.ceil(run.scenario.durationMs * 1000) : Infinity;
    const nowUs = Math.min(toUs, endUs);
    world.kernel.postpone(nowUs);
    for (const { atUs, enter } of this.#heard.splice(0).sort((a, b) => a.atUs - b.atUs))
      world.after(atUs - run.nowUs, enter);
    if (run.step(nowUs)) return;
    for (const node of this.#nodes) {
      node.tellCuts();
      if (run.phase !== phase) node.awaitAnswer();
    }
  }
}
