/**
 * Combines the writer's reports of commits that changed no watched rows, so that the main thread and the live query process are
 * not woken for each. They need such a commit's number only while they re-run a query, which follows a report with rows. So
 * reports are combined only after a quiet time without such rows.
 */
import type { ReportChanges, TableChanges, Versions } from "../change-listeners.ts";

/** The quiet time, and the longest that a report then waits. A re-run gives up waiting for one after a second. */
export const quietMs = 250;

export class ChangeReports {
  readonly #send: ReportChanges;
  #rowsMs = -Infinity;
  #waiting: { readonly versions: Versions; readonly commit: number | null } | null = null;
  #timer: NodeJS.Timeout | undefined;

  constructor(send: ReportChanges) {
    this.#send = send;
  }

  take(changes: TableChanges, versions: Versions, commit: number | null): void {
    const nowMs = performance.now();
    if (changes?.length !== 0) this.#rowsMs = nowMs;
    if (nowMs - this.#rowsMs < quietMs) {
      this.flush();
      this.#send(changes, versions, commit);
      return;
    }
    if (this.#waiting === null) this.#timer = setTimeout(() => this.flush(), quietMs).unref();
    this.#waiting = { versions: { ...this.#waiting?.versions, ...versions }, commit };
  }

  flush(): void {
    if (this.#waiting === null) return;
    const { versions, commit } = this.#waiting;
    this.#waiting = null;
    clearTimeout(this.#timer);
    this.#send([], versions, commit);
  }
}
