/** A node of a user's protocol during a replay. Its messages, requests and timers are held back until the schedule calls for them. */
import type { Rng } from "../../../core/base/rng.ts";
import { createRng } from "../../../sim/kernel/rng.ts";
import { unreachableAfterUs } from "../../../sim/network/network.ts";
import type { KeyValueDisk } from "../../../sim/protocol/disk.ts";
import type { ProtocolRun } from "../../../sim/protocol/process.ts";
import { type Input, NodeMachine, type Output, type Readings } from "../real/node-machine.ts";
import type { Controls, Order } from "../real/reports.ts";
import { diskOf, hostedStep } from "./hosted-step.ts";
import type { Action, Schedule, Step, Subject } from "./schedule.ts";

type Of<Union, Type> = Extract<Union, { type: Type }>;

export interface HeldMessage {
  readonly input: Of<Input, "message">;
  readonly action: Of<Action, "message">;
  /** The number of the step that has sent it. */
  readonly sentIn: number;
  readonly leavesUs: number;
}

export interface HeldTimer {
  readonly input: Of<Input, "timer" | "unreachable">;
  readonly dueUs: number;
  /** The number of the node's first step since the timer has been due. */
  overdueIn?: number;
}

export class HeldNode implements Controls {
  readonly n: number;
  readonly messages: HeldMessage[] = [];
  readonly requests: Of<Input, "request">[] = [];
  /** The pending input that starts the node's process; null unless it is about to start. */
  start: Of<Input, "start"> | null = null;
  /** When its latest step ends. */
  busyUntilUs = 0;
  readonly #subject: Subject;
  readonly #wallMs: number;
  #disk: KeyValueDisk;
  #machine: NodeMachine | null = null;
  #timers: HeldTimer[] = [];
  #boots = 0;
  #clockOffsetUs = 0;

  constructor(n: number, subject: Subject, { disk, wallMs }: Schedule["machines"][number]) {
    this.n = n;
    this.#subject = subject;
    this.#disk = diskOf(disk);
    this.#wallMs = wallMs;
  }

  get isRunning(): boolean {
    return this.#machine !== null;
  }

  /** The pending timers, sorted by the time at which they are due. */
  get timers(): readonly HeldTimer[] {
    return this.#timers;
  }

  order(order: Order): void {
    if (order.type === "start") this.start = order;
    else if (order.type === "request") this.requests.push(order);
  }

  kill(losesDisk: boolean): void {
    this.#machine = null;
    this.start = null;
    this.#timers = [];
    this.requests.length = 0;
    if (losesDisk) this.#disk = diskOf([]);
  }

  /** A protocol must learn that a reliable message was lost. A recorded step usually tells it sooner. */
  lose(to: number, nowUs: number): void {
    this.#timers.push({
      input: { type: "unreachable", to },
      dueUs: nowUs + 2 * unreachableAfterUs,
    });
    this.#timers.sort((a, b) => a.dueUs - b.dueUs);
  }

  handle(step: Step, input: Input, nowUs: number): Output {
    if (step.type === "start") this.#boot((step.clockUs ?? 0) - nowUs);
    const machine = this.#machine as NodeMachine;
    if (step.killedAfterWrites !== undefined) {
      const disk = this.#disk;
      // The machine goes on writing to the former disk.
      this.#disk = diskOf(disk.keys().map((key) => [key, disk.get(key) as string]));
    }
    this.busyUntilUs = nowUs + (step.took?.us ?? 0);
    const output = hostedStep(machine, this.n, input, this.#readings(step, nowUs));
    for (const [key, value] of output.writes.slice(0, step.killedAfterWrites ?? 0))
      this.#disk.write(key, value);
    for (const { token, delayMs } of output.timers) {
      const dueUs = this.busyUntilUs + Math.ceil(delayMs * 1000);
      this.#timers.push({ input: { type: "timer", token }, dueUs });
    }
    const isPending = ({ input: held }: HeldTimer): boolean =>
      held.type === "timer"
        ? held !== input && machine.hasTimer(held.token)
        : input.type !== "unreachable" || input.to !== held.to;
    this.#timers = this.#timers.filter(isPending).sort((a, b) => a.dueUs - b.dueUs);
    return output;
  }

  #boot(clockOffsetUs: number): void {
    const { module, scenario, seed } = this.#subject;
    const boot = this.#boots++ * scenario.nodes.length + this.n;
    const options = { n: this.n, boot, seed, scenario, disk: this.#disk };
    this.#machine = new NodeMachine(module.protocol as ProtocolRun["make"], options);
    this.#clockOffsetUs = clockOffsetUs;
    this.start = null;
  }

  /** The clocks and random numbers of a step. Its random numbers depend only on the step, so removing others does not change them. */
  #readings({ id, random, took }: Step, nowUs: number): Readings {
    let drawn = 0;
    let more: Rng | undefined;
    const clock = (readAtUs: readonly number[] = []): (() => number) => {
      let read = 0;
      let us = 0;
      return () => {
        us = Math.min(took?.us ?? 0, Math.max(us, readAtUs[read++] ?? 0));
        return nowUs + us;
      };
    };
    const monotonicUs = clock(took?.monotonicAtUs);
    const wallUs = clock(took?.wallAtUs);
    return {
      monotonicUs: () => monotonicUs() + this.#clockOffsetUs,
      wallMs: () => Math.floor((Math.round(this.#wallMs * 1000) + wallUs()) / 1000),
      random: () => random?.[drawn++] ?? (more ??= createRng(`step/${id}`)).unit(),
    };
  }
}
