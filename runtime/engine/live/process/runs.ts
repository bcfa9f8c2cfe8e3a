/** Runs a live query, in this process or a reader process, and publishes the changes. `scheduling/rerun-scheduler.ts` says when. */
import { assert } from "../../../../core/base/assert.ts";
import { ServiceError } from "../../service/node-service.ts";
import { plainError } from "../../service/result.ts";
import type { EngineParts } from "./engine-parts.ts";
import type { Lifecycle } from "./lifecycle.ts";
import type { LiveSchema } from "./queries/live-schema.ts";
import type { ActorVersions } from "../messages.ts";
import type { Replacing } from "./results/query-rows.ts";
import type { Meter } from "./scheduling/background.ts";
import type { Steps } from "../../../client/wire/steps.ts";
import { type Subscription, tablesOf, wake } from "./subscription.ts";

const loggedSqlLength = 200;

export class Runs {
  /** For each actor, the version up to which all writes are visible to reads from now on. */
  versions: ActorVersions = {};
  readonly #parts: EngineParts;
  readonly #lifecycle: Lifecycle;
  /** How often the schema has changed. */
  #schemaChanges = 0;
  /** The schema after the last change. */
  #schema: LiveSchema | null = null;
  /** The subscription whose potentially slow query was started last. */
  #lastStartedId = "";
  #stopped = false;

  constructor(parts: EngineParts, lifecycle: Lifecycle) {
    this.#parts = parts;
    this.#lifecycle = lifecycle;
  }

  stop(): void {
    this.#stopped = true;
  }

