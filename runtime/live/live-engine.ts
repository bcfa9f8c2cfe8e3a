/**
 * Keeps the results of live queries up to date. When a table changes, the queries that read it are re-run (`turns.ts`),
 * and the differences are written to the log and then sent. A new subscriber reads rows and past changes in pages, at
 * its own pace, and receives broadcasts once it has caught up.
 */
import { randomUUID } from "node:crypto";
import type { LiveChange, LiveInfo, LiveRequest, LiveStart } from "../service/live.ts";
import { ServiceError } from "../service/node-service.ts";
import { plainError } from "../service/result.ts";
import { Listeners, checkStart } from "./listeners.ts";
import { leastKept, LiveLog } from "./live-log.ts";
import { LiveMemory } from "./live-memory.ts";
import { LiveQuery } from "./live-query.ts";
import type { LiveAnswer, LiveCommand, LiveOptions, Versions } from "./messages.ts";
import { QueryRunner } from "./query-runner.ts";
import { infoOf, type Subscription } from "./subscription.ts";
import { Subscriptions } from "./subscriptions.ts";
import { ResultList, type RowChange } from "./result-list.ts";
import { resultTooLarge } from "./run-memory.ts";
import { Turns } from "./turns.ts";

const lookMs = 30_000;

export class LiveEngine {
  readonly #send: (answer: LiveAnswer) => void;
  readonly #options: LiveOptions;
  readonly #runner: QueryRunner;
  readonly #log: LiveLog;
  readonly #subscriptions = new Subscriptions();
  readonly #listeners: Listeners;
  readonly #turns: Turns;
  readonly #memory: LiveMemory;
  /** To be sent once the log is written. */
  #unsent: LiveAnswer[] = [];
  /** For each actor, the version up to which all writes are visible to reads from now on. */
  #versions: Versions = {};
  #watched = "";
  /** How many schemas have been adopted. */
  #adoptions = 0;
  /** The subscription whose potentially slow query was started last. */
  #lastStartedId = "";
  readonly #cleanupTimer: NodeJS.Timeout;
  #closed = false;

