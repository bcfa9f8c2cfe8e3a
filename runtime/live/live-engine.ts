/**
 * Keeps the answers to queries. When a table changes, the queries that read it are run again (`turns.ts`), and what is
 * another row than before is told: first written to the log, then sent. Whoever begins to follow reads rows and old changes
 * in pages, at its own pace, and joins the others when it has all.
 */
import { randomUUID } from "node:crypto";
import type { LiveChange, LiveInfo, LiveRequest, LiveRow, LiveStart } from "../service/live.ts";
import { ServiceError } from "../service/node-service.ts";
import { plainError } from "../service/result.ts";
import { Listeners, checkStart } from "./listeners.ts";
import { leastKept, LiveLog } from "./live-log.ts";
import { LiveQuery } from "./live-query.ts";
import type { LiveAnswer, LiveCommand, LiveOptions, Versions } from "./messages.ts";
import { QueryRunner } from "./query-runner.ts";
import { infoOf, type Subscription } from "./subscription.ts";
import { Subscriptions } from "./subscriptions.ts";
import { ResultList, type RowChange } from "./result-list.ts";
import { Turns } from "./turns.ts";

const lookMs = 30_000;
/** Characters of all rows together, which are kept in memory. */
const maxLength = 512 * 2 ** 20;
export class LiveEngine {
  readonly #send: (answer: LiveAnswer) => void;
  readonly #options: LiveOptions;
  readonly #runner: QueryRunner;
  readonly #log: LiveLog;
  readonly #subscriptions = new Subscriptions();
  readonly #listeners: Listeners;
  readonly #turns: Turns;
  /** To be sent once the log is written. */
  #unsent: LiveAnswer[] = [];
  /** By actor: all of its versions up to this one are in what is read from now on. */
  #versions: Versions = {};
  #watched = "";
  /** The subscription whose query was begun last of those that may take long. */
  #begun = "";
  readonly #looking: NodeJS.Timeout;
  #closed = false;

  /** @param readers at the most; 0: every query runs here, however long it takes. */
  constructor(options: LiveOptions, readers: number, send: (answer: LiveAnswer) => void) {
    this.#options = options;
    this.#send = send;
    const { path, logPath } = options;
    this.#runner = new QueryRunner(path, readers);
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
    this.#restore();
    this.#looking = setInterval(() => this.#look(), lookMs);
    this.#looking.unref();
    this.#tellCount();
    this.#tellTables();
  }

  #restore(): void {
    for (const kept of this.#log.load()) {
      const { n, id, request, columns, rows, lastRow, lastChange, heardMs } = kept;
      const query = this.#queryOf(request, new ResultList(rows, lastRow));
      query.columns = columns;
      const { slow } = this.#options;
      query.isSlow = slow === "all" || slow.includes(id);
      const live = this.#add(query, { n, id, heardMs });
      live.lastChange = lastChange;
      live.keptChange = lastChange;
      this.#log.keepRows(n, query, lastChange);
      this.#turns.mark(live);
    }
    this.#log.flush();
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
    clearInterval(this.#looking);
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
      const why = await this.#whyOver(live, listener);
      if (why !== null) {
        if (typeof asked === "string") throw notFound(asked, why);
        live = this.#find(asked, start);
      }
      live.listeners.add(listener);
      try {
        await live.opening;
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

  /** What nobody followed was not run meanwhile. @returns why it cannot go on: perhaps the schema has changed. */
  async #whyOver(live: Subscription, listener: number): Promise<string | null> {
    const isAsleep = live.listeners.size === 0 && live.opening === null && live.staleMs !== null;
    live.listeners.add(listener);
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
    this.#tellCount();
    made.busy = true;
    made.opening = this.#open(made);
    this.#tellTables();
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
    try {
      await query.open();
    } catch (error) {
      this.#remove(live);
      throw error;
    }
    if (this.#closed) return;
    this.#turns.ran(live);
    live.length = lengthOf(query.rows);
    if (this.#subscriptions.length > maxLength) {
      this.#remove(live);
      throw tooMuch();
    }
    const { request, columns } = query;
    this.#log.begin({ n, id, request, columns, heardMs: live.heardMs });
    this.#log.keepRows(n, query, 0);
    this.#log.flush();
    // What it depends on is known better by now.
    this.#turns.relevance.add(query);
    live.opening = null;
    live.busy = false;
    this.#tellTables();
    this.#turns.soon();
  }

  // Runs, and what they bring

  #runNow(live: Subscription): void {
    const { query } = live;
    const sinceMs = live.staleMs;
    live.staleMs = null;
    try {
      if (!query.isSurelyShort && this.#begun !== live.id) {
        this.#begun = live.id;
        this.#send({ type: "begun", id: live.id });
      }
      const changes = query.runNow();
      this.#turns.ran(live);
      if (changes === null) this.#turns.mark(live);
      else this.#tell(live, changes, this.#versions);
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
    try {
      const replace = await live.query.runLater();
      if (this.#closed || !this.#subscriptions.has(live)) return;
      const changes = replace();
      this.#turns.ran(live);
      this.#tell(live, changes, versions);
      this.#flush();
    } catch (error) {
      if (!this.#closed) this.#failed(live, error, sinceMs);
    } finally {
      live.running = null;
      live.busy = false;
      this.#turns.soon();
    }
  }

  #tell(live: Subscription, found: readonly RowChange[], versions: Versions): void {
    const { n: subscription } = live;
    const news = live.wantVersions ? newsOf(live.versions, versions) : null;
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
    // So that what a start has to go through stays in proportion.
    if (live.lastChange - live.keptChange > leastKept + 2 * rows.length) this.#keepRows(live);
    // Whoever begins to follow reads them from the log.
    if (live.listeners.size > 0)
      this.#unsent.push({ type: "changes", subscription, changes, versions: news });
  }

  #keepRows(live: Subscription): void {
    this.#log.keepRows(live.n, live.query, live.lastChange);
    live.keptChange = live.lastChange;
  }

  #flush(): void {
    this.#log.flush();
    const unsent = this.#unsent;
    this.#unsent = [];
    for (const answer of unsent) this.#send(answer);
  }

  /** Where another program has the file locked it is tried again; any other error ends this subscription alone. */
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
    const ended = { type: "ended", listener: null, subscription: live.n } as const;
    this.#unsent.push({ ...ended, error: plainError(error) });
    this.#flush();
  }