  /** Runs a new subscription for the first time, or removes it. @throws ServiceError */
  async first(live: Subscription): Promise<void> {
    const { log, publisher, scheduler } = this.#parts;
    const { n, id, query } = live;
    live.busy = true;
    live.running = { staleMs: performance.now() };
    live.versions = this.versions;
    const schemaChanges = this.#schemaChanges;
    let replacing: Replacing;
    try {
      this.#announce(live);
      replacing = await query.open();
    } catch (error) {
      const isOutdated = this.#isOfFormerSchema(error, schemaChanges);
      if (!this.#stopped) this.#lifecycle.remove(live);
      throw isOutdated
        ? new ServiceError("schema_changed", "the schema changed during the query's first run")
        : error;
    }
    if (this.#stopped) return;
    scheduler.ran(live);
    live.shown = tablesOf(query.request);
    await this.#inBackground(live, replacing, meterOfRows(live));
    this.#lifecycle.admit(live, "new");
    const { request, columns } = query;
    log.begin({ n, id, request, columns, heardMs: live.heardMs });
    await this.#inBackground(live, publisher.keepRows(live), live.cost);
    log.flush();
    assert(live.lastChange === 0, "a first run publishes no changes");
    live.opening = null;
    live.running = null;
    live.busy = false;
    if (schemaChanges !== this.#schemaChanges) this.#outdateIfChanged(live);
    scheduler.soon();
  }

  /** Runs the steps in the background. The promise never settles if the engine is closed meanwhile. */
  #inBackground(live: Subscription, steps: Steps<unknown>, meter: Meter): Promise<void> {
    const { background } = this.#parts;
    background.start(live, steps, meter);
    return background.done(live);
  }

  /** Re-runs the subscription's query. Call within a snapshot. */
  again(live: Subscription): void {
    const sinceMs = live.staleMs;
    live.staleMs = null;
    try {
      if (live.query.schema === null) live.query.adopt(this.#parts.runner.schema);
      if (live.query.mayRunInline()) this.#runNow(live, sinceMs);
      else void this.#runLater(live, sinceMs);
    } catch (error) {
      this.#failed(live, error, sinceMs);
    }
  }

  /** Reports the query that is about to run, so that the main thread knows the cause if this process hangs. */
  #announce({ id, hash, query }: Subscription): void {
    if (this.#lastStartedId === id) return;
    this.#lastStartedId = id;
    const sql = query.request.statement.sql.slice(0, loggedSqlLength);
    this.#parts.send({ type: "begun", id, hash, sql });
  }

  #runNow(live: Subscription, sinceMs: number | null): void {
    const { background, scheduler } = this.#parts;
    const { query } = live;
    if (!query.isSurelyShort) this.#announce(live);
    const replacing = query.runNow();
    scheduler.ran(live);
    if (replacing === null) {
      live.staleMs = sinceMs;
      scheduler.mark(live);
      return;
    }
    this.#begin(live, sinceMs);
    background.start(live, this.#publish(live, replacing, this.versions), meterOfRows(live));
  }

  async #runLater(live: Subscription, sinceMs: number | null): Promise<void> {
    const { background, publisher, subscriptions, scheduler } = this.#parts;
    this.#begin(live, sinceMs);
    const { versions } = this;
    const schemaChanges = this.#schemaChanges;
    try {
      const replacing = await live.query.runLater();
      if (this.#stopped || !subscriptions.has(live)) return;
      if (replacing === null) {
        // The schema change has scheduled another run.
        live.staleMs = sinceMs;
        this.#end(live);
        return;
      }
      scheduler.ran(live);
      background.start(live, this.#publish(live, replacing, versions), meterOfRows(live));
      publisher.flush();
    } catch (error) {
      this.#end(live);
      if (this.#stopped) return;
      // A schema change that concerns the query has scheduled another run.
      if (!this.#isOfFormerSchema(error, schemaChanges) || live.query.schema !== null)
        this.#failed(live, error, sinceMs);
    }
  }

  #begin(live: Subscription, staleMs: number | null): void {
    assert(!live.busy, "a subscription has one run at a time");
    live.busy = true;
    live.running = { staleMs };
  }

  #end(live: Subscription): void {
    live.busy = false;
    live.running = null;
    this.#parts.scheduler.soon();
  }

  *#publish(live: Subscription, replacing: Replacing, versions: ActorVersions): Steps {
    this.#noteTables(live);
    const changes = yield* replacing;
    if (!this.#lifecycle.fits(live)) return;
    yield* this.#parts.publisher.publish(live, changes, versions);
    live.lastLagMs = performance.now() - (live.running?.staleMs ?? performance.now());
    wake(live, null);
    this.#end(live);
  }

  /** A changed view may now read tables that some clients have no right to read. */
  #noteTables(live: Subscription): void {
    const { request } = live.query;
    const added = tablesOf(request).filter((table) => !live.shown.includes(table));
    if (added.length === 0) return;
    live.shown = [...live.shown, ...added];
    this.#parts.log.shown(live.n, request, live.shown);
    this.#parts.send({ type: "shown", subscription: live.n, shown: live.shown });
  }

  /**
   * Retries if another program has the file locked, the run briefly had no clients, or its reader found a newer
   * schema. Any other error ends only this subscription.
   */
  #failed(live: Subscription, error: unknown, sinceMs: number | null): void {
    if (!this.#parts.subscriptions.has(live)) return;
    const { code } = plainError(error);
    if (code === "overloaded" || code === "shutting_down" || code === "schema_changed") {
      live.query.discard();
      live.staleMs = sinceMs;
      this.#parts.scheduler.again(live);
      return;
    }
    this.#lifecycle.end(live, error);
  }

  /** Each affected query is analyzed again only before its next run: thousands at once would block the process for seconds. */
  schemaChanged(): void {
    const { runner, subscriptions } = this.#parts;
    this.#schemaChanges++;
    this.#schema = runner.schema;
    for (const live of subscriptions) if (live.opening === null) this.#outdateIfChanged(live);
  }

  #outdateIfChanged(live: Subscription): void {
    const { query } = live;
    if (this.#schema !== null && query.holdsUnder(this.#schema)) query.schema = this.#schema;
    else this.#parts.scheduler.outdate(live);
  }

  /**
   * Whether a run may have failed only because the schema changed under it: a keyed query also selects the key columns.
   * @param schemaChanges the count of schema changes when the run began.
   */
  #isOfFormerSchema(error: unknown, schemaChanges: number): boolean {
    if (this.#stopped || plainError(error).code !== "sql") return false;
    this.#parts.scheduler.checkSchema();
    return schemaChanges !== this.#schemaChanges;
  }
}

/** Measures the work on the rows of the run that has just ended. */
function meterOfRows({ cost, query }: Subscription): Meter {
  if (!query.ranAll) return cost;
  return {
    add: (ms) => {
      cost.add(ms);
      query.costs.comparedRows(ms);
    },
  };
}
