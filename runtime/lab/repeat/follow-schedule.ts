/**
 * Runs a user's protocol by a schedule (the order in which nodes handle messages, timers and requests), for `patina repeat`. A
 * step that cannot be taken is skipped, and steps are added where the run would otherwise be impossible: a node starts before it
 * does anything, its timers fire, and reliable messages keep their order.
 */
import { isObject } from "../../../core/base/is-object.ts";
import { ModuleRun } from "../../../sim/module/module-run.ts";
import type { Run } from "../../../sim/run/run.ts";
import { parseExact } from "../../../sim/scenario/json-values.ts";
import type { PlannedCall } from "../../../sim/scenario/scenario.ts";
import { hasServed } from "../../../sim/shrink/shrink.ts";
import { HeldCluster, type Observers } from "./held-cluster.ts";
import type { HeldMessage, HeldNode, HeldTimer } from "./held-node.ts";
import { guardedSteps } from "./repeat-nodes.ts";
import { momentUs, type Schedule, type Step, type Subject } from "./schedule.ts";

export interface Followed {
  readonly run: Run;
  /** The schedule, with the steps as they were actually taken. */
  readonly schedule: Schedule;
  /** The number of steps, including those after the schedule's end. */
  readonly work: number;
}

/** The time that a message takes after the schedule has ended. */
const calmLatencyUs = 500;
/** How long a step waits for the request of a module's own client. */
const clientPatienceUs = 1_000_000;

export function followSchedule(
  subject: Subject,
  schedule: Schedule,
  observers: Observers = {},
): Followed {
  const cluster = new HeldCluster(subject, schedule, observers);
  const { run, taken } = cluster;
  const follower = new Follower(cluster);
  const repeatWhile = (more: () => boolean): void => {
    const some = (): boolean => {
      for (let i = 0; i < guardedSteps; i++) if (cluster.isOver || !more()) return false;
      return true;
    };
    while (subject.guard(some, () => `protocol on n${taken.at(-1)?.n}, in step ${taken.length}`));
  };
  const left = schedule.steps.toReversed();
  repeatWhile(() => left.length > 0 && follower.take(left.pop() as Step));
  const steps = [...taken];
  cluster.isScheduled = false;
  run.step(Math.max(run.nowUs, ...cluster.nodes.map(({ busyUntilUs }) => busyUntilUs)));
  if (schedule.continues) {
    follower.endFaults(subject);
    repeatWhile(() => follower.takeAllDue());
  } else follower.checkCalls();
  if (!run.done)
    run.world.trace.write({ t: run.nowUs, k: "end", converged: !run.world.broken, hash: "" });
  return { run, schedule: { ...schedule, steps }, work: taken.length };
}

class Follower {
  readonly #cluster: HeldCluster;
  readonly #run: Run;
  readonly #workload: ModuleRun["workload"];

  constructor(cluster: HeldCluster) {
    this.#cluster = cluster;
    this.#run = cluster.run;
    this.#workload =
      cluster.run.world.checks.find((check) => check instanceof ModuleRun)?.workload ?? null;
  }

