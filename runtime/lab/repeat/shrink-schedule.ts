/**
 * Shrinks a failure of a real run, by searching for a shorter schedule of steps that fails in the same way. It cuts off the end,
 * drops details of timing, tries random variants (`variants.ts`), and then removes the remaining steps that it can. The search is
 * deterministic.
 */
import { createRng } from "../../../sim/kernel/rng.ts";
import { reduceList } from "../../../sim/shrink/reduce.ts";
import { isSameFailure } from "../../../sim/shrink/same-failure.ts";
import { hasServed } from "../../../sim/shrink/shrink.ts";
import type { Violation } from "../../../sim/world/world.ts";
import { type Followed, followSchedule } from "./follow-schedule.ts";
import { lengthMs, momentUs, type Schedule, type Step, type Subject } from "./schedule.ts";
import { variantOf, without } from "./variants.ts";

export interface ShrinkOptions {
  readonly maxRuns: number;
  readonly progress?: (runs: number, steps: number) => void;
}

/** With long runs, the search ends when it has taken this many steps for each run that it is allowed. */
const stepsPerRun = 200;
/** The search ends when this many runs for each remaining step have removed nothing. */
const patience = 60;
const nearRuns = 200;

/** Returns the shortest failing schedule found; null if the given one does not reproduce the `wanted` failure. */
export function shrinkSchedule(
  subject: Subject,
  schedule: Schedule,
  wanted: Violation,
  options: ShrinkOptions,
): { readonly schedule: Schedule; readonly runs: number } | null {
  const search = new Search(subject, wanted, options);
  if (!search.begin({ ...schedule, continues: false }) && !search.begin(schedule)) return null;
  search.cutEnd();
  search.simplify();
  search.vary();
  search.removeEach();
  search.simplify();
  search.spread();
  return { schedule: { ...search.best, shrunk: true }, runs: search.runs };
}

/**
 * The schedule itself or a variant of it, if one has the failure. A change that mends nothing, such as a longer
 * timeout, may be enough for one schedule to miss its bug.
 */
export function failingNear(
  subject: Subject,
  schedule: Schedule,
  wanted: Violation,
): Schedule | null {
  const rng = createRng("near");
  const runs = schedule.steps.length === 0 ? 1 : nearRuns;
  for (let i = 0, work = 0; i < runs && work < nearRuns * stepsPerRun; i++) {
    const tried = i === 0 ? schedule : { ...schedule, steps: variantOf(schedule.steps, rng) };
    const { run, work: steps } = followSchedule(subject, tried);
    // Without its requests, a run may fail a check at its end for that reason alone.
    const counts = i === 0 || !schedule.continues || hasServed(run);
    if (counts && run.world.violations.some((one) => isSameFailure(one, wanted))) return tried;
    work += steps;
  }
  return null;
}

class Search {
  best!: Schedule;
  runs = 0;
  #work = 0;
  /** Whether a shrunk run must still serve a request. Many `eventually` properties also fail merely because nobody writes. */
  #mustServe = false;
  readonly #subject: Subject;
  readonly #wanted: Violation;
  readonly #options: ShrinkOptions;

  constructor(subject: Subject, wanted: Violation, options: ShrinkOptions) {
    this.#subject = subject;
    this.#wanted = wanted;
    this.#options = options;
  }

  /** The fraction of `maxRuns` that has been used. */
  get #spent(): number {
    return Math.max(this.runs, this.#work / stepsPerRun) / this.#options.maxRuns;
  }

  begin(schedule: Schedule): boolean {
    const followed = this.#failing(schedule);
    if (followed === null) return false;
    this.best = followed.schedule;
    this.#mustServe = schedule.continues && hasServed(followed.run);
    return true;
  }

  cutEnd(): void {
    for (let length = this.best.steps.length; length >= 1; length >>= 1)
      this.#take({ steps: this.best.steps.slice(0, -length) });
  }

  /** Drops the details of the real run that the failure does not need. */
  simplify(): void {
    const plain: Partial<Step>[] = [
      { lost: undefined },
      { took: undefined },
      { afterUs: 5 * momentUs },
      { waitedUs: undefined },
    ];
    for (const fields of plain)
      this.#take({ steps: this.best.steps.map((step) => ({ ...step, ...fields }) as Step) });
    if (!this.best.continues) return;
    for (let ms = lengthMs(this.best.steps); ms < this.best.durationMs; ms *= 2)
      this.#take({ durationMs: ms });
  }

  /** Spaces the steps evenly in time if the failure remains, since close steps are hard to tell apart in the visualizer. */
  spread(): void {
    for (const afterUs of [20_000, 10_000, 5000, 2000])
      if (this.#take({ steps: this.best.steps.map((step) => ({ ...step, afterUs })) })) return;
  }

  vary(): void {
    const rng = createRng("shrink");
    for (
      let misses = 0;
      this.#spent < 0.9 && misses < patience * this.best.steps.length;
      misses++
    ) {
      const { steps } = this.best;
      this.#take({ steps: variantOf(steps, rng) });
      if (this.best.steps.length < steps.length) misses = 0;
    }
  }

  removeEach(): void {
    const { steps } = this.best;
    reduceList(steps, (fewer) => {
      if (this.#spent >= 1) return true;
      const kept = new Set(fewer);
      return this.#take({ steps: without(steps, (step) => !kept.has(step)) });
    });
  }

  #take(change: Partial<Schedule>): boolean {
    if (this.#spent >= 1) return false;
    this.#options.progress?.(this.runs, this.best.steps.length);
    const taken = this.#failing({ ...this.best, ...change })?.schedule;
    if (taken === undefined || taken.steps.length > this.best.steps.length) return false;
    // The steps as they were taken are what is saved. Skipped ones let time pass, on which the rest may depend.
    const isAsListed = (change.steps ?? this.best.steps).at(-1)?.id === taken.steps.at(-1)?.id;
    if ((taken.continues || !isAsListed) && this.#failing(taken) === null) return false;
    this.best = taken;
    return true;
  }

  #failing(schedule: Schedule): Followed | null {
    const followed = followSchedule(this.#subject, schedule);
    const { run, work } = followed;
    this.runs++;
    this.#work += work;
    if (this.#mustServe && !hasServed(run)) return null;
    return run.world.violations.some((one) => isSameFailure(one, this.#wanted)) ? followed : null;
  }
}
