/**
 * Schedules work in the writer process. Client transactions go before the node's own commands, which wait only for a
 * bounded time. Tasks run one at a time, and new messages are read between them.
 */
import { machineMs } from "../../../base/process/clock.ts";
import { type KeptRehearsal, yieldsAtMs } from "../precedence.ts";

/** The longest that the node's commands wait behind client transactions. */
const maxNodeWaitMs = 20;

export type Asker = "client" | "node";

interface Task {
  readonly sinceMs: number;
  /** When it was first delayed so that a client's transaction could stay open (`precedence.ts`). */
  deferredMs?: number;
  run(): void;
}

type Schedule = (turn: () => void) => void;

const resolved = Promise.resolve();
/** `queueMicrotask` creates an AsyncResource for each call. */
const asMicrotask: Schedule = (turn) => void resolved.then(turn);

export class Scheduler {
  /** The rehearsal (uncommitted run of a client's open transaction) that the node's next command would roll back. */
  kept: () => KeptRehearsal | null = () => null;
  readonly #clients: Task[] = [];
  readonly #node: Task[] = [];
  readonly #now: () => number;
  readonly #atOnce: Schedule;
  readonly #soon: Schedule;
  #scheduled = false;
  #timer: NodeJS.Timeout | undefined;

  /**
   * @param atOnce calls back right after the current read from a connection
   * @param soon calls back after all connections have been read
   */
  constructor(
    now: () => number = machineMs,
    atOnce: Schedule = asMicrotask,
    soon: Schedule = (turn) => void setImmediate(turn),
  ) {
    this.#now = now;
    this.#atOnce = atOnce;
    this.#soon = soon;
  }

  add(asker: Asker, run: () => void): void {
    (asker === "client" ? this.#clients : this.#node).push({ sinceMs: this.#now(), run });
    this.#schedule(this.#atOnce);
  }

  #schedule(when: Schedule): void {
    if (this.#scheduled) return;
    this.#scheduled = true;
    when(this.#turn);
  }

  readonly #turn = (): void => {
    this.#scheduled = false;
    const task = this.#next();
    if (task === undefined) return;
    if (this.#clients.length + this.#node.length > 0) this.#schedule(this.#soon);
    task.run();
  };

  #next(): Task | undefined {
    const first = this.#node[0];
    const kept = this.kept();
    const waitMs =
      first && kept ? yieldsAtMs(kept, (first.deferredMs ??= this.#now())) - this.#now() : 0;
    if (waitMs > 0) {
      clearTimeout(this.#timer);
      this.#timer = setTimeout(() => this.#schedule(this.#soon), waitMs);
      return this.#clients.shift();
    }
    if (this.#clients.length === 0) return this.#node.shift();
    const overdue = first !== undefined && this.#now() - first.sinceMs > maxNodeWaitMs;
    return overdue ? this.#node.shift() : this.#clients.shift();
  }
}
