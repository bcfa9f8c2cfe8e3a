/** Schedules the store's background maintenance in slices: back to back while there is work, and rarely when nothing is written. */
import type { StoreNews } from "../../../../core/purge/schedule.ts";
import type { StoreClient } from "../../writer/client/store-client.ts";
import type { ListedIncrements } from "../../writer/messages.ts";
import { Alarm } from "../../../base/process/alarm.ts";

const everyMs = 1000;
/** The pause between slices while there is more to do. */
const pauseMs = 20;
/** Upkeep runs this often even without writes: the store may have timed work of its own. */
const idleMs = 60_000;
/** Replaces `idleMs` while a purge would free much: a purge that began before all members had the deletes must be repeated. */
const idleBeforePurgeMs = 10_000;

export interface StoreUpkeepOptions {
  store(): StoreClient | null;
  /** Whether this node may hold versions that a revocation cancels (`core/revoke/retention.ts`). Undefined if none can be revoked. */
  isCutOff?(): boolean | undefined;
  /** Whether this machine's clock differs from those of most peers. */
  isClockOff?(): boolean;
  /** Called on every upkeep round, whether or not the store has work. */
  readonly onRound: () => void;
  /** Called after each slice. */
  readonly reported: (news: StoreNews) => void;
  readonly listed: (increments: ListedIncrements) => void;
  /** Removes what a purge covers from the files that the writer does not own. It is called again if it fails. */
  readonly erase: () => Promise<unknown>;
  /** Called with one line for each damage that the store found. */
  readonly damaged: (what: string) => void;
}

export class StoreUpkeep {
  readonly #options: StoreUpkeepOptions;
  readonly #alarm = new Alarm(() => void this.#round());
  #left: "now" | "later" | "no" = "later";
  #dueMs = 0;
  #isAsking = false;
  #isErasing = false;
  #erasedEra = 0;
  #wantsReview = false;
  #reviewedMs = -Infinity;
  #erasesHistory = false;
  #history: Pick<StoreNews, "historyErasedMs" | "whyHistoryStays"> = {
    historyErasedMs: -Infinity,
    whyHistoryStays: null,
  };
  #stopped = false;

  constructor(options: StoreUpkeepOptions) {
    this.#options = options;
  }

  start(): void {
    this.#schedule(everyMs);
  }

  stop(): void {
    this.#stopped = true;
    this.#alarm.cancel();
  }

  /** Asks the store to check soon which copies of deleted and overwritten values are left. */
  review(): void {
    this.#wantsReview = true;
    this.#schedule(pauseMs);
  }

  /** Has the store delete its history of writes soon. */
  eraseHistory(): void {
    this.#erasesHistory = true;
    this.review();
  }

  #schedule(delayMs: number): void {
    if (this.#stopped) return;
    if (delayMs === everyMs) this.#alarm.setRoughly(delayMs);
    else this.#alarm.set(performance.now() + delayMs);
  }

  async #erase(era: number): Promise<void> {
    if (this.#isErasing || era <= this.#erasedEra) return;
    this.#isErasing = true;
    await this.#options.erase().then(
      () => (this.#erasedEra = era),
      () => {},
    );
    this.#isErasing = false;
  }

  /** A request that came meanwhile is repeated if this erasure was too early for it. */
  #noteHistoryErased(askedMs: number, whyHistoryStays: string | null): void {
    const historyErasedMs = whyHistoryStays === null ? askedMs : this.#history.historyErasedMs;
    this.#history = { historyErasedMs, whyHistoryStays };
    this.#erasesHistory = false;
  }

  async #round(): Promise<void> {
    this.#options.onRound();
    // Rounds go on while the store does not answer.
    this.#schedule(everyMs);
    if (this.#isAsking) return;
    const store = this.#options.store();
    const dirty = store?.takeDirty() === true;
    const nowMs = performance.now();
    const review = this.#wantsReview;
    const erasesHistory = this.#erasesHistory;
    this.#wantsReview = false;
    if (dirty || review || this.#left !== "no" || nowMs >= this.#dueMs) {
      this.#dueMs = nowMs + idleMs;
      const isCutOff = this.#options.isCutOff?.();
      const isClockOff = this.#options.isClockOff?.();
      this.#isAsking = true;
      const state = { dirty, isCutOff, isClockOff, review, othersErasedEra: this.#erasedEra };
      const answer = await store?.call({ type: "upkeep", ...state, erasesHistory }, "upkeep");
      this.#isAsking = false;
      this.#left = answer?.type === "upkeep" ? answer.more : "no";
      if (answer?.type === "upkeep") {
        if (answer.purgeable !== null || answer.hasGrown) this.#dueMs = nowMs + idleBeforePurgeMs;
        if (review) this.#reviewedMs = nowMs;
        if (erasesHistory) this.#noteHistoryErased(nowMs, answer.whyHistoryStays ?? null);
        this.#options.reported({ ...answer, ...this.#history, reviewedMs: this.#reviewedMs });
        if (answer.increments !== null) {
          this.#dueMs = nowMs + everyMs;
          this.#options.listed(answer.increments);
        }
        void this.#erase(answer.askedEra);
        for (const what of answer.damage) this.#options.damaged(what);
      }
    }
    if (this.#left === "now") this.#schedule(pauseMs);
  }
}