  #remove(live: Subscription): void {
    this.#subscriptions.remove(live);
    this.#turns.remove(live);
    live.query.close();
    this.#log.forget(live.n);
    this.#log.flush();
    this.#tellTables();
    this.#tellCount();
  }

  #tellCount(): void {
    this.#send({ type: "count", subscriptions: this.#subscriptions.size });
  }

  // The schema

  #followsSchema(): boolean {
    for (const { query } of this.#subscriptions) {
      if (query.request.reads?.includes("sqlite_schema") === true) return true;
    }
    return false;
  }

  /** Every query is prepared anew, and may read other tables by now. */
  #adoptSchema(): void {
    const lives = [...this.#subscriptions].filter(({ opening }) => opening === null);
    const { schema } = this.#runner;
    const reads = schema.readsOf(lives.map(({ query }) => query.request.statement.sql));
    lives.forEach((live, i) => {
      live.query.adopt(schema, reads[i] ?? null);
      this.#turns.relevance.add(live.query);
      this.#turns.mark(live);
    });
    this.#tellTables();
  }

  #tellTables(): void {
    const list = this.#turns.relevance.tables?.toSorted() ?? null;
    const text = JSON.stringify(list);
    if (text === this.#watched) return;
    this.#watched = text;
    this.#send({ type: "tables", tables: list });
  }

  /** Forgets subscriptions without listeners, and old changes. */
  #look(): void {
    for (const live of this.#subscriptions) live.length = lengthOf(live.query.rows);
    while (this.#subscriptions.length > maxLength) {
      const all = [...this.#subscriptions];
      this.#end(
        all.reduce((a, b) => (a.length > b.length ? a : b)),
        tooMuch(),
      );
    }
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
      if (live.lastChange - live.keptChange > leastKept) this.#keepRows(live);
      this.#log.purge(live.n, live.keptChange, isFull ? Infinity : nowMs - keepMs);
    }
    this.#log.flush();
  }

  #list(): LiveInfo[] {
    const nowMs = performance.now();
    return Array.from(this.#subscriptions, (live) => infoOf(live, nowMs));
  }
}

/** Lets those go on who wait for the subscription to be up to date. */
function wake({ waiting }: Subscription, whyOver: string | null): void {
  for (const resolve of waiting.splice(0)) resolve(whyOver);
}

/** Null: nothing is new. */
function newsOf(before: Versions, now: Versions): Versions | null {
  if (before === now) return null;
  const news = Object.entries(now).filter(([actor, version]) => before[actor] !== version);
  return news.length === 0 ? null : Object.fromEntries(news);
}

function lengthOf(rows: readonly LiveRow[]): number {
  let length = 0;
  for (const { cells } of rows) length += cells.length;
  return length;
}

function tooMuch(): ServiceError {
  const why = `the rows of all live queries come to more than ${maxLength / 2 ** 20} MiB`;
  return new ServiceError("overloaded", why, { hint: "follow fewer rows or columns" });
}

function notFound(id: string, why = ""): ServiceError {
  const because = why === "" ? "" : `: ${why}`;
  return new ServiceError("not_found", `could not find subscription with id ${id}${because}`, {
    hint: "subscribe again by POST /v1/subscriptions",
  });
}
