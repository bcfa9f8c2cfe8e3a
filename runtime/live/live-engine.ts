/**
 * Keeps the results of live queries up to date. When a table changes, the queries that read it are re-run (`turns.ts`),
 * and the differences are written to the log and then sent. A new subscriber reads rows and past changes in pages, at
 * its own pace, and receives broadcasts once it has caught up.
 */
import { randomUUID } from "node:crypto";
import type { LiveInfo, LiveRequest, LiveStart } from "../service/live.ts";
import { ServiceError } from "../service/node-service.ts";
import { plainError } from "../service/result.ts";
import { Background } from "./background.ts";
import { Listeners, checkStart } from "./listeners.ts";
import { leastKept, LiveLog } from "./live-log.ts";
import { LiveMemory } from "./live-memory.ts";
import { LiveQuery } from "./live-query.ts";
import { describesSchema } from "./live-schema.ts";
import type { LiveAnswer, LiveCommand, LiveOptions, Versions } from "./messages.ts";
import { OnePerTurn } from "./one-per-turn.ts";
import { usualPace } from "./pace.ts";
import { Publisher } from "./publisher.ts";
import type { Replacing } from "./query-rows.ts";
import { QueryRunner } from "./query-runner.ts";
import { infoOf, type Subscription } from "./subscription.ts";
import { Subscriptions } from "./subscriptions.ts";
import { ResultList } from "./result-list.ts";
import { resultTooLarge } from "./run-memory.ts";
import { finish, type Steps } from "./steps.ts";
import { Turns } from "./turns.ts";

const lookMs = 30_000;
const loggedSqlLength = 200;

export class LiveEngine {
  readonly #send: (answer: LiveAnswer) => void;
  readonly #options: LiveOptions;
  readonly #runner: QueryRunner;
  readonly #log: LiveLog;
  readonly #subscriptions = new Subscriptions();
  readonly #listeners: Listeners;
  readonly #turns: Turns;
  readonly #memory: LiveMemory;
  readonly #publisher: Publisher;
  readonly #background: Background;
  /** Thousands of new subscriptions must not keep the reports of writes waiting behind them. */
  readonly #newcomers = new OnePerTurn();
  /** For each actor, the version up to which all writes are visible to reads from now on. */
  #versions: Versions = {};
  #watched = "";
  /** How often the schema has changed. */
  #schemaChanges = 0;
  /** The subscription whose potentially slow query was started last. */
  #lastStartedId = "";
  readonly #cleanupTimer: NodeJS.Timeout;
  #closed = false;

