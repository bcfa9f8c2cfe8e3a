/** A timer that drives a user's protocol on real nodes. It calls the work through `allowAwait`, so the protocol may use `await`. */
import { allowAwait } from "../run/allow-await.ts";

/** Node's timers count whole milliseconds, so a shorter wait is spent in the event loop. */
const shortestMs = 0.3;
/** Node's timers overflow after 25 days. */
const longestMs = 86_400_000;

export class Alarm {
  readonly #work: () => number;
  readonly #failed: (error: unknown) => void;
  #timer: NodeJS.Timeout | undefined;
  #state: "waiting" | "due" | "stopped" = "waiting";

  /** @param work returns the milliseconds until it is due again, and may be called sooner */
  constructor(work: () => number, failed: (error: unknown) => void) {
    this.#work = work;
    this.#failed = failed;
  }

  ring(): void {
    if (this.#state !== "waiting") return;
    this.#state = "due";
    clearTimeout(this.#timer);
    allowAwait(() => this.#run()).then((ms) => this.#set(ms), this.#failed);
  }

  stop(): void {
    this.#state = "stopped";
    clearTimeout(this.#timer);
  }

  #run(): number {
    if (this.#state === "stopped") return Infinity;
    this.#state = "waiting";
    return this.#work();
  }

  #set(ms: number): void {
    if (ms < shortestMs) this.ring();
    else if (this.#state === "waiting")
      this.#timer = setTimeout(() => this.ring(), Math.min(Math.ceil(ms), longestMs));
  }
}
