/**
 * Schedules the work of a simulated process. Each item keeps it busy for a while, and items that
 * arrive meanwhile are queued (`waiting.ts`).
 */
import type { Event } from "../../core/node/event.ts";
import { evFree } from "../kernel/event-kinds.ts";
import type { Kernel } from "../kernel/kernel.ts";
import type { Packet } from "../network/packet.ts";
import type { Processor } from "./processor.ts";
import type { Read, Task } from "./task.ts";
import { type Item, Waiting } from "./waiting.ts";
import type { HostWorld } from "./world-port.ts";

export type RunState = "running" | "paused" | "crashed" | "left";

interface NodeState {
  readonly n: number;
  readonly boot: number;
  readonly runState: RunState;
  readonly slowFactor: number;
  readonly processor: Processor | null;
  /** Whether the node's input is blocked. */
  readonly blocked: boolean;
}

export class EventLoop {
  /** While set, nothing is handled: the process waits for its disk, or is about to crash. */
  isHeld = false;
  readonly #node: NodeState;
  readonly #handle: (item: Item) => void;
  readonly #kernel: Kernel;
  /** For every node, the time until which it is busy. */
  readonly #busyUntilUs: number[];
  readonly #waiting = new Waiting();
  /** The number of items in `#waiting`. Usually 0, which saves looking at the queues. */
  #queued = 0;
  #freeScheduled = false;

  constructor(world: HostWorld, node: NodeState, handle: (item: Item) => void) {
    this.#node = node;
    this.#handle = handle;
    this.#kernel = world.kernel;
    this.#busyUntilUs = world.busyUntilUs;
  }

  get busyUntilUs(): number {
    return this.#busyUntilUs[this.#node.n] as number;
  }

  /** Whether an item may be handled at once, without being queued. */
  get isFree(): boolean {
    const node = this.#node;
    return (
      node.runState === "running" &&
      !this.isHeld &&
      this.#kernel.nowUs >= this.busyUntilUs &&
      (this.#queued === 0 || this.#waiting.isIdle(node.blocked))
    );
  }

  start(): void {
    this.isHeld = false;
    this.#busyUntilUs[this.#node.n] = this.#kernel.nowUs;
    this.#freeScheduled = false;
  }

  /** Empties the queues, calling `lost` for every item. */
  stop(lost: (item: Item) => void): void {
    this.#queued = 0;
    this.#waiting.clear(lost);
  }

  /** Resumes after a pause. Input that has arrived is handled before the timers. */
  resume(): void {
    this.#waiting.beginRound();
    this.drain();
  }

  /** Call when the busy time is over. */
  free(): void {
    this.#freeScheduled = false;
    this.drain(true);
  }

  /** Keeps the process busy for longer. */
  spend(us: number): void {
    const { n, slowFactor, processor } = this.#node;
    const from = Math.max(this.busyUntilUs, this.#kernel.nowUs);
    this.#busyUntilUs[n] = processor?.run(from, us * slowFactor) ?? from + us * slowFactor;
  }

  /** Returns false if the queue is full. */
  addPacket(packet: Packet): boolean {
    if (!this.#waiting.addPacket(packet)) return false;
    this.#queued++;
    return true;
  }

  /** Returns false if the queue is full. */
  addTask(task: Task | Read): boolean {
    if (!this.#waiting.addTask(task)) return false;
    this.#queued++;
    return true;
  }

  /** Takes the transaction that waits right behind the one being handled, if the process can go on. */
  nextTask(): Task | undefined {
    if (this.#node.runState !== "running" || this.isHeld) return undefined;
    const task = this.#waiting.nextTask();
    if (task !== undefined) this.#queued--;
    return task;
  }

  addSignal(event: Event): void {
    this.#waiting.addSignal(event);
    this.#queued++;
  }

  addTimer(token: number): void {
    this.#waiting.addTimer(token);
    this.#queued++;
  }

  /**
   * Handles queued work until there is none or the process is busy.
   * @param last the caller has nothing more to do at this instant, so the clock may skip ahead to when it is free.
   */
  drain(last = false): void {
    const node = this.#node;
    const { blocked } = node;
    while (node.runState === "running" && !this.isHeld) {
      const { busyUntilUs } = this;
      if (this.#kernel.nowUs < busyUntilUs) {
        if (this.#freeScheduled || this.#waiting.isIdle(blocked)) return;
        if (last && this.#kernel.skipTo(busyUntilUs)) continue;
        this.#freeScheduled = true;
        this.#kernel.schedule(busyUntilUs, evFree, node.n, 0, node.boot, null);
        return;
      }
      const item = this.#waiting.next(blocked);
      if (item === undefined) return;
      this.#queued--;
      this.#handle(item);
    }
  }
}