  /** @param readers the most reader processes to use; with 0, every query runs here, however long it takes. */
  constructor(options: LiveOptions, readers: number, send: (answer: LiveAnswer) => void) {
    this.#options = options;
    this.#send = send;
    const { path, logPath, room } = options;
    this.#runner = new QueryRunner(path, readers, room.oneBytes);
    this.#log = new LiveLog(logPath);
    this.#listeners = new Listeners(this.#log, send);
    this.#turns = new Turns({
      runner: this.#runner,
      subscriptions: this.#subscriptions,
      adoptSchema: () => this.#adoptSchema(),
      run: (live) => {
        if (live.query.isQuick) this.#runNow(live);
        else void this.#runLater(live);
      },
      ended: () => this.#flush(),
    });
    this.#memory = new LiveMemory({
      room,
      subscriptions: this.#subscriptions,
      drop: (live) => this.#remove(live),
      end: (live, why) => this.#end(live, why),
    });
    this.#restore();
    this.#cleanupTimer = setInterval(() => this.#cleanUp(), lookMs);
    this.#cleanupTimer.unref();
    this.#reportCount();
    this.#reportTables();
  }

  #restore(): void {
    const { slow, room, wasTooLarge } = this.#options;
    const awaited = new Set(this.#options.awaited);
    const loaded = this.#log.load(({ id, request }, bytes) => {
      if (wasTooLarge && !awaited.has(id)) return false;
      // The estimate is rough, so it only rules out what was logged under a much higher limit.
      if (bytes <= 2 * room.oneBytes) return true;
      this.#reportOver(id, request, resultTooLarge(room.oneBytes));
      return false;
    });
    for (const kept of loaded) {
      const { n, id, request, columns, rows, lastRow, lastChange, heardMs } = kept;
      const query = this.#queryOf(request, new ResultList(rows, lastRow));
      query.columns = columns;
      query.isSlow = slow === "all" || slow.includes(id);
      const live = this.#add(query, { n, id, heardMs });
      live.lastChange = lastChange;
      live.keptChange = lastChange;
      live.isAwaited = awaited.has(id);
      if (!this.#fits(live)) continue;
      this.#log.keepRows(n, query, lastChange);
      this.#turns.mark(live);
    }
    if (wasTooLarge) this.#memory.halve();
    this.#flush();
    if (this.#subscriptions.size > 0) this.#turns.lookAtSchema();
  }

  take(command: Exclude<LiveCommand, { type: "open" }>): void {
    switch (command.type) {
      case "schema":
        this.#turns.lookAtSchema();
        break;
      case "changed":
        this.#versions = { ...this.#versions, ...command.versions };
        this.#turns.heard(command.changes, command.commit);
        break;
      case "follow":
        void this.#follow(command);
        break;
      case "read":
        this.#listeners.read(command.listener, command.after);
        break;
      case "leave":
        this.#listeners.leave(command.listener);
        break;
      case "find": {
        const request = this.#subscriptions.withId(command.id)?.query.request ?? null;
        this.#send({ type: "found", call: command.call, request });
        break;
      }
      case "list":
        this.#send({ type: "listed", call: command.call, list: this.#list() });
        break;
      case "readerTooLarge":
        this.#runner.endTooLarge(command.pid);
        break;
      case "ping":
        // The node creates tables of its own, and statistics, without announcing a new schema.
        if (!this.#closed && this.#followsSchema()) this.#turns.lookAtSchema();
        this.#send({ type: "done", call: command.call });
        break;
      case "close":
        this.close();
        this.#send({ type: "done", call: command.call });
        break;
    }
  }

  /** Call when the node is near its memory limit. */
  giveBack(): void {
    if (!this.#closed) this.#memory.giveBack();
  }

  close(): void {
    if (this.#closed) return;
    this.#stop();
    this.#log.close();
  }

  /** Leaves everything as a crash would: for tests. */
  abandon(): void {
    this.#stop();
    this.#log.abandon();
  }

  #stop(): void {
    this.#closed = true;
    clearInterval(this.#cleanupTimer);
    this.#turns.stop();
    this.#runner.close();
  }

  // Followers

  async #follow({
    call,
    listener,
    asked,
    start,
  }: Extract<LiveCommand, { type: "follow" }>): Promise<void> {
    try {
      let live =
        typeof asked === "string" ? this.#subscriptions.withId(asked) : this.#find(asked, start);
      if (live === undefined) throw notFound(asked as string);
      const why = await this.#catchUp(live, listener);
      if (why !== null) {
        if (typeof asked === "string") throw notFound(asked, why);
        live = this.#find(asked, start);
      }
      live.listeners.add(listener);
      try {
        await live.opening;
        if (!this.#subscriptions.has(live)) throw notFound(live.id);
        checkStart(live, start);
      } catch (error) {
        live.listeners.delete(listener);
        throw error;
      }
      if (this.#closed) return;
      this.#listeners.add(listener, live, start);
      const { n: subscription, id, hash } = live;
      this.#send({ type: "following", call, subscription, id, hash });
    } catch (error) {
      this.#send({ type: "failed", call, error: plainError(error) });
    }
  }

  /**
   * Catches up a subscription that was not re-run while it had no listeners.
   * @returns why it cannot continue (the schema may have changed), or null.
   */
  async #catchUp(live: Subscription, listener: number): Promise<string | null> {
    const isAsleep = live.listeners.size === 0 && live.opening === null && live.staleMs !== null;
    live.listeners.add(listener);
    live.isAwaited = false;
    if (!isAsleep && live.waiting.length === 0) return null;
    this.#turns.hurry(live);
    return await new Promise<string | null>((resolve) => live.waiting.push(resolve));
  }

  #find(request: LiveRequest, start: LiveStart): Subscription {
    const live = this.#subscriptions.asking(request);
    if (live !== undefined) return live;
    if (start.from !== null) {
      throw new ServiceError(
        "bad_parameter",
        "a `from` query param was supplied, but no existing subscription found",
        { hint: "leave from= out, and read the rows again" },
      );
    }
    const made = this.#add(this.#queryOf(request), {
      n: this.#subscriptions.nextNumber,
      id: randomUUID(),
      heardMs: Date.now(),
    });
    this.#reportCount();
    made.busy = true;
    made.opening = this.#open(made);
    this.#reportTables();
    return made;
  }

  #queryOf(request: LiveRequest, list?: ResultList): LiveQuery {
    const query: LiveQuery = new LiveQuery(
      this.#runner,
      request,
      (table, key, holds) => this.#turns.relevance.holds(query, table, key, holds),
      list,
    );
    return query;
  }

  #add(query: LiveQuery, known: Pick<Subscription, "n" | "id" | "heardMs">): Subscription {
    const live = this.#subscriptions.add(query, known);
    this.#turns.relevance.add(query);
    return live;
  }

  async #open(live: Subscription): Promise<void> {
    const { n, id, query } = live;
    live.versions = this.#versions;
    const adoptions = this.#adoptions;
    try {
      await query.open();
    } catch (error) {
      const isOutdated = this.#isOfFormerSchema(error, adoptions);
      this.#remove(live);
      throw isOutdated
        ? new ServiceError("schema_changed", "the schema has changed meanwhile")
        : error;
    }
    if (this.#closed) return;
    this.#turns.ran(live);
    const why = this.#memory.fit(live);
    if (why !== null) {
      this.#remove(live);
      throw why;
    }
    const { request, columns } = query;
    this.#log.begin({ n, id, request, columns, heardMs: live.heardMs });
    this.#log.keepRows(n, query, 0);
    this.#log.flush();
    // The first run has worked out more exactly what the query depends on.
    this.#turns.relevance.add(query);
    live.opening = null;
    live.busy = false;
    if (adoptions !== this.#adoptions) {
      // The schema changed during the first run.
      this.#runner.begin();
      this.#adopt([live]);
      this.#runner.end();
    }
    this.#reportTables();
    this.#turns.soon();
  }

  // Runs and their results

  #runNow(live: Subscription): void {
    const { query } = live;
    const sinceMs = live.staleMs;
    live.staleMs = null;
    try {
      if (!query.isSurelyShort && this.#lastStartedId !== live.id) {
        this.#lastStartedId = live.id;
        this.#send({ type: "begun", id: live.id });
      }
      const changes = query.runNow();
      this.#turns.ran(live);
      if (changes === null) this.#turns.mark(live);
      else this.#publish(live, changes, this.#versions);
    } catch (error) {
      this.#failed(live, error, sinceMs);
    }
  }

  async #runLater(live: Subscription): Promise<void> {
    const sinceMs = live.staleMs;
    live.staleMs = null;
    live.busy = true;
    live.running = { beganMs: performance.now(), staleMs: sinceMs };
    const versions = this.#versions;
    const adoptions = this.#adoptions;
    try {
      const replace = await live.query.runLater();
      if (this.#closed || !this.#subscriptions.has(live)) return;
      const changes = replace();
      this.#turns.ran(live);
      this.#publish(live, changes, versions);
      this.#flush();
    } catch (error) {
      // Adopting a schema schedules another run.
      if (!this.#closed && !this.#isOfFormerSchema(error, adoptions))
        this.#failed(live, error, sinceMs);
    } finally {
      live.running = null;
      live.busy = false;
      this.#turns.soon();
    }
  }

  #publish(live: Subscription, found: readonly RowChange[], versions: Versions): void {
    if (!this.#fits(live)) return;
    const { n: subscription } = live;
    const news = live.wantVersions ? changedVersions(live.versions, versions) : null;
    live.versions = versions;
    wake(live, null);
    if (found.length === 0) {
      if (news !== null)
        this.#unsent.push({ type: "changes", subscription, changes: [], versions: news });
      return;
    }
    const changes = found.map((one): LiveChange => ({ ...one, change: ++live.lastChange }));
    this.#log.add(live.n, changes, Date.now());
    const { rows } = live.query;
    // Snapshot the rows, so that the replay at startup stays proportional to their number.
    if (live.lastChange - live.keptChange > leastKept + 2 * rows.length) this.#snapshotRows(live);
    // Later subscribers read these changes from the log.
    if (live.listeners.size > 0)
      this.#unsent.push({ type: "changes", subscription, changes, versions: news });
  }

  /** Makes room for its rows, or else ends it. */
  #fits(live: Subscription): boolean {
    const why = this.#memory.fit(live);
    if (why !== null) this.#end(live, why);
    return why === null;
  }

  #snapshotRows(live: Subscription): void {
    this.#log.keepRows(live.n, live.query, live.lastChange);
    live.keptChange = live.lastChange;
  }

  #flush(): void {
    this.#log.flush();
    const unsent = this.#unsent;
    this.#unsent = [];
    for (const answer of unsent) this.#send(answer);
  }

  /** Retries if another program has the file locked. Any other error ends only this subscription. */
  #failed(live: Subscription, error: unknown, sinceMs: number | null): void {
    if (!this.#subscriptions.has(live)) return;
    const { code } = plainError(error);
    if (code === "overloaded" || code === "shutting_down") {
      live.query.forget();
      live.staleMs = sinceMs;
      this.#turns.again(live);
      return;
    }
    this.#end(live, error);
  }

  #end(live: Subscription, error: unknown): void {
    wake(live, plainError(error).message);
    this.#listeners.forget(live);
    this.#remove(live);
    this.#reportOver(live.id, live.query.request, error);
    this.#flush();
  }

  #reportOver(id: string, { statement }: LiveRequest, error: unknown): void {
    this.#unsent.push({ type: "over", id, sql: statement.sql, error: plainError(error) });
  }

  #remove(live: Subscription): void {
    this.#subscriptions.remove(live);
    this.#turns.remove(live);
    live.query.close();
    this.#log.forget(live.n);
    this.#log.flush();
    this.#reportTables();
    this.#reportCount();
  }

  #reportCount(): void {
    this.#send({ type: "count", subscriptions: this.#subscriptions.size });
  }

  // The schema

  #followsSchema(): boolean {
    for (const { query } of this.#subscriptions) {
      if (query.request.reads?.includes("sqlite_schema") === true) return true;
    }
    return false;
  }

  /**
   * Whether a run may have failed only because the schema changed under it: a keyed query also selects the key columns.
   * @param adoptions their number when the run began.
   */
  #isOfFormerSchema(error: unknown, adoptions: number): boolean {
    if (this.#closed || plainError(error).code !== "sql") return false;
    this.#turns.lookAtSchema();
    return adoptions !== this.#adoptions;
  }

  /** Prepares every query again for the new schema, in which it may read different tables. */
  #adoptSchema(): void {
    this.#adoptions++;
    this.#adopt([...this.#subscriptions].filter(({ opening }) => opening === null));
  }

  #adopt(lives: readonly Subscription[]): void {
    const { schema } = this.#runner;
    const reads = schema.readsOf(lives.map(({ query }) => query.request.statement.sql));
    lives.forEach((live, i) => {
      live.query.adopt(schema, reads[i] ?? null);
      this.#turns.relevance.add(live.query);
      this.#turns.mark(live);
    });
    this.#reportTables();
  }

  #reportTables(): void {
    const list = this.#turns.relevance.tables?.toSorted() ?? null;
    const text = JSON.stringify(list);
    if (text === this.#watched) return;
    this.#watched = text;
    this.#send({ type: "tables", tables: list });
  }

  /** Periodically drops unused subscriptions and old changes. */
  #cleanUp(): void {
    const nowMs = Date.now();
    const { keepMs, logBytes } = this.#options;
    for (const live of this.#subscriptions) {
      if (live.listeners.size > 0) {
        live.heardMs = nowMs;
        this.#log.heard(live.n, nowMs);
      } else if (live.opening === null && nowMs - live.heardMs > keepMs) this.#remove(live);
    }
    const isFull = this.#log.bytes > logBytes;
    for (const live of this.#subscriptions) {
      if (live.lastChange - live.keptChange > leastKept) this.#snapshotRows(live);
      this.#log.purge(live.n, live.keptChange, isFull ? Infinity : nowMs - keepMs);
    }
    this.#log.flush();
  }

  #list(): LiveInfo[] {
    const nowMs = performance.now();
    return Array.from(this.#subscriptions, (live) => infoOf(live, nowMs));
  }
}

/** Wakes the callers that wait for the subscription to be up to date. */
function wake({ waiting }: Subscription, whyOver: string | null): void {
  for (const resolve of waiting.splice(0)) resolve(whyOver);
}

/** The versions that differ from `before`; null if none do. */
function changedVersions(before: Versions, now: Versions): Versions | null {
  if (before === now) return null;
  const news = Object.entries(now).filter(([actor, version]) => before[actor] !== version);
  return news.length === 0 ? null : Object.fromEntries(news);
}

function notFound(id: string, why = ""): ServiceError {
  const because = why === "" ? "" : `: ${why}`;
  return new ServiceError("not_found", `could not find subscription with id ${id}${because}`, {
    hint: "subscribe again by POST /v1/subscriptions",
  });
}
