/**
 * Decides when to stop a user's simulated programs after the faults have ended. Most never exit, and one that waits for a lease to
 * expire looks idle. So they keep running, up to a time limit, until the test's properties would pass.
 */
import { isOneOff, type ProgramStage } from "../../../../sim/module/programs.ts";
import type { SimWorld } from "../../../../sim/world/world.ts";
import type { Service } from "./service.ts";

/** Programs are at rest when nothing has been written or printed for this long. It exceeds the client's longest backoff. */
const restMs = 4000;
/** Programs that never rest get this long. */
const busyMs = 10_000;
/** Added to `expect.convergeWithinMs`: a lock whose holder has died stays taken for its TTL and its delay. */
const leaseMs = 30_000;
/** The time from `SIGTERM` to `SIGKILL`. */
const graceMs = 2000;
const askEveryMs = 500;

export class Ending {
  /** When a program last printed a line. */
  printedMs = 0;
  readonly #world: SimWorld;
  readonly #services: () => readonly Service[];
  #stoppedMs: number | null = null;
  #askedMs = -Infinity;

  constructor(world: SimWorld, services: () => readonly Service[]) {
    this.#world = world;
    this.#services = services;
  }

  get hasStopped(): boolean {
    return this.#stoppedMs !== null;
  }

  isOver(stage: ProgramStage): boolean {
    const nowMs = this.#world.kernel.nowUs / 1000;
    const active = this.#services().filter(({ isActive }) => isActive);
    if (this.#stoppedMs === null && active.length > 0) {
      if (!this.#haveHadTheirTime(stage, active, nowMs)) return false;
      this.#stoppedMs = nowMs;
      for (const service of active) service.stop("SIGTERM");
    }
    if (nowMs >= (this.#stoppedMs ?? Infinity) + graceMs)
      for (const service of active) service.stop("SIGKILL");
    return active.length === 0;
  }

  #haveHadTheirTime(stage: ProgramStage, active: readonly Service[], nowMs: number): boolean {
    const { scenario, disturbedUs } = this.#world;
    const pastMs = nowMs - scenario.durationMs;
    if (pastMs >= scenario.expect.convergeWithinMs + leaseMs) return true;
    const isYoung = ({ isStarting, startedMs }: Service): boolean =>
      isStarting || nowMs - Math.max(startedMs, scenario.durationMs) < restMs;
    // Wait for a one-off program to exit. Wait for one that has just restarted too, so that repeated failures are noticed.
    const isAwaited = (one: Service): boolean =>
      isOneOff(one.spec) || (isYoung(one) && (one.hasFailed || pastMs < busyMs));
    if (active.some(isAwaited)) return false;
    const isAtRest =
      nowMs - Math.max(this.printedMs, disturbedUs / 1000) >= restMs && !stage.hasOpenCalls();
    if ((!isAtRest && pastMs < busyMs) || nowMs < this.#askedMs + askEveryMs) return false;
    this.#askedMs = nowMs;
    return stage.wouldPass();
  }
}
