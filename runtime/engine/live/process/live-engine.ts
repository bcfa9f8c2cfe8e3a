/**
 * Keeps the results of live queries up to date. When a table changes, the queries that read it are re-run (`scheduling/rerun-scheduler.ts`,
 * `runs.ts`), and the differences are written to the log and then sent. A new subscriber (`admissions.ts`) reads rows
 * and past changes in pages, at its own pace, and receives broadcasts once it has caught up.
 */
import { Admissions } from "./admissions.ts";
import { Background } from "./scheduling/background.ts";
import type { EngineParts } from "./engine-parts.ts";
import { eraseChanges, renewRows } from "./erase-log.ts";
import { Lifecycle } from "./lifecycle.ts";
import { EngineSubscribers } from "./delivery/engine-subscribers.ts";
import { LiveLog } from "../live-log.ts";
import type { LiveAnswer, LiveCalls, LiveCommand, LiveOptions } from "../messages.ts";
import { defaultLimits } from "./limits.ts";
import { overlayChanges } from "./overlay-changes.ts";
import { PageRate } from "./delivery/page-rate.ts";
import { Publisher } from "./delivery/publisher.ts";
import { QueryRunner } from "./scheduling/query-runner.ts";
import { dropOld } from "./retention.ts";
import { Runs } from "./runs.ts";
import { infoOf } from "./subscription.ts";
import { Subscriptions } from "./subscriptions.ts";
import { RerunScheduler } from "./scheduling/rerun-scheduler.ts";
import { answerCall } from "../../../base/process/rpc.ts";
import { plainError } from "../../service/result.ts";

const retentionEveryMs = 30_000;

export class LiveEngine {
  readonly #parts: EngineParts;
  readonly #lifecycle: Lifecycle;
  readonly #runs: Runs;
  readonly #admissions: Admissions;
  readonly #retention: NodeJS.Timeout;
  #closed = false;
  readonly #calls: LiveCalls = {
    follow: (listener, asked, start) =>
      new Promise((resolve, reject) =>
        this.#admissions.follow({ listener, asked, start, resolve, reject }),
      ),
    find: (id) => this.#parts.subscriptions.withId(id)?.query.request ?? null,
    list: () => Array.from(this.#parts.subscriptions, (live) => infoOf(live, performance.now())),
    renewRows: () => renewRows(this.#parts, this.#lifecycle),
    eraseChanges: (renewed) => eraseChanges(this.#parts, renewed),
    ping: () => {
      // The node creates tables of its own, and statistics, without announcing a new schema.
      if (!this.#closed && this.#followsSchema()) this.#parts.scheduler.checkSchema();
      this.#parts.runner.readers?.dropGivenUp();
    },
    close: () => this.close(),
  };

  /**
   * @param readers see `LiveReaders`; with 0, every query runs in this process, however long it takes.
   * @param isBackedUp whether messages pile up for the main thread. Work then pauses: otherwise later changes of other queries
   *   would queue behind its output.
   */
  constructor(
    options: LiveOptions,
    readers: number,
    send: (answer: LiveAnswer) => void,
    limits = defaultLimits,
    isBackedUp = (): boolean => false,
  ) {
    const { path, logPath, room } = options;
    const runner = new QueryRunner(path, readers, room.oneBytes, limits);
    const log = new LiveLog(logPath, path);
    const subscriptions = new Subscriptions();
    const publisher = new Publisher(log, send, limits.changesOfMessage);
    const background = new Background(limits.sliceMs, () => publisher.flush(), isBackedUp);
    const listeners = new EngineSubscribers(
      { background, log, send },
      room,
      new PageRate(room, isBackedUp),
    );
    const scheduler = new RerunScheduler({
      runner,
      subscriptions,
      schemaChanged: () => this.#runs.schemaChanged(),
      run: (live) => this.#runs.again(live),
      ended: () => publisher.flush(),
      isBackedUp,
    });
    const parts = { send, runner, log, subscriptions, listeners, scheduler, publisher, background };
    this.#parts = parts;
    this.#lifecycle = new Lifecycle(parts, options);
    this.#runs = new Runs(parts, this.#lifecycle);
    this.#admissions = new Admissions(parts, this.#lifecycle, this.#runs);
    this.#lifecycle.restore(options);
    this.#retention = setInterval(() => dropOld(parts, this.#lifecycle, options), retentionEveryMs);
    this.#retention.unref();
  }

  take(command: Exclude<LiveCommand, { type: "open" }>): void {
    const { listeners, runner, send, scheduler } = this.#parts;
    switch (command.type) {
      case "schema":
        scheduler.checkSchema();
        break;
      case "changed":
        this.#changed(command);
        break;
      case "overlay": {
        const changes = overlayChanges(runner.overlay.value, command.overlay);
        runner.overlay.set(command.overlay);
        scheduler.heard(changes, null);
        break;
      }
      case "call":
        answerCall(this.#calls, command, send, plainError);
        break;
      case "read":
        for (const [listener, after] of command.reads) listeners.read(listener, after);
        break;
      case "leave":
        this.#admissions.leave(command.listener);
        listeners.leave(command.listener);
        break;
      case "readerTooLarge":
        runner.readers?.endTooLarge(command.pid);
        break;
    }
  }

  #changed({ changes, commit, versions: news }: Extract<LiveCommand, { type: "changed" }>): void {
    const { scheduler } = this.#parts;
    const versions = { ...this.#runs.versions, ...news };
    // The report may release a waiting batch of re-runs. If their snapshot is older, they must not claim these versions.
    if (!scheduler.waitsForEarlier(commit)) this.#runs.versions = versions;
    scheduler.heard(changes, commit);
    this.#runs.versions = versions;
  }

  #followsSchema(): boolean {
    for (const { query } of this.#parts.subscriptions) {
      if (query.request.reads?.includes("sqlite_schema") === true) return true;
    }
    return false;
  }

  /** Call when the node is near its memory limit. */
  giveBack(): void {
    if (this.#closed) return;
    const { memory, readers } = this.#parts.runner;
    if (this.#lifecycle.memory.giveBack()) memory.refuseNew();
    readers?.endIdle();
  }

  close(): void {
    if (this.#closed) return;
    this.#stop();
    this.#parts.log.close();
  }

  /** Leaves everything as a crash would: for tests. */
  abandon(): void {
    this.#stop();
    this.#parts.log.abandon();
  }

  #stop(): void {
    const { background, listeners, runner, scheduler } = this.#parts;
    this.#closed = true;
    clearInterval(this.#retention);
    scheduler.stop();
    background.stop();
    listeners.stop();
    this.#runs.stop();
    this.#admissions.stop();
    runner.close();
  }
}
