/**
 * One simulated process, which can be busy, slow, paused, blocked or dead. It runs a program: Patina's replica, the
 * membership protocol alone, or a module's protocol. Like an event loop, each round handles arrived packets before due
 * timers, so a process that was frozen reads the messages it missed before its timeouts fire.
 */
import { emptyList } from "../../core/base/arrays.ts";
import { assert } from "../../core/base/assert.ts";
import type { Effect, Event, Now, Plane } from "../../core/node/event.ts";
import { evTimer } from "../kernel/event-kinds.ts";
import type { Kernel } from "../kernel/kernel.ts";
import { Packet, planes } from "../network/packet.ts";
import * as cost from "./costs.ts";
import { EventLoop, type RunState } from "./event-loop.ts";
import { answers, discardEffects, message, now, out, timer } from "./handler.ts";
import type { Processor } from "./processor.ts";
import { Sender } from "./sender.ts";
import type { Read, Task } from "./task.ts";
import { type Item, Signal } from "./waiting.ts";
import type { WallClock } from "./wall-clock.ts";
import type { HostWorld } from "./world-port.ts";

/** The most transactions in a real node's group commit. */
const maxGroupSize = 64;

export interface Program {
  handle(now: Now, event: Event, out: Effect[]): void;
}

export abstract class Host {
  readonly n: number;
  readonly clock: WallClock;
  readonly sender: Sender;
  /** How many times the process was started. */
  boot = 0;
  runState: RunState = "crashed";
  slowFactor = 1;
  isDoomed = false;
  /** Null unless the scenario simulates CPU time (its key `cpu`). */
  processor: Processor | null = null;
  protected readonly loop: EventLoop;
  readonly #world: HostWorld;
  readonly #kernel: Kernel;
  #program: Program | null = null;
  /** If CPU time is simulated: the pushes (broadcast messages with versions) read in this round of the event loop. */
  readonly #pushes: Packet[] = [];

  constructor(world: HostWorld, n: number, clock: WallClock) {
    this.#world = world;
    this.#kernel = world.kernel;
    this.n = n;
    this.clock = clock;
    this.loop = new EventLoop(world, this, (item) => this.#handleItem(item));
    this.sender = new Sender(world, this);
  }

  /** Carries out an effect other than a message or a timer. */
  protected abstract carryOut(effect: Effect): void;

  /** Called when a handler threw. */
  protected abstract broke(error: unknown): void;

  /** Called when a queued transaction is due to run. */
  protected commit(_task: Task): void {
    assert(false, "only a replica takes transactions");
  }

  /** Lets a component other than the program handle the message. Returns whether one did. */
  protected takes(_packet: Packet): boolean {
    return false;
  }

  /** Whether the process exists. It may be paused, or leaving. */
  get up(): boolean {
    return this.#program !== null;
  }

  get blocked(): boolean {
    return this.sender.blocked;
  }

  /** Stops the process where it is, even within a handler. Its crash must follow. */
  doom(): void {
    this.isDoomed = this.loop.isHeld = true;
  }

  pause(): void {
    assert(this.runState === "running", "only a running node can be paused");
    this.runState = "paused";
  }

  resume(): void {
    assert(this.runState === "paused", "only a paused node can be resumed");
    this.runState = "running";
    this.loop.resume();
  }

  block(): void {
    this.sender.blocked = true;
  }

  unblock(): void {
    this.sender.unblock(this.#kernel.nowUs);
    this.loop.drain();
  }

  arrived(packet: Packet): void {
    if (this.loop.isFree && !this.sender.blocked) {
      this.#receive(packet);
      return;
    }
    if (this.loop.addPacket(packet)) this.loop.drain(true);
    else this.#world.network.lose(packet, "overflow");
  }

  signal(event: Event): void {
    this.loop.addSignal(event);
    this.loop.drain();
  }

  timerDue(token: number): void {
    if (this.loop.isFree) {
      this.#fire(token);
      return;
    }
    this.loop.addTimer(token);
    this.loop.drain(true);
  }

  free(): void {
    this.loop.free();
  }

  /** Queues a client's work. Returns false if the node is down or the queue is full. */
  submit(task: Task | Read): boolean {
    if (!this.up || !this.loop.addTask(task)) return false;
    this.loop.drain();
    return true;
  }

  /** Calls `work` in an event of its own, unless this process has ended by then. */
  after(us: number, work: () => void): void {
    const { boot } = this;
    this.#kernel.callAt(this.#kernel.nowUs + us, () => {
      if (this.boot === boot && this.up) work();
    });
  }

  /**
   * A timer for the machines that run beside the replica: `run` takes its turn in the event loop.
   * @param againUs the delay before a full queue is tried again
   */
  queueAfter(us: number, againUs: number, run: () => void): void {
    this.after(us / this.clock.rate, () => {
      if (!this.submit({ type: "read", run })) this.queueAfter(againUs, againUs, run);
    });
  }

