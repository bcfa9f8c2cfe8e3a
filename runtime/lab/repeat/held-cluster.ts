/** A cluster for replaying a schedule under the simulator's clients and checks. Its nodes act only when given a step (`HeldNode`). */
import type { Run } from "../../../sim/run/run.ts";
import type { Input, Output } from "../real/node-machine.ts";
import type { Report } from "../real/reports.ts";
import { WatchingRun } from "../real/watching-run.ts";
import { type HeldMessage, HeldNode } from "./held-node.ts";
import { copied } from "./hosted-step.ts";
import { inputText } from "./repeat-nodes.ts";
import type { Action, Schedule, Step, Subject } from "./schedule.ts";

export interface Observers {
  readonly trace?: ((line: string) => void) | undefined;
  /** Steps count from 1. */
  readonly beforeStep?: ((step: number) => void) | undefined;
}

export class HeldCluster {
  readonly run: Run;
  readonly nodes: readonly HeldNode[];
  readonly taken: Step[] = [];
  /** False once the schedule has ended. */
  isScheduled = true;
  readonly #watching: WatchingRun;
  readonly #observers: Observers;
  #lastId: number;
  #lastUs = 0;

  constructor(subject: Subject, schedule: Schedule, observers: Observers) {
    const { seed, scenario: real } = subject;
    const use = subject.newModule();
    // The steps take the place of all faults, and of the workload's clients.
    const scripts = Object.keys(use.faults ?? {}).map((name) => `faults.${name}`);
    const { window: _, ...unmeasured } = real;
    const scenario = {
      ...unmeasured,
      durationMs: schedule.durationMs,
      faults: [],
      off: [...(real.off ?? []), ...scripts],
      ...(use.workload !== undefined && { calls: [] }),
      ...(schedule.shrunk && { shrunk: true }),
    };
    this.nodes = schedule.machines.map((machine, n) => new HeldNode(n, subject, machine));
    this.#watching = new WatchingRun(scenario, { seed, use, trace: observers.trace }, this.nodes);
    this.#watching.messages.infersLosses = false;
    this.run = this.#watching.run;
    this.#observers = observers;
    this.#lastId = schedule.steps.reduce((last, { id }) => Math.max(last, id), 0);
  }

  get isOver(): boolean {
    return this.run.done || this.run.world.broken;
  }

  /** A step that the schedule does not list. */
  newStep({ n }: HeldNode, action: Action): Step {
    return { ...action, id: ++this.#lastId, n, afterUs: 0 };
  }

  crash(step: Step, losesDisk: boolean): void {
    this.#list(step);
    this.#kill(step.n, losesDisk);
  }

  deliver(node: HeldNode, held: HeldMessage, step = this.newStep(node, held.action)): void {
    node.messages.splice(node.messages.indexOf(held), 1);
    this.handle(node, { ...step, ...held.action }, held.input);
  }

  handle(node: HeldNode, step: Step, input: Input): void {
    const { n } = node;
    const { nowUs, world } = this.run;
    if (this.isOver || (!node.isRunning && input.type !== "start")) return;
    this.#list(step);
    for (const timer of node.timers)
      if (timer.dueUs <= nowUs) timer.overdueIn ??= this.taken.length;
    if (input.type === "message") this.#watching.enter(n, { ...input, type: "received", to: n });
    const output = node.handle(step, input, nowUs);
    if (this.isScheduled && input.type !== "message" && input.type !== "request") {
      const text = inputText(input, output);
      world.trace.write({ t: nowUs, k: "note", n, client: world.nodes[n]?.name, text });
    }
    const isKilled =
      step.killedAfterWrites !== undefined && !output.reports.some(({ type }) => type === "failed");
    if (isKilled) this.#kill(n, false);
    else this.#carryOut(node, step, output);
  }

  #list(step: Step): void {
    const { nowUs } = this.run;
    this.taken.push({ ...step, afterUs: nowUs - this.#lastUs });
    this.#lastUs = nowUs;
    this.#observers.beforeStep?.(this.taken.length);
  }

  #kill(node: number, losesDisk: boolean): void {
    const { faults, nowUs } = this.run;
    faults.inject({ kind: "crash", atMs: nowUs / 1000, node, disk: losesDisk ? "lost" : "kept" });
    // A node that is down already can still lose its disk.
    this.nodes[node]?.kill(losesDisk);
  }

  #carryOut(node: HeldNode, { id: cause, lost = [] }: Step, { reports }: Output): void {
    const { world, nowUs } = this.run;
    const ending: Report[] = [];
    const counts: number[] = [];
    for (const report of reports) {
      if (report.type !== "sent") {
        ending.push(copied(report));
        continue;
      }
      const { from, to, message } = report;
      const nth = counts[to] ?? 0;
      counts[to] = nth + 1;
      const isLost = lost.some(([peer, place]) => peer === to && place === nth);
      const cut = isLost ? "loss" : world.network.cuts.between(from, to);
      ending.push({ ...report, cut });
      if (cut === null) {
        this.nodes[to]?.messages.push({
          input: { type: "message", from, message },
          action: { type: "message", from, kind: message.kind, cause, nth },
          sentIn: this.taken.length,
          leavesUs: node.busyUntilUs,
        });
      } else if (message.reliable) node.lose(to, nowUs);
    }
    const end = (): void => {
      if (node.isRunning) for (const report of ending) this.#watching.enter(node.n, report);
    };
    if (node.busyUntilUs === nowUs) end();
    else world.after(node.busyUntilUs - nowUs, end);
  }
}
