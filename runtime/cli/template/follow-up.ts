/** Runs the user's commands after `patina template` has written files. Templates that name the same command share one run. */
import { pause } from "../../client/repeat.ts";
import { longestTimerMs, type Outcome, runShell, type ShellLimits } from "./shell.ts";

/** Files written within this time share one run of the command. */
const gatherMs = 50;

interface Run {
  readonly outcome: Outcome;
  readonly endedMs: number;
}

export class FollowUps {
  readonly #limits: ShellLimits;
  readonly #intervalMs: number;
  readonly #waiting = new Map<string, Promise<Run>>();
  /** The last run of each command. Two reloads of one program must not overlap; other commands do not wait for them. */
  readonly #last = new Map<string, Promise<Run>>();

  /**
   * @param intervalMs the least time from the end of a command's run to the start of its next. A command often only
   * sends a signal, and a proxy that is still reloading misses it.
   */
  constructor(limits: ShellLimits, intervalMs: number) {
    this.#limits = limits;
    this.#intervalMs = Math.min(intervalMs, longestTimerMs);
  }

  /** Schedules a run of the command that starts after all writes so far. */
  async run(command: string): Promise<Outcome> {
    let run = this.#waiting.get(command);
    if (run === undefined) {
      run = this.#runAfter(command, this.#last.get(command));
      this.#waiting.set(command, run);
      this.#last.set(command, run);
    }
    return (await run).outcome;
  }

  /** Whether the last run of the command succeeds, for whichever file it was scheduled. */
  async hasSucceeded(command: string): Promise<boolean> {
    return (await this.#last.get(command))?.outcome === null;
  }

  /** Resolves when the command's last run, or one after it, has succeeded and has had time to take effect. */
  async tookEffect(command: string): Promise<void> {
    const { stopped } = this.#limits;
    let run = await this.#last.get(command);
    while (run !== undefined && run.outcome !== null && !stopped.aborted) {
      await pause(gatherMs, stopped);
      run = await this.#last.get(command);
    }
    const dueMs = (run?.endedMs ?? 0) + this.#intervalMs;
    await pause(Math.max(0, dueMs - performance.now()), stopped);
  }

  async finished(): Promise<void> {
    await Promise.all(this.#last.values());
  }

  async #runAfter(command: string, previous: Promise<Run> | undefined): Promise<Run> {
    const dueMs = ((await previous)?.endedMs ?? -Infinity) + this.#intervalMs;
    await pause(Math.max(gatherMs, dueMs - performance.now()), this.#limits.stopped);
    this.#waiting.delete(command);
    const outcome = await runShell(command, this.#limits);
    return { outcome, endedMs: performance.now() };
  }
}