  /** Returns false if the schedule's time is over. */
  take(step: Step): boolean {
    const node = this.#cluster.nodes[step.n] as HeldNode;
    if (!this.#waitUntil(Math.max(this.#run.nowUs + step.afterUs, node.busyUntilUs))) return false;
    if (step.type === "message") this.#receive(node, step);
    else if (step.type === "start") this.#start(node, step);
    else if (step.type === "crash") {
      if (node.isRunning || step.losesDisk) this.#cluster.crash(step, step.losesDisk);
    } else if (step.type === "request") this.#request(node, step);
    else if (step.type === "unreachable") {
      this.#fireOverdue(node, step);
      this.#cluster.handle(node, step, { type: "unreachable", to: step.to });
    } else {
      this.#start(node);
      const timer = node.timers.find(({ input }) => input.type === "timer");
      if (timer !== undefined && this.#waitUntil(timer.dueUs))
        this.#cluster.handle(node, step, timer.input);
    }
    return true;
  }

  /** Runs the workload's checker, which holds for any part of a run. */
  checkCalls(): void {
    this.#run.step(this.#run.nowUs + momentUs);
    // A fixed protocol may refuse all the calls that shrinking has left, and there is then nothing to check.
    if (!this.#cluster.isOver && hasServed(this.#run)) this.#workload?.atEnd();
  }

  /** Restarts the nodes. Only the real run's permanent faults apply from here on. */
  endFaults({ scenario }: Subject): void {
    this.#run.faults.liftAll();
    for (const fault of scenario.faults) if (fault.stays === true) this.#run.faults.inject(fault);
  }

  /** Handles all messages, timers and requests that are due, once the schedule has ended. Returns false when the run is over. */
  takeAllDue(): boolean {
    const cluster = this.#cluster;
    const run = this.#run;
    const before = cluster.taken.length;
    const nodes = cluster.nodes.filter(({ n }) => run.world.nodes[n]?.runState === "running");
    for (const node of nodes) {
      this.#start(node);
      for (const held of node.messages.filter(({ sentIn }) => sentIn <= before))
        cluster.deliver(node, held);
      for (const timer of node.timers.filter(({ dueUs }) => dueUs <= run.nowUs))
        this.#fire(node, timer);
      for (const request of node.requests.splice(0))
        cluster.handle(node, cluster.newStep(node, request), request);
    }
    const dueUs = nodes.map(({ messages, timers }) =>
      messages.length > 0 ? 0 : (timers[0]?.dueUs ?? Infinity),
    );
    // The run's phases change without an event.
    const nextUs = Math.min(...dueUs, run.world.kernel.nextUs, run.nowUs + 10_000);
    return !run.step(Math.max(nextUs, run.nowUs + calmLatencyUs));
  }

  #waitUntil(us: number): boolean {
    if (us >= this.#run.scenario.durationMs * 1000) return false;
    return !this.#run.step(Math.max(us, this.#run.nowUs));
  }

  #start(node: HeldNode, step?: Step): void {
    if (node.isRunning) return;
    this.#run.faults.inject({ kind: "restart", atMs: this.#run.nowUs / 1000, node: node.n });
    if (node.start !== null)
      this.#cluster.handle(
        node,
        step ?? this.#cluster.newStep(node, { type: "start" }),
        node.start,
      );
  }

  #fire(node: HeldNode, { input }: HeldTimer): void {
    const action = input.type === "timer" ? { type: input.type } : input;
    this.#cluster.handle(node, this.#cluster.newStep(node, action), input);
  }

  /**
   * Fires the overdue timers that must precede a step. A node that had no steps counts as paused, so, as in the simulator, only
   * the messages that it has missed may come first. Otherwise it could act on a lease that a timer should have ended.
   */
  #fireOverdue(node: HeldNode, { waitedUs = 0 }: Step, message?: HeldMessage): void {
    const comesFirst = ({ dueUs, overdueIn = Infinity }: HeldTimer): boolean =>
      dueUs < this.#run.nowUs - waitedUs && (message === undefined || message.sentIn >= overdueIn);
    while (!this.#cluster.isOver && node.timers[0] !== undefined && comesFirst(node.timers[0]))
      this.#fire(node, node.timers[0]);
  }

  #receive(node: HeldNode, step: Extract<Step, { type: "message" }>): void {
    const link = node.messages.filter(({ action }) => action.from === step.from);
    const wanted =
      link.find(({ action }) => action.cause === step.cause && action.nth === step.nth) ??
      link.findLast(({ action }) => action.kind === step.kind);
    if (wanted === undefined || !this.#waitUntil(wanted.leavesUs)) return;
    this.#start(node);
    for (const held of link.slice(0, link.indexOf(wanted) + 1)) {
      if (held !== wanted && !(held.input.message.reliable && wanted.input.message.reliable))
        continue;
      this.#fireOverdue(node, step, held);
      this.#cluster.deliver(node, held, held === wanted ? step : undefined);
    }
  }

  #request(node: HeldNode, step: Extract<Step, { type: "request" }>): void {
    const run = this.#run;
    const { client = `http${step.id}`, data, readOnly } = step;
    const place = (): number => node.requests.findIndex((request) => request.client === client);
    const isScripted = Object.keys(run.scenario.clients ?? {}).some(
      (name) => client === name || client.startsWith(`${name}/`),
    );
    this.#start(node);
    if (isScripted) {
      const untilUs = run.nowUs + clientPatienceUs;
      const { kernel } = run.world;
      while (place() < 0 && kernel.nextUs <= untilUs && this.#waitUntil(kernel.nextUs));
    }
    this.#fireOverdue(node, step);
    if (!isScripted) {
      const request = parseExact(data) as PlannedCall["request"];
      const isCall = isObject(request) && this.#workload?.ask({ client, node: node.n, request });
      // No client of the run waits for a request with this id.
      if (isCall !== true) node.order({ type: "request", id: 0, client, data, readOnly });
    }
    const [input] = place() < 0 ? [] : node.requests.splice(place(), 1);
    if (input !== undefined) this.#cluster.handle(node, step, input);
  }
}