  /** @param readers the most reader processes to use; with 0, every query runs here, however long it takes. */
  constructor(
    options: LiveOptions,
    readers: number,
    send: (answer: LiveAnswer) => void,
    pace = usualPace,
  ) {
    this.#options = options;
    this.#send = send;
    const { path, logPath, room } = options;
    this.#runner = new QueryRunner(path, readers, room.oneBytes, pace);
    this.#log = new LiveLog(logPath);
    this.#publisher = new Publisher(this.#log, send, pace.changesOfMessage);
    this.#background = new Background(pace.sliceMs, () => this.#publisher.flush());
    this.#listeners = new Listeners(this.#log, send);
    this.#turns = new Turns({
      runner: this.#runner,
      subscriptions: this.#subscriptions,
      schemaChanged: () => this.#schemaChanged(),
      run: (live) => this.#run(live),
      ended: () => this.#publisher.flush(),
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
      live.keptChange = kept.keptChange;
      live.isAwaited = awaited.has(id);
      if (!this.#fits(live)) continue;
      if (lastChange > live.keptChange) finish(this.#publisher.keepRows(live));
      this.#turns.mark(live);
    }
    if (wasTooLarge) this.#memory.halve();
    this.#publisher.flush();
    if (this.#subscriptions.size > 0) this.#turns.lookAtSchema();
  }

  take(command: Exclude<LiveCommand, { type: "open" }>): void {
    switch (command.type) {
      case "schema":
        this.#turns.lookAtSchema();
        break;
      case "changed": {
        const versions = { ...this.#versions, ...command.versions };
        // The report may start a waiting turn, whose snapshot lacks these versions if it is older.
        if (!this.#turns.waitsForEarlier(command.commit)) this.#versions = versions;
        this.#turns.heard(command.changes, command.commit);
        this.#versions = versions;
        break;
      }
      case "follow":
        if (this.#isNew(command.asked)) this.#newcomers.add(() => void this.#follow(command));
        else void this.#follow(command);
        break;
      case "read": {
        const read = (): void => this.#listeners.read(command.listener, command.after);
        // A listener that joined amid a run's changes would take half of them for a whole state.
        const live = this.#listeners.subscriptionOf(command.listener);
        if (live === null) read();
        else this.#background.after(live, read);
        break;
      }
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
        this.#runner.readers?.endTooLarge(command.pid);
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
    this.#background.stop();
    this.#newcomers.stop();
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
        // Its rows and its change number agree only between runs.
        while (this.#background.has(live)) await this.#whenDone(live);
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

  #isNew(asked: LiveRequest | string): boolean {
    return typeof asked !== "string" && this.#subscriptions.asking(asked) === undefined;
  }

  #whenDone(live: Subscription): Promise<void> {
    return new Promise((resolve) => this.#background.after(live, resolve));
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
    const schemaChanges = this.#schemaChanges;
    let replacing: Replacing;
    try {
      this.#announce(live);
      replacing = await query.open();
    } catch (error) {
      const isOutdated = this.#isOfFormerSchema(error, schemaChanges);
      this.#remove(live);
      throw isOutdated
        ? new ServiceError("schema_changed", "the schema has changed meanwhile")
        : error;
    }
    if (this.#closed) return;
    this.#turns.ran(live);
    await this.#inBackground(live, replacing);
    const why = this.#memory.fit(live);
    if (why !== null) {
      this.#remove(live);
      throw why;
    }
    const { request, columns } = query;
    this.#log.begin({ n, id, request, columns, heardMs: live.heardMs });
    await this.#inBackground(live, this.#publisher.keepRows(live));
    this.#log.flush();
    // The first run has worked out more exactly what the query depends on.
    this.#turns.relevance.add(query);
    live.opening = null;
    live.busy = false;
    // The schema changed during the first run.
    if (schemaChanges !== this.#schemaChanges) this.#turns.outdate(live);
    this.#reportTables();
    this.#turns.soon();
  }

  /** Never settles if the engine is closed meanwhile. */
  #inBackground(live: Subscription, steps: Steps<unknown>): Promise<void> {
    this.#background.start(live, steps, live.cost);
    return this.#whenDone(live);
  }

  // Runs and their results

  #run(live: Subscription): void {
    const sinceMs = live.staleMs;
    live.staleMs = null;
    try {
      if (live.query.schemaText === null) this.#adopt(live.query);
      if (live.query.mayRunInline()) this.#runNow(live, sinceMs);
      else void this.#runLater(live, sinceMs);
    } catch (error) {
      this.#failed(live, error, sinceMs);
    }
  }

  /** Tells the node whom to blame if this process stops answering. */
  #announce({ id, query }: Subscription): void {
    if (this.#lastStartedId === id) return;
    this.#lastStartedId = id;
    this.#send({ type: "begun", id, sql: query.request.statement.sql.slice(0, loggedSqlLength) });
  }

  #runNow(live: Subscription, sinceMs: number | null): void {
    const { query } = live;
    if (!query.isSurelyShort) this.#announce(live);
    const replacing = query.runNow();
    this.#turns.ran(live);
    if (replacing === null) {
      live.staleMs = sinceMs;
      this.#turns.relevance.setChanging(query, query.isUnderWay);
      this.#turns.mark(live);
      return;
    }
    this.#beginRun(live, sinceMs);
    this.#background.start(live, this.#publish(live, replacing, this.#versions), live.cost);
  }

  async #runLater(live: Subscription, sinceMs: number | null): Promise<void> {
    this.#beginRun(live, sinceMs);
    const versions = this.#versions;
    const schemaChanges = this.#schemaChanges;
    try {
      const replacing = await live.query.runLater();
      if (this.#closed || !this.#subscriptions.has(live)) return;
      if (replacing === null) {
        // The schema change has scheduled another run.
        live.staleMs = sinceMs;
        this.#endRun(live);
        return;
      }
      this.#turns.ran(live);
      this.#background.start(live, this.#publish(live, replacing, versions), live.cost);
      this.#publisher.flush();
    } catch (error) {
      this.#endRun(live);
      // A schema change schedules another run.
      if (!this.#closed && !this.#isOfFormerSchema(error, schemaChanges))
        this.#failed(live, error, sinceMs);
    }
  }

  #beginRun(live: Subscription, staleMs: number | null): void {
    live.busy = true;
    live.running = { beganMs: performance.now(), staleMs };
    this.#turns.relevance.setChanging(live.query, true);
  }

  #endRun(live: Subscription): void {
    live.busy = false;
    live.running = null;
    this.#turns.relevance.setChanging(live.query, false);
    this.#turns.soon();
  }

  *#publish(live: Subscription, replacing: Replacing, versions: Versions): Steps {
    const changes = yield* replacing;
    if (!this.#fits(live)) return;
    yield* this.#publisher.publish(live, changes, versions);
    wake(live, null);
    this.#endRun(live);
  }

  /** Makes room for its rows, or else ends it. */
  #fits(live: Subscription): boolean {
    const why = this.#memory.fit(live);
    if (why !== null) this.#end(live, why);
    return why === null;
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
    this.#publisher.flush();
  }

  #reportOver(id: string, { statement }: LiveRequest, error: unknown): void {
    this.#publisher.later({ type: "over", id, sql: statement.sql, error: plainError(error) });
  }

  #remove(live: Subscription): void {
    this.#subscriptions.remove(live);
    this.#turns.remove(live);
    this.#background.drop(live);
    this.#background.start({}, this.#forget(live));
    this.#log.flush();
    this.#reportTables();
    this.#reportCount();
  }

  *#forget({ n, query }: Subscription): Steps {
    yield* this.#log.forget(n);
    yield* query.close();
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
   * @param schemaChanges their number when the run began.
   */
  #isOfFormerSchema(error: unknown, schemaChanges: number): boolean {
    if (this.#closed || plainError(error).code !== "sql") return false;
    this.#turns.lookAtSchema();
    return schemaChanges !== this.#schemaChanges;
  }

  /** Each query adopts the new schema before its next run: thousands at once would block the process for seconds. */
  #schemaChanged(): void {
    this.#schemaChanges++;
    const { text } = this.#runner.schema;
    for (const live of this.#subscriptions) {
      const { opening, query } = live;
      // New statistics count as a schema for SQLite, and follow every large write.
      if (opening === null && (query.schemaText !== text || readsSchema(query)))
        this.#turns.outdate(live);
    }
  }

  /** Call within a snapshot. */
  #adopt(query: LiveQuery): void {
    query.adopt(this.#runner.schema);
    this.#turns.relevance.add(query);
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
    for (const live of this.#subscriptions) {
      if (live.busy || live.lastChange - live.keptChange <= leastKept) continue;
      live.busy = true;
      this.#background.start(live, this.#publisher.keepRows(live));
      this.#background.after(live, () => {
        live.busy = false;
        this.#turns.soon();
      });
    }
    const beforeMs = this.#log.bytes > logBytes ? Infinity : nowMs - keepMs;
    if (!this.#background.has(this.#log)) this.#background.start(this.#log, this.#purge(beforeMs));
    this.#log.flush();
  }

  *#purge(beforeMs: number): Steps {
    for (const { n, keptChange } of this.#subscriptions) {
      yield* this.#log.purge(n, keptChange, beforeMs);
      yield;
    }
  }

  #list(): LiveInfo[] {
    const nowMs = performance.now();
    return Array.from(this.#subscriptions, (live) => infoOf(live, nowMs));
  }
}

function readsSchema({ request: { reads } }: LiveQuery): boolean {
  return reads?.some(describesSchema) ?? true;
}

/** Wakes the callers that wait for the subscription to be up to date. */
function wake({ waiting }: Subscription, whyOver: string | null): void {
  for (const resolve of waiting.splice(0)) resolve(whyOver);
}

function notFound(id: string, why = ""): ServiceError {
  const because = why === "" ? "" : `: ${why}`;
  return new ServiceError("not_found", `could not find subscription with id ${id}${because}`, {
    hint: "subscribe again by POST /v1/subscriptions",
  });
}
