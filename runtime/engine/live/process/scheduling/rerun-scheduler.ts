/**
 * Schedules the re-runs of live queries. Stale queries run in batches, called turns. A turn reads one snapshot, once the rows
 * changed by its commits have been reported. Slow queries pause between runs, and queries on different tables alternate.
 */
import { assert } from "../../../../../core/base/assert.ts";
import type { TableChange } from "../../../service/node-service.ts";
import { FairQueue } from "../../../../base/process/fair-queue.ts";
import type { SubscribedQuery } from "../queries/live-query.ts";
import type { QueryRunner } from "./query-runner.ts";
import { Relevance } from "../keys/relevance.ts";
import type { Subscription } from "../subscription.ts";
import type { Subscriptions } from "../subscriptions.ts";

/** After this long the process checks for new commands before it runs the next query. */
const sliceMs = 4;
/** A full run that takes longer than this is followed by a pause. */
const cheapMs = 1;
/** A garbage collection within a re-run by key may take this long, and should cause no pause. */
const noiseMs = 20;
const retryMs = 50;
/** After this long a report of changed rows is considered lost. */
const reportMs = 1000;

type Changes = readonly TableChange[] | null;

export interface RerunSchedulerOptions {
  readonly runner: QueryRunner;
  readonly subscriptions: Subscriptions;
  /** Called when the schema has changed, within the first snapshot that has the new one. */
  readonly schemaChanged: () => void;
  readonly run: (live: Subscription) => void;
  /** Called at the end of each turn. */
  readonly ended: () => void;
  /** No turn begins while this returns true. */
  readonly isBackedUp: () => boolean;
}

export class RerunScheduler {
  /** Which rows matter to which queries. */
  readonly relevance: Relevance<SubscribedQuery>;
  readonly #options: RerunSchedulerOptions;
  readonly #stale = new Set<Subscription>();
  /** The order in which stale queries run. Entries that are no longer stale are skipped. */
  readonly #queue = new FairQueue<Subscription>();
  /**
   * Subscriptions that are stale only because the schema changed. Their rows are probably the same, so they run last.
   */
  readonly #outdated = new Set<Subscription>();
  /** The last commit whose changed rows have all been reported. */
  #commit = 0;
  /** Set while a snapshot is open and some of its commits have not been reported yet. */
  #awaited: { readonly commit: number; readonly later: Changes[]; readonly go: () => void } | null =
    null;
  /** The schema version that all queries are prepared for; null at first. */
  #schemaVersion: number | null = null;
  #turning = false;
  #timer: NodeJS.Timeout | null = null;
  #stopped = false;

  constructor(options: RerunSchedulerOptions) {
    this.#options = options;
    this.relevance = new Relevance(options.runner, {
      mark: (query, written) => {
        query.note(written);
        const live = options.subscriptions.of(query);
        if (live !== undefined) this.mark(live);
      },
      charge: (query, ms) => {
        query.costs.foundKeys(ms);
        options.subscriptions.of(query)?.cost.add(ms);
      },
    });
  }

