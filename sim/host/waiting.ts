/**
 * The queues of a busy, paused or blocked process: packets and signals, due timers, transactions. Handled in rounds,
 * like an event loop: first the input that had arrived when the round began, then the timers and transactions, so
 * neither starves the other.
 */
import type { Event } from "../../core/node/event.ts";
import { Packet } from "../network/packet.ts";
import type { Read, Task } from "./task.ts";
import { Queue } from "./queue.ts";

/** The most datagrams queued; more are dropped, as by a full socket buffer. */
const maxDatagrams = 4096;
/** The most input items queued; a peer that sends more on a stream loses its connection. */
const maxInput = 65_536;
/** The most timers and transactions queued; further transactions fail. */
const maxDue = 10_000;

/** An input other than a message: a notification from the network, or an operator's command. */
export class Signal {
  readonly event: Event;

  constructor(event: Event) {
    this.event = event;
  }
}

/** A number is the token of a due timer. */
export type Item = Packet | Signal | number | Task | Read;

export class Waiting {
  readonly #input = new Queue<Packet | Signal>();
  readonly #due = new Queue<number | Task | Read>();
  // Cached lengths of both queues: they are read for every message, even on idle nodes.
  #inputs = 0;
  #dues = 0;
  #datagrams = 0;
  #inputLeft = 0;
  #dueLeft = 0;

  /** Whether nothing can be handled now. */
  isIdle(blocked: boolean): boolean {
    return this.#dues === 0 && (blocked || this.#inputs === 0);
  }

  /** Returns false if the queue is full. */
  addPacket(packet: Packet): boolean {
    if (this.#inputs >= maxInput) return false;
    if (!packet.reliable) {
      if (this.#datagrams >= maxDatagrams) return false;
      this.#datagrams++;
    }
    this.#input.push(packet);
    this.#inputs++;
    return true;
  }

  addSignal(event: Event): void {
    this.#input.push(new Signal(event));
    this.#inputs++;
  }

  addTimer(token: number): void {
    this.#due.push(token);
    this.#dues++;
  }

  /** Returns false if the queue is full. */
  addTask(task: Task | Read): boolean {
    if (this.#dues >= maxDue) return false;
    this.#due.push(task);
    this.#dues++;
    return true;
  }

  /** Starts a new round, so that arrived input comes first. */
  beginRound(): void {
    this.#inputLeft = 0;
    this.#dueLeft = 0;
  }

  /** What is to be handled next; undefined when nothing can be. */
  next(blocked: boolean): Item | undefined {
    if (this.#inputLeft === 0 && this.#dueLeft === 0) {
      this.#inputLeft = this.#inputs;
      this.#dueLeft = this.#dues;
    }
    if (blocked) this.#inputLeft = 0;
    if (this.#inputLeft > 0) {
      this.#inputLeft--;
      this.#inputs--;
      const item = this.#input.shift();
      if (item instanceof Packet && !item.reliable) this.#datagrams--;
      return item;
    }
    if (this.#dueLeft === 0) this.#dueLeft = this.#dues;
    if (this.#dueLeft === 0) return undefined;
    this.#dueLeft--;
    this.#dues--;
    return this.#due.shift();
  }

  /** Takes the next of the timers and transactions, if that is a transaction. */
  nextTask(): Task | undefined {
    const item = this.#due.peek();
    if (typeof item !== "object" || item.type === "read") return undefined;
    this.#due.shift();
    this.#dues--;
    if (this.#dueLeft > 0) this.#dueLeft--;
    return item;
  }

  /** Empties the queues, calling `each` for every item. */
  clear(each: (item: Item) => void): void {
    for (let item = this.#input.shift(); item !== undefined; item = this.#input.shift()) each(item);
    for (let item = this.#due.shift(); item !== undefined; item = this.#due.shift()) each(item);
    this.#inputs = 0;
    this.#dues = 0;
    this.#datagrams = 0;
    this.beginRound();
  }
}
