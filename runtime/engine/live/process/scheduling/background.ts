/** Runs long jobs in slices, round robin, so that the live query process can handle messages between them. */
import { assert } from "../../../../../core/base/assert.ts";
import { beginWork } from "../../../../base/process/clock.ts";
import { TaskQueue } from "../../../../base/process/time-slice.ts";
import type { Steps } from "../../../../client/wire/steps.ts";

export interface Meter {
  add(ms: number): void;
}

interface Job {
  readonly steps: Steps<unknown>;
  /** Called once the job is done or dropped. */
  readonly waiting: (() => void)[];
  readonly meter: Meter | null;
}

export class Background {
  readonly #sliceMs: number;
  readonly #paused: () => void;
  /** The pending job of each owner. */
  readonly #jobs = new Map<object, Job>();
  readonly #slices: TaskQueue;

  /**
   * @param paused called after each slice but a job's first, which runs within `start`.
   * @param isBackedUp no further slice runs while this returns true.
   */
  constructor(sliceMs: number, paused: () => void, isBackedUp: () => boolean) {
    this.#slices = new TaskQueue({ onePerTurn: true, delayMs: () => (isBackedUp() ? 1 : 0) });
    this.#sliceMs = sliceMs;
    this.#paused = paused;
  }

  /** Runs the first slice at once; most jobs need no other. An owner has one job at a time. */
  start(owner: object, steps: Steps<unknown>, meter: Meter | null = null): void {
    assert(!this.#jobs.has(owner), "an owner has one job at a time");
    const job = { steps, waiting: [], meter };
    this.#jobs.set(owner, job);
    try {
      this.#runSlice(owner, job);
    } catch (error) {
      this.drop(owner);
      throw error;
    }
  }

  has(owner: object): boolean {
    return this.#jobs.has(owner);
  }

  /** Calls back as soon as the owner has no job. */
  after(owner: object, call: () => void): void {
    const job = this.#jobs.get(owner);
    if (job === undefined) call();
    else job.waiting.push(call);
  }

  done(owner: object): Promise<void> {
    return new Promise((resolve) => this.after(owner, resolve));
  }

  drop(owner: object): void {
    const job = this.#jobs.get(owner);
    this.#jobs.delete(owner);
    for (const call of job?.waiting ?? []) call();
  }

  stop(): void {
    this.#jobs.clear();
    this.#slices.clear();
  }

  #runSlice(owner: object, job: Job): void {
    const beganMs = performance.now();
    const workedMs = beginWork();
    // A step may drop its own job.
    while (this.#jobs.get(owner) === job) {
      if (job.steps.next().done === true) {
        if (job.waiting.length > 0) this.#paused();
        this.drop(owner);
      } else if (performance.now() - beganMs >= this.#sliceMs) {
        this.#slices.defer(() => {
          this.#runSlice(owner, job);
          this.#paused();
        });
        break;
      }
    }
    job.meter?.add(workedMs());
  }
}