  stop(): void {
    this.#stopped = true;
    if (this.#timer !== null) clearTimeout(this.#timer);
  }

  // What makes queries stale

  /** Takes a report of the rows written up to `commit` (null if unknown). @param changes null if any row may have changed. */
  heard(changes: Changes, commit: number | null): void {
    this.#changed(changes);
    this.#commit = commit ?? this.#commit;
    if (this.#awaited === null) return;
    // The open snapshot may not include these changes, so apply them again after the turn.
    if (commit === null || commit > this.#awaited.commit) this.#awaited.later.push(changes);
    if (this.#commit >= this.#awaited.commit) this.#awaited.go();
  }

  /** Whether a turn waits with a snapshot from before this commit. */
  waitsForEarlier(commit: number | null): boolean {
    return commit !== null && commit > (this.#awaited?.commit ?? Infinity);
  }

  #changed(changes: Changes): void {
    if (changes !== null) for (const change of changes) this.relevance.changed(change);
    else {
      this.relevance.discard();
      for (const live of this.#options.subscriptions) {
        live.query.discard();
        this.mark(live);
      }
    }
    this.soon();
  }

  /** Marks a query as stale. Without listeners, it is not re-run until one returns. */
  mark(live: Subscription): void {
    live.staleMs ??= performance.now();
    if (live.listeners.size > 0) this.#enqueue(live);
  }

  /** Schedules a full run under a new schema. */
  outdate(live: Subscription): void {
    live.query.outdate();
    live.staleMs ??= performance.now();
    this.#outdated.add(live);
  }

  /** Schedules a run without a pause, because a client is waiting for it. */
  hurry(live: Subscription): void {
    live.pauses.full.untilMs = live.pauses.keys.untilMs = 0;
    this.#enqueue(live);
    this.soon();
  }

  /** Schedules a retry of a run that could not be done this time. */
  again(live: Subscription): void {
    live.pauses.full.untilMs = performance.now() + retryMs;
    this.#enqueue(live);
    this.#scheduleAt(live.pauses.full.untilMs);
  }

  /** Records a run's cost, and pauses the query if it was slow. */
  ran(live: Subscription): void {
    const { tookMs, ranAll, plan, costs, isAmidRun } = live.query;
    live.cost.add(tookMs);
    if (isAmidRun || this.#options.runner.readers === null) return;
    live.pauses.keys.add(costs.takeExcessMs(), costs.fullMs + noiseMs);
    // A query that can re-run by key gets one full run without a pause: it rarely runs in full, but then often twice, as after a
    // restart or a write in several large parts.
    if (ranAll && tookMs > cheapMs) live.pauses.full.add(tookMs, plan.areKeysSafe ? tookMs : 0);
  }

  remove(live: Subscription): void {
    this.#unschedule(live);
    this.relevance.remove(live.query);
  }

  #enqueue(live: Subscription): void {
    if (this.#stale.has(live)) return;
    this.#stale.add(live);
    this.#queue.push(live, groupOf(live));
  }

  #unschedule(live: Subscription): void {
    this.#stale.delete(live);
    this.#outdated.delete(live);
  }

  /** Checks whether tables or views have changed. */
  checkSchema(): void {
    // A waiting turn holds a snapshot open, and checks again when it ends.
    if (this.#awaited !== null) return;
    this.#begin();
    this.#options.runner.end();
    this.soon();
  }

  /** Opens a snapshot, which lasts until the runner's `end`, and checks for a schema change. */
  #begin(): void {
    const { runner, subscriptions, schemaChanged } = this.#options;
    runner.begin();
    const { schemaVersion } = runner;
    if (schemaVersion === this.#schemaVersion) return;
    const isFirst = this.#schemaVersion === null;
    this.#schemaVersion = schemaVersion;
    if (!isFirst || subscriptions.size > 0) schemaChanged();
  }

  // Turns

  soon(): void {
    if (this.#turning || this.#stopped) return;
    if (this.#stale.size + this.#outdated.size === 0 && !this.relevance.isPending) return;
    this.#turning = true;
    setImmediate(() => {
      this.#turning = false;
      if (this.#stopped) return;
      if (this.#options.isBackedUp()) this.#scheduleAt(performance.now());
      else this.#turn();
    });
  }

  #scheduleAt(atMs: number): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.soon(), Math.max(1, atMs - performance.now()));
  }

  /**
   * The snapshot may contain commits whose changed rows have not been reported yet. A query that re-runs only for
   * changed rows would miss them, so the turn waits for the report. If none comes, every query runs in full.
   */
  #turn(): void {
    assert(this.#awaited === null, "no turn begins while another waits for its report");
    this.#begin();
    const byKeys =
      this.relevance.isPending ||
      [...this.#stale].some(({ busy, query }) => !busy && !query.asksAll);
    const { commit } = this.#options.runner;
    if (!byKeys || commit <= this.#commit || this.#stopped) {
      this.#run();
      return;
    }
    this.#turning = true;
    const later: Changes[] = [];
    const go = (): void => {
      clearTimeout(timer);
      this.#awaited = null;
      this.#turning = false;
      if (this.#stopped) return;
      this.#commit = Math.max(this.#commit, commit);
      this.#run();
      for (const changes of later) this.#changed(changes);
      this.checkSchema();
    };
    const timer = setTimeout(() => {
      this.#changed(null);
      go();
    }, reportMs);
    this.#awaited = { commit, later, go };
  }

  *#due(): Iterable<Subscription> {
    // Counted first, so that a query that is marked again by its own run cannot keep the turn going.
    for (let left = this.#queue.size; left > 0; left--) {
      const live = this.#queue.shift() as Subscription;
      if (this.#stale.has(live)) yield live;
    }
    yield* this.#outdated;
  }

  #run(): void {
    const { runner, run, ended } = this.#options;
    const beganMs = performance.now();
    let nextMs = Infinity;
    this.relevance.settle();
    const postponed = new Set<Subscription>();
    for (const live of this.#due()) {
      if (live.busy) {
        if (this.#stale.has(live)) postponed.add(live);
        continue;
      }
      if (live.listeners.size === 0) {
        this.#unschedule(live);
        continue;
      }
      const { untilMs } = live.query.asksAll ? live.pauses.full : live.pauses.keys;
      if (untilMs > beganMs) {
        nextMs = Math.min(nextMs, untilMs);
        if (this.#stale.has(live)) postponed.add(live);
        continue;
      }
      this.#unschedule(live);
      run(live);
      if (performance.now() - beganMs > sliceMs) {
        nextMs = 0;
        break;
      }
    }
    if (this.#queue.size > 0) nextMs = 0;
    for (const live of postponed) this.#queue.push(live, groupOf(live));
    runner.end();
    ended();
    if (nextMs === 0) this.soon();
    else if (nextMs < Infinity) this.#scheduleAt(nextMs);
  }
}

/** The query's group in the fair queue. If a write makes thousands stale, quicker queries and those on other tables do not wait. */
function groupOf({ query: { asksAll, tookMs, request } }: Subscription): string {
  const cost = tookMs > (asksAll ? cheapMs : sliceMs) ? "costly" : "cheap";
  return `${cost} ${asksAll ? "all" : "keys"} ${request.reads?.join() ?? ""}`;
}
