/**
 * The main thread's side of live queries. They run in a separate process (`../process/live-engine.ts`), which starts with the
 * first subscription and stops when there are none. This side forwards table changes to the process and fans its events
 * out to subscribers, so one message serves all of them.
 */
import { existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { endsWithin } from "../../../base/process/ends-within.ts";
import { fitLive, type LiveRoom } from "../../config/memory.ts";
import { Child } from "../../../base/process/child.ts";
import type {
  LiveInfo,
  LiveQueries,
  LiveRequest,
  LiveSink,
  LiveStart,
  LiveSubscription,
  UpdateSink,
} from "../../service/live.ts";
import { type NodeService, ServiceError } from "../../service/node-service.ts";
import { type Gated, isReadable } from "../../service/readable.ts";
import { onAbortDuring } from "../../service/on-abort.ts";
import { errorOf, type PlainError } from "../../service/result.ts";
import { StuckQueries, isStuck, type Ping } from "./stuck-query.ts";
import { HostSubscriber, type HostSubscribers, type RunResult } from "./host-subscribers.ts";
import { ExpiredSubscriptions } from "./expired-subscriptions.ts";
import { removeLog } from "../live-log.ts";
import type { LiveAnswer, LiveCalls, LiveCommand, LiveOptions, PageRequest } from "../messages.ts";
import { TableUpdates } from "./table-updates.ts";
import { WriteReports } from "./write-reports.ts";
import { Calls } from "../../../base/process/rpc.ts";
import type { CurrentOverlay } from "../../readers/overlay.ts";

/** A handle on the live query engine, which runs in a child process or on this thread. */
export interface LiveHost {
  /** Absent if the engine has no process of its own. */
  readonly pid?: number;
  send(command: LiveCommand): void;
  kill(): void;
  /** CPU time used so far; null if the system does not report it. */
  workedMs(): number | null;
}

export type StartLive = (answer: (answer: LiveAnswer) => void, ended: () => void) => LiveHost;

export interface LiveProcessOptions
  extends Pick<LiveOptions, "path" | "logPath" | "keepMs" | "logBytes"> {
  /** The memory budget for live queries. Default: the largest that any node allows. */
  readonly room?: LiveRoom;
  readonly node: Pick<NodeService, "onChange" | "onSchema" | "schema"> & Gated;
  readonly overlay?: CurrentOverlay;
  /** Starts the live query engine. Default: in a child process. */
  readonly start?: StartLive;
  readonly log?: (level: "info" | "warn" | "error", message: string, fields?: object) => void;
}

/** How long the process stays alive without subscriptions. */
const idleMs = 60_000;
const pingMs = 1000;
/** After more exits than this within `endsMs`, the process is not restarted. */
const maxEnds = 5;
const endsMs = 60_000;
const slowClientMs = 100;
const closeMs = 2000;
const loggedSqlLength = 200;

const startProcess: StartLive = (answer, ended) => {
  const script = new URL("../process/main.ts", import.meta.url);
  return new Child<LiveCommand, LiveAnswer>({ script, isPeer: true, frame: answer, ended });
};

export class LiveProcess implements LiveQueries {
  readonly #options: LiveProcessOptions;
  #host: LiveHost | null = null;
  readonly #calls = new Calls<LiveCalls, PlainError>(
    (call) => this.#ensureStarted()?.send(call),
    errorOf,
  );
  readonly #subscribers = new Map<number, HostSubscriber>();
  /** The subscribers that have caught up, by subscription. */
  readonly #joined: HostSubscribers = new Map();
  readonly #reads: PageRequest[] = [];
  readonly #updates: TableUpdates;
  /** The number of live queries, and of the changes that they have sent. */
  subscriptions = 0;
  changes = 0;
  #lastId = 0;
  readonly #reports: WriteReports;
  #stopWatchingOverlay: (() => void) | undefined;
  #stopWatchingSchema: (() => void) | null = null;
  readonly #expired = new ExpiredSubscriptions();
  readonly #stuckQueries = new StuckQueries();
  /** Whether the process is being killed for a stuck query that has been identified. */
  #hasCulprit = false;
  /** Whether the process was killed for its memory. Cleared when the next one starts. */
  #wasTooLarge = false;
  readonly #exitTimes: number[] = [];
  #idleTimer: NodeJS.Timeout | null = null;
  #pinging: NodeJS.Timeout | null = null;
  #ping: Ping | null = null;
  /** Whether the process has answered yet. Until then it is starting, and is not pinged. */
  #hasAnswered = false;
  /** Whether the process has sent any message since the last check. */
  #hasSpoken = false;
  #closed = false;

  constructor(options: LiveProcessOptions) {
    this.#options = options;
    this.#updates = new TableUpdates(options.node, options.keepMs);
    this.#reports = new WriteReports(options.node, (report) => this.#host?.send(report));
  }

  get listeners(): number {
    return this.#subscribers.size;
  }

  /** Resumes the subscriptions that a previous process left in the log. */
  restore(): void {
    const { logPath } = this.#options;
    if (logPath !== null && existsSync(logPath)) this.#ensureStarted();
  }

  /** Ends all subscribers, and stops the process as a crash would. `restore` takes up its subscriptions again. */
  suspend(why: ServiceError): void {
    for (const subscriber of this.#subscribers.values()) subscriber.end(why);
    this.#updates.close(why);
    this.#calls.failAll(why);
    this.#release();
    this.#host?.kill();
    this.#host = null;
  }

  /** Ends all subscribers with `shutting_down`, then stops the process. */
  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    const why = new ServiceError("shutting_down", "the node is stopping");
    for (const subscriber of this.#subscribers.values()) subscriber.end(why);
    this.#updates.close(why);
    if (this.#host !== null) await endsWithin(this.#calls.call("close"), closeMs);
    this.abandon();
  }

  /** Stops at once, leaving the log as a crash would. */
  abandon(): void {
    this.#closed = true;
    this.#release();
    this.#host?.kill();
    this.#host = null;
  }

  /**
   * Kills the process because it uses too much memory. The next one leaves out the largest subscriptions.
   * @returns false if the pid is another process. If that is one of the engine's readers, its query is refused.
   */
  endTooLarge(pid: number): boolean {
    const host = this.#host;
    if (host?.pid !== pid) {
      host?.send({ type: "readerTooLarge", pid });
      return false;
    }
    if (this.#wasTooLarge) return true;
    this.#wasTooLarge = true;
    this.#stuckQueries.tooLarge();
    host.kill();
    return true;
  }

  /**
   * After a purge, removes deleted and overwritten values from the subscription log. @throws ServiceError if it has to be tried
   * again
   */
  async erase(): Promise<void> {
    const { logPath, keepMs, node } = this.#options;
    if (logPath === null || !existsSync(logPath)) return;
    if (!isReadable(node)) await node.awaitReadable();
    const renewed = await this.#call("renewRows");
    const isBehind = ({ number, id, last }: HostSubscriber): boolean =>
      this.#subscribers.has(number) && (last ?? 0) < (renewed.get(id) ?? 0);
    // A slow client gets as long as the log would have kept its changes anyway.
    const [subscribers, untilMs] = [[...this.#subscribers.values()], performance.now() + keepMs];
    while (subscribers.some(isBehind) && performance.now() < untilMs) await sleep(slowClientMs);
    await this.#call("eraseChanges", renewed);
  }

  // Client requests

  subscribe(
    request: LiveRequest,
    start: LiveStart,
    sink: LiveSink,
    signal?: AbortSignal,
  ): Promise<LiveSubscription> {
    return this.#follow(request, start, sink, signal);
  }

  resume(id: string, start: LiveStart, sink: LiveSink): Promise<LiveSubscription> {
    return this.#follow(id, start, sink);
  }

  async #follow(
    asked: LiveRequest | string,
    start: LiveStart,
    sink: LiveSink,
    signal?: AbortSignal,
  ): Promise<LiveSubscription> {
    const { node } = this.#options;
    if (!isReadable(node)) await node.awaitReadable();
    const listener = ++this.#lastId;
    const leave = (): void => this.#host?.send({ type: "leave", listener });
    const following = this.#call("follow", listener, asked, start);
    const { id, hash, subscription, change } = await onAbortDuring(following, signal, leave);
    const isByQuery = typeof asked !== "string" && start.from !== null;
    const whyNot = isByQuery ? this.#expired.whyNot(hash, id, start.from) : null;
    if (whyNot !== null) {
      leave();
      throw whyNot;
    }
    const subscriber = new HostSubscriber(
      { number: listener, subscription, id, sink, start },
      {
        read: (after) => this.#read([listener, after]),
        over: () => {
          this.#expired.left(hash, id, subscriber.last ?? 0);
          this.#leave(subscriber);
        },
      },
    );
    this.#subscribers.set(listener, subscriber);
    // Deferred, so that the caller can send its headers first.
    setImmediate(() => this.#read([listener, null]));
    return { id, hash, change, stop: () => subscriber.stop() };
  }

  /** Batches the requests of all clients that received one page into one message. */
  #read(request: PageRequest): void {
    if (this.#reads.push(request) > 1) return;
    process.nextTick(() => {
      const reads = this.#reads.splice(0);
      this.#host?.send({ type: "read", reads });
    });
  }

  async find(id: string): Promise<LiveRequest | null> {
    return this.#host === null ? null : await this.#call("find", id);
  }

  async list(): Promise<readonly LiveInfo[]> {
    return this.#host === null ? [] : await this.#call("list");
  }

  async watch(table: string, from: number | null, sink: UpdateSink): Promise<LiveSubscription> {
    const { node } = this.#options;
    if (!isReadable(node)) await node.awaitReadable();
    return this.#updates.watch(table, from, sink);
  }

  /** @throws ServiceError */
  readonly #call: Calls<LiveCalls>["call"] = (name, ...args) =>
    this.#closed
      ? Promise.reject(new ServiceError("shutting_down", "the node is stopping"))
      : this.#calls.call(name, ...args);

  #leave(subscriber: HostSubscriber): void {
    const { number, subscription } = subscriber;
    const joined = this.#joined.get(subscription);
    joined?.delete(subscriber);
    if (joined?.size === 0) this.#joined.delete(subscription);
    if (this.#subscribers.delete(number)) this.#host?.send({ type: "leave", listener: number });
  }

  // Messages from the process

  #onMessage(answer: LiveAnswer): void {
    switch (answer.type) {
      case "begun":
        this.#stuckQueries.last = answer;
        break;
      case "page":
        this.#page(answer);
        break;
      case "changes": {
        const { subscription, changes, versions } = answer;
        this.changes += changes.length;
        const events: RunResult = {
          changes: changes.length === 0 ? null : { type: "changes", changes },
          applied: versions === null ? null : { type: "applied", versions },
          last: changes.at(-1)?.change ?? null,
        };
        const all = this.#joined.get(subscription);
        if (all !== undefined) for (const subscriber of all) subscriber.hear(events);
        break;
      }
      case "shown": {
        const event = { type: "shown", tables: answer.shown } as const;
        for (const subscriber of this.#joined.get(answer.subscription) ?? [])
          subscriber.announce(event);
        break;
      }
      case "ended":
        this.#subscribers.get(answer.listener)?.end(errorOf(answer.error));
        break;
      case "over":
        this.#over(answer);
        break;
      case "tables":
        this.#reports.watch(
          answer.tables === null ? null : new Set(answer.tables),
          new Map(answer.former),
        );
        break;
      case "count":
        this.subscriptions = answer.subscriptions;
        if (answer.subscriptions === 0) this.#endWhenIdle();
        break;
      case "reply":
        this.#calls.take(answer);
    }
  }

  #page({ listeners, shown, events, joined }: Extract<LiveAnswer, { type: "page" }>): void {
    const tables = { type: "shown", tables: shown } as const;
    for (const listener of listeners) {
      this.#subscribers.get(listener)?.announce(tables);
      // The subscriber may have been ended by the call above.
      const subscriber = this.#subscribers.get(listener);
      if (subscriber === undefined) continue;
      const { subscription } = subscriber;
      if (joined !== null)
        this.#joined.set(
          subscription,
          (this.#joined.get(subscription) ?? new Set()).add(subscriber),
        );
      void subscriber.page(events, joined);
    }
  }

  #over({ id, sql, error }: Extract<LiveAnswer, { type: "over" }>): void {
    const fields = { subscription: id, sql: sql.slice(0, loggedSqlLength), why: error.message };
    this.#options.log?.("warn", "ended a live query after an error", fields);
    const why = errorOf(error);
    for (const subscriber of this.#subscribers.values())
      if (subscriber.id === id) subscriber.end(why);
  }

  // The process

  #ensureStarted(): LiveHost | null {
    if (this.#host !== null || this.#closed) return this.#host;
    const { node, start = startProcess, path, logPath, keepMs, logBytes } = this.#options;
    const host = start(
      (answer) => {
        if (this.#host !== host) return;
        this.#hasAnswered = true;
        this.#hasSpoken = true;
        this.#onMessage(answer);
      },
      () => this.#onExit(host),
    );
    this.#host = host;
    const { slow } = this.#stuckQueries;
    const { room = fitLive(Infinity) } = this.#options;
    const awaited = [...new Set(Array.from(this.#subscribers.values(), ({ id }) => id))];
    const past = { slow, awaited, wasTooLarge: this.#wasTooLarge } as const;
    this.#wasTooLarge = false;
    host.send({ type: "open", options: { path, logPath, keepMs, logBytes, room, ...past } });
    this.#stopWatchingSchema = node.onSchema(() => this.#host?.send({ type: "schema" }));
    this.#stopWatchingOverlay = this.#options.overlay?.follow((overlay) =>
      host.send({ type: "overlay", overlay }),
    );
    this.#pinging = setInterval(() => this.#checkStuck(), pingMs);
    this.#pinging.unref();
    return host;
  }

  /** Stops the watchers and timers that serve the process. */
  #release(): void {
    this.#hasAnswered = false;
    this.subscriptions = 0;
    this.#reports.stop();
    this.#stopWatchingOverlay?.();
    this.#stopWatchingSchema?.();
    this.#stopWatchingSchema = null;
    if (this.#pinging !== null) clearInterval(this.#pinging);
    if (this.#idleTimer !== null) clearTimeout(this.#idleTimer);
    this.#ping = null;
    this.#joined.clear();
  }

  #endWhenIdle(): void {
    if (this.#idleTimer !== null) clearTimeout(this.#idleTimer);
    this.#idleTimer = setTimeout(() => {
      if (this.subscriptions > 0) return;
      if (this.#calls.size + this.#subscribers.size > 0) {
        this.#endWhenIdle();
        return;
      }
      this.#release();
      this.#host?.kill();
    }, idleMs);
    this.#idleTimer.unref();
  }

  #onExit(host: LiveHost): void {
    if (this.#host !== host) return;
    this.#host = null;
    const isNeeded = this.subscriptions + this.#calls.size + this.#subscribers.size > 0;
    this.#release();
    if (this.#closed) return;
    const { logPath } = this.#options;
    if (!isNeeded) {
      if (logPath !== null) removeLog(logPath);
      return;
    }
    const nowMs = performance.now();
    // A stuck query cannot cause another exit, so it does not count towards giving up.
    if (!this.#hasCulprit) this.#exitTimes.push(nowMs);
    this.#hasCulprit = false;
    this.#options.log?.("warn", "the live query process exited; restarting it");
    if (this.#exitTimes.length > maxEnds && nowMs - (this.#exitTimes.shift() as number) < endsMs) {
      this.#giveUp();
      return;
    }
    this.#ensureStarted();
    this.#calls.resend();
    for (const subscriber of this.#subscribers.values())
      if (subscriber.cutOff()) void this.#rejoin(subscriber);
  }

  /** Ends all subscriptions, because the process keeps crashing. */
  #giveUp(): void {
    const { logPath } = this.#options;
    if (logPath !== null) removeLog(logPath);
    const error = {
      code: "store_failed",
      message: "the live query process keeps crashing",
      sqlite: null,
      hint: "see the node's log for the cause",
    } as const;
    this.#calls.failAll(errorOf(error));
    for (const subscriber of this.#subscribers.values()) subscriber.end(errorOf(error));
  }

  /** Reattaches a subscriber after a restart. The new process has restored the subscription from the log. */
  async #rejoin(subscriber: HostSubscriber): Promise<void> {
    const { number: listener, id, last: from } = subscriber;
    if (from === null) {
      subscriber.end(lost());
      return;
    }
    const start = { ...subscriber.start, from, skipRows: false };
    try {
      const reply = await this.#call("follow", listener, id, start);
      if (this.#subscribers.has(listener)) subscriber.rejoin(reply.subscription);
      // The subscriber left meanwhile, before the new process knew of it.
      else this.#host?.send({ type: "leave", listener });
    } catch (error) {
      subscriber.end(
        (error as ServiceError).code === "not_found" ? lost() : (error as ServiceError),
      );
    }
  }

  /** Pings the process, and kills it when one query keeps it busy; that query is run in a reader process from then on. */
  #checkStuck(): void {
    const host = this.#host;
    if (host === null || !this.#hasAnswered) return;
    const workedMs = host.workedMs();
    const hasSpoken = this.#hasSpoken;
    this.#hasSpoken = false;
    if (this.#ping === null) {
      this.#ping = { sinceMs: performance.now(), workedMs };
      void this.#call("ping").then(
        () => (this.#ping = null),
        () => {},
      );
      return;
    }
    // The reply to the ping may be queued behind the messages that are still arriving.
    if (hasSpoken) this.#ping = { sinceMs: performance.now(), workedMs };
    if (!isStuck(this.#ping, workedMs)) return;
    this.#hasCulprit = this.#stuckQueries.stuck();
    const { id: subscription = "", sql = "" } = this.#stuckQueries.last ?? {};
    const what =
      "a live query takes too long and blocks the others; it will run in a reader process from now on";
    this.#options.log?.("warn", what, { subscription, sql });
    host.kill();
  }
}

function lost(): ServiceError {
  const why = "the live query process was restarted, and this stream cannot be resumed";
  return new ServiceError("store_failed", why, {
    hint: "subscribe again; see the node's log for the cause",
  });
}
