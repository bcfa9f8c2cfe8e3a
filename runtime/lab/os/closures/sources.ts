/**
 * Gives simulated time and randomness to a package that saved `Date.now`, `randomUUID` or `setTimeout` before `routes.ts`
 * redirected them. If Patina was loaded first, the package has saved the wrappers of `../../run/outside-calls.ts`, which call this
 * class.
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
