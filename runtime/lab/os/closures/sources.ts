/**
 * A package may keep `Date.now`, `randomUUID` or `setTimeout` when it is loaded, before any route exists. If Patina was
 * loaded first, it has kept the wrappers of `../../run/outside-calls.ts`, which ask these.
 */
import { Kernel } from "../../../../sim/kernel/kernel.ts";
import { Sources } from "../../../../sim/protocol/ambient.ts";
import { performance, wallMs } from "../builtins/clocks.ts";
import { Timer } from "../builtins/timers.ts";
import type { Thread } from "../kernel/thread.ts";

export class ThreadSources extends Sources {
  constructor(thread: Thread) {
    super(new Kernel(), thread.rng.fork("kept"));
    this.startTimer = (_name, ms, due) => {
      const timer = new Timer(due, ms);
      return () => void timer.close();
    };
  }

  override get monotonicMs(): number {
    return performance.now();
  }

  override get wallMs(): number {
    return wallMs();
  }
}