  /** Charges the CPU time for sending a message that is ready at `readyUs`. @returns when it leaves */
  departure(to: number, readyUs: number): number {
    if (this.processor === null) return readyUs;
    this.loop.spend(this.processor.sendCost(to, this.#world.bootOf?.(to) ?? -1));
    return this.loop.busyUntilUs;
  }

  /** Starts a process. The caller has already incremented `boot`. */
  protected launch(program: Program): void {
    assert(!this.up, "only a node that is down can boot");
    this.#program = program;
    this.runState = "running";
    this.isDoomed = false;
    this.loop.start();
    this.processor?.start();
  }

  /** Ends the process. Its queued messages are lost, and `failed` gets its queued transactions. */
  protected halt(failed?: (task: Task) => void): void {
    this.#program = null;
    this.#pushes.length = 0;
    this.sender.clear();
    this.processor?.stop();
    this.loop.stop((item) => {
      if (item instanceof Packet) this.#world.network.lose(item, "dead");
      else if (typeof item === "object" && !(item instanceof Signal) && item.type !== "read") {
        failed?.(item);
      }
    });
  }

  /** Handles one event, and the answers that its effects lead to. */
  protected handle(event: Event, costUs: number): void {
    this.loop.spend(costUs);
    try {
      now.set(this.#kernel.nowUs, this.clock);
      this.#running().handle(now, event, out);
      this.#runEffects();
      // Answers may lead to further requests; all are handled in request order.
      for (let i = 0; i < answers.length; i++) {
        this.#running().handle(now, answers[i] as Event, out);
        this.#runEffects();
      }
      emptyList(answers);
    } catch (error) {
      this.fail(error);
    }
  }

  /** Calls the program other than with an event, and carries out the effects. */
  protected act(action: (now: Now, out: Effect[]) => void): void {
    now.set(this.#kernel.nowUs, this.clock);
    action(now, out);
    this.#runEffects();
  }

  /** Called when a handler threw. The process does nothing more. */
  protected fail(error: unknown): void {
    discardEffects();
    this.runState = "crashed";
    this.broke(error);
  }

  #running(): Program {
    assert(this.#program !== null, "only a running node handles events");
    return this.#program;
  }

  #handleItem(item: Item): void {
    if (typeof item === "number") {
      this.#fire(item);
    } else if (item instanceof Packet) {
      // A cut that started while the packet was queued still drops it.
      const why = this.#world.network.cutFor(item);
      if (why === null) this.#receive(item);
      else this.#world.network.lose(item, why);
    } else if (item instanceof Signal) {
      this.handle(item.event, cost.timerUs);
    } else if (item.type === "read") {
      this.loop.spend(cost.commitUs);
      item.run();
    } else {
      this.commit(item);
      if (this.processor !== null) this.#commitRestOfGroup();
    }
  }

  /** As in a real node, waiting transactions share one commit, and their versions one packet per peer. */
  #commitRestOfGroup(): void {
    for (let size = 1; size < maxGroupSize; size++) {
      const task = this.loop.nextTask();
      if (task === undefined) return;
      this.commit(task);
    }
  }

  #fire(token: number): void {
    timer.token = token;
    this.handle(timer, this.processor?.costs.timerUs ?? cost.timerUs);
  }

  #receive(packet: Packet): void {
    this.#world.received(packet);
    if (this.processor !== null) this.loop.spend(this.processor.receiveCost(packet));
    if (this.takes(packet)) return;
    if (this.processor === null || packet.kind !== "push") this.#handleMessage(packet, false);
    // As in a real node they are handled together, so that a batch costs one transaction and one packet per peer.
    else if (this.#pushes.push(packet) === 1) {
      if (!this.submit({ type: "read", run: () => this.#handlePushes() })) this.#handlePushes();
    }
  }

  #handlePushes(): void {
    const pushes = this.#pushes.splice(0);
    for (const push of pushes) {
      if (this.runState === "running") this.#handleMessage(push, push !== pushes.at(-1));
    }
  }

  #handleMessage(packet: Packet, more: boolean): void {
    message.more = more;
    message.from = this.#world.addressOf(packet.from);
    message.plane = planes[packet.plane] as Plane;
    message.bytes = packet.bytes;
    this.handle(message, cost.messageCost(packet.bytes.length));
  }

  #runEffects(): void {
    const kernel = this.#kernel;
    for (let i = 0; i < out.length; i++) {
      const effect = out[i] as Effect;
      if (effect.type === "send") this.sender.send(effect, this.loop.busyUntilUs);
      else if (effect.type === "timer") {
        const atUs = kernel.nowUs + (effect.delayMs * 1000) / this.clock.rate;
        kernel.schedule(atUs, evTimer, this.n, effect.token, this.boot, null);
      } else this.carryOut(effect);
    }
    emptyList(out);
  }
}
