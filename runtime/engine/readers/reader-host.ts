/** The clock, timers and process spawning that the reader pool uses: the real machine, or a test double. */
import { Child } from "../../base/process/child.ts";
import { machineMs } from "../../base/process/clock.ts";
import type { ReaderAnswer, ReaderCommand } from "./messages.ts";

export interface ReaderEvents {
  answer(answer: ReaderAnswer): void;
  /** The process has exited, and all its answers have been delivered. */
  ended(): void;
}

export interface ReaderProcess {
  readonly pid: number;
  send(command: ReaderCommand): void;
  kill(): void;
  /** CPU time used so far; null if unknown. */
  workedMs(): number | null;
}

export interface ReaderHost {
  nowMs(): number;
  /** @returns a function that cancels the call. */
  later(delayMs: number, call: () => void): () => void;
  start(events: ReaderEvents): ReaderProcess;
}

const longestDelayMs = 2 ** 31 - 1;

export const thisMachine: ReaderHost = {
  nowMs: machineMs,
  later: (delayMs, call) => {
    // If this thread was stalled, handle the answers that arrived meanwhile before the timeout.
    const due = (): void => void setImmediate(call);
    const timer = setTimeout(due, Math.min(Math.max(1, Math.ceil(delayMs)), longestDelayMs));
    timer.unref();
    return () => clearTimeout(timer);
  },
  start: (events) =>
    new Child<ReaderCommand, ReaderAnswer>({
      script: new URL("./main.ts", import.meta.url),
      frame: (answer) => events.answer(answer),
      ended: () => events.ended(),
    }),
};
