/** Tells the main thread when the node loses or regains contact with a majority (MR06), so that it need not ask for each response. */
import type { Reach } from "../../../../core/migration-lock/reach.ts";
import { Alarm } from "../../../base/process/alarm.ts";

/** The delay before a check, because members change in bursts and each check reads all of them. */
const gatherMs = 100;
/** Polling intervals. No event reports the replica's start, total silence, or a change in which members count for a majority. */
const lookMs = { withMajority: 2000, without: 250 };

export class MajorityWatch {
  readonly #reach: Reach;
  readonly #report: (lostForMs: number | null) => void;
  readonly #alarm = new Alarm(() => this.#look());
  #reported: boolean | null = null;
  #isStopped = false;

  /** @param report receives the result of `Reach.lostForMs` */
  constructor(reach: Reach, report: (lostForMs: number | null) => void) {
    this.#reach = reach;
    this.#report = report;
    this.#look();
  }

  membersChanged(): void {
    const dueMs = performance.now() + gatherMs;
    if (!this.#isStopped && dueMs < this.#alarm.dueMs) this.#alarm.set(dueMs);
  }

  stop(): void {
    this.#isStopped = true;
    this.#alarm.cancel();
  }

  #look(): void {
    const lostForMs = this.#reach.lostForMs(performance.now());
    const hasMajority = lostForMs === null;
    if (hasMajority !== this.#reported) this.#report(lostForMs);
    this.#reported = hasMajority;
    this.#alarm.setRoughly(hasMajority ? lookMs.withMajority : lookMs.without);
  }
}
