/**
 * The network thread's client of the writer process: starts it, sends it the node's own commands, and restarts it when it dies or
 * must be killed. Client transactions reach it from the main thread (`transaction-client.ts`), but the versions that they create
 * are reported here.
 */
import { assert } from "../../../../core/base/assert.ts";
import type { StoreRequest, StoreResponse } from "../../../../core/node/event.ts";
import type { Chunk, StoreSummary } from "../../../../core/node/store.ts";
import { Child } from "../../../base/process/child.ts";
import { machineMs } from "../../../base/process/clock.ts";
import type { SocketKey } from "../../../base/process/private-socket.ts";
import {
  restartExitCode,
  type FailedAnswer,
  type OpenStore,
  type StoreAnswer,
  type StoreCommand,
} from "../messages.ts";
import { afterBug, changes, type Job, JobQueue, type Lane, mayRepeat } from "./job-queue.ts";
import { classOfCode } from "../../../base/sqlite/error-class.ts";
import { beginProgress, discardMerging, readMerging } from "../progress.ts";
import { maxExits } from "../../store/database/isolation.ts";
import type { History } from "../../../../core/lineage/greeting.ts";
import type { Claim } from "../../../../core/sequence/claims.ts";

/** A fatal failure of the store. Reported once. */
export interface StoreEnd {
  readonly why: string;
  readonly code: FailedAnswer["code"];
}

export interface StoreClientOptions {
  /** Called each time the database is opened, to supply fresh ids. */
  open(): Omit<OpenStore, "progressPath" | "lockWaitMs">;
  readonly path: string;
  /** The highest version of this node that the protocol knows of. */
  ownHead(): number;
  /** Like `ownHead`, for this node's writes to regional tables. Absent if there are none. */
  regionalHead?(): number;
  /** The socket on which client transactions arrive; null if there are none. */
  readonly clientSocket: SocketKey | null;
  /** Reports the versions of client transactions, in the order in which the store committed them. */
  committed(chunks: readonly Chunk[], summary: StoreSummary): void;
  /** Called when the cluster's schema has changed and this node has applied the change. */
  followed(news: Extract<StoreAnswer, { type: "followed" }>): void;
  wantsRanges?(): void;
  /** Called when the disk or a lock has kept a new writer process from opening the file. Another will try. */
  cannotReopen?(why: string): void;
  history?(history: History): void;
  claims?(claims: readonly Claim[]): void;
  log(level: "info" | "warn" | "error", message: string, fields?: object): void;
  ended(end: StoreEnd): void;
}

/** What the writer process is working on for the network thread, and for how long it has not answered. */
export interface WriterState {
  /** How long a command has gone without an answer; 0 if none waits. */
  readonly silentMs: number;
  /** The processor time of the process; null if the system does not tell. */
  readonly workedMs: number | null;
  readonly job: "merge" | "schema change" | "other";
  /** The actor of the largest version in that merge. */
  readonly actor: string | null;
}

export type Opened = Extract<StoreAnswer, { type: "opened" }>;

/** The store runs one command while the next is on its way. */
const maxInFlight = 2;
/** The node gives up after more restarts than this within the window, unless the last one was requested. */
const maxRestarts = 5;
const restartWindowMs = 60_000;
/** How long to wait at startup for another process to release the file lock. */
const lockWaitMs = 10_000;
/** The wait for that lock when the writer process restarts. The node then reports that it cannot store, and keeps trying. */
const lockWaitAgainMs = 2000;
const reopenAfterMs = 3000;
const mayPass = ({ code, sqlite }: FailedAnswer): boolean =>
  code === "disk" || ["full", "disk", "locked"].includes(classOfCode(sqlite) ?? "");
function uncertain(sent: StoreCommand): string {
  if (sent.type === "revert") return "the writer process exited during the revert";
  return sent.type === "operate" && sent.command.type === "retryVersions"
    ? "the writer process exited during the retry: run patina quarantine to see which versions still fail"
    : "the writer process exited during this change, which was applied completely or not at all: run patina schema plan FILE… to see which";
}

export class StoreClient {
  readonly #options: StoreClientOptions;
  readonly #progressPath: string;
  readonly #queue = new JobQueue();
  #child: Child<StoreCommand, StoreAnswer> | null = null;
  #inFlight: Job[] = [];
  /** Awaits the answer to a startup or catch-up command. Nothing else is sent meanwhile. */
  #starting: ((answer: StoreAnswer) => void) | null = null;
  #ready = false;
  /** Whether the database has opened once. If so, a process that dies while reopening it is restarted too. */
  #wasReady = false;
  /** Whether client transactions are admitted. */
  #isOpenToClients = false;
  #killed = false;
  #stopped = false;
  #closed: (() => void) | null = null;
  #busySinceMs = 0;
  /** The close command, which is sent last. */
  #lastJob: Job | null = null;
  readonly #restarts: number[] = [];
  restarts = 0;
  /** The merge during which the last process ended. */
  #interrupted = "";
  #dirty = false;

  private constructor(options: StoreClientOptions) {
    this.#options = options;
    this.#progressPath = progressPathOf(options.path);
    beginProgress(this.#progressPath);
  }

  /** Starts the process and opens the database. */
  static async open(
    options: StoreClientOptions,
  ): Promise<{ readonly client: StoreClient; readonly opened: Opened } | FailedAnswer> {
    let client: StoreClient;
    try {
      client = new StoreClient(options);
    } catch (error) {
      return { type: "failed", why: unusable(options.path, error), code: "open" };
    }
    client.#spawn();
    const first = { ...client.#openOptions(), retriesFailed: true, isFirst: true };
    const answer = await client.#sendDuringStart({ type: "open", options: first });
    if (answer.type === "opened") {
      client.#ready = true;
      client.#wasReady = true;
      return { client, opened: answer };
    }
    client.#stopped = true;
    client.#child?.kill();
    if (answer.type === "failed") return answer;
    return { type: "failed", why: "the writer process did not answer", code: "bug" };
  }

  get pid(): number {
    return this.#child?.pid ?? 0;
  }

  /** How long a command, or a restart, has gone without an answer. */
  get silentMs(): number {
    const isWaiting = !this.#stopped && (this.#inFlight.length > 0 || !this.#ready);
    return isWaiting ? machineMs() - this.#busySinceMs : 0;
  }

  get state(): WriterState {
    const command = this.#inFlight[0]?.command;
    const state = { silentMs: this.silentMs, workedMs: this.#child?.workedMs() ?? null };
    if (command?.type === "protocol" && command.request.type === "receive") {
      const [largest] = command.request.chunks.toSorted((a, b) => b.count - a.count);
      return { ...state, job: "merge", actor: largest?.actor ?? null };
    }
    const changesSchema = ["operate", "backfill", "tablesOf"].includes(command?.type ?? "");
    return { ...state, job: changesSchema ? "schema change" : "other", actor: null };
  }

  get waitingRequests(): number {
    return this.#queue.remote;
  }

  /** Whether anything was written since the last call. */
  takeDirty(): boolean {
    const was = this.#dirty;
    this.#dirty = false;
    return was;
  }

  protocol(request: StoreRequest, done: (response: StoreResponse) => void): void {
    this.#add("remote", { type: "protocol", request }, (answer) => {
      if (answer.type === "protocol") done(answer.response);
      else done({ type: "failed", why: answer.type === "failed" ? answer.why : answer.type });
    });
  }

  /** @param lane `remote` has the same priority as data from peers */
  call(
    command: Exclude<StoreCommand, { type: "protocol" }>,
    lane: Lane = "remote",
  ): Promise<StoreAnswer> {
    return new Promise((resolve) => this.#add(lane, command, resolve));
  }

  /**
   * Stops the process when all queued work is done, or kills it after `graceMs`. SQLite rolls back uncommitted work.
   */
  async close(graceMs: number): Promise<void> {
    if (this.#stopped) return;
    const closed = new Promise<void>((resolve) => {
      this.#closed = resolve;
    });
    const done = new Promise<StoreAnswer>((resolve) => {
      this.#lastJob = { command: { type: "close" }, done: resolve, queuedMs: machineMs() };
    });
    const timer = setTimeout(() => {
      this.#options.log("warn", "the writer process did not stop in time and was killed");
      this.#abandon();
    }, graceMs);
    this.#pump();
    const answer = await Promise.race([done, closed]);
    if (answer !== undefined && answer.type !== "done") {
      const why = answer.type === "failed" ? answer.why : answer.type;
      // Nothing is lost: the next start recovers whatever this close left unfinished.
      this.#options.log(
        "warn",
        "could not close the database cleanly; the next start recovers it",
        { why },
      );
      this.#abandon();
    }
    await closed;
    clearTimeout(timer);
  }

  /** Kills the process as if it had crashed, and starts it again. */
  restart(why: string): void {
    this.#options.log("warn", "the writer process is being restarted", { why });
    this.#kill();
    discardMerging(this.#progressPath);
  }

  #add(lane: Lane, command: StoreCommand, done: (answer: StoreAnswer) => void): void {
    if (this.#isClosing) {
      done({ type: "failed", why: "the store is closed", code: "open" });
      return;
    }
    this.#queue.add(lane, { command, done, queuedMs: machineMs() });
    this.#pump();
  }

  // Jobs in flight

  #pump(): void {
    while (this.#ready && this.#inFlight.length < maxInFlight) {
      const nowMs = machineMs();
      const idle = this.#inFlight.length === 0;
      const job = this.#queue.next(nowMs, idle) ?? (idle ? this.#takeCloseJob() : null);
      if (job === null) break;
      if (idle) this.#busySinceMs = nowMs;
      this.#inFlight.push(job);
      this.#dirty ||= changes(job.command);
      this.#child?.send(job.command);
    }
  }

  /** The close command, if one is pending. Called when no job is queued or in flight. */
  #takeCloseJob(): Job | null {
    const job = this.#lastJob;
    this.#lastJob = null;
    return job;
  }

  get #isClosing(): boolean {
    return this.#stopped || this.#closed !== null;
  }

  #answer(answer: StoreAnswer): void {
    switch (answer.type) {
      case "committed":
        this.#dirty = true;
        for (const { chunks, summary } of answer.versions) this.#options.committed(chunks, summary);
        return;
      case "followed":
        return this.#options.followed(answer);
      case "claims":
        return this.#options.claims?.(answer.claims);
      case "history":
        return this.#options.history?.(answer.history);
      case "wantsRanges":
        return this.#options.wantsRanges?.();
    }
    const starting = this.#starting;
    if (starting !== null) {
      this.#starting = null;
      starting(answer);
      return;
    }
    // The commands of a process that was given up have failed already.
    if (this.#stopped) return;
    const job = this.#inFlight.shift();
    assert(job !== undefined, "every answer belongs to a command in flight");
    this.#busySinceMs = machineMs();
    if (answer.type === "reverted")
      for (const { chunks, summary } of answer.versions) this.#options.committed(chunks, summary);
    job.done(answer);
    if (answer.type === "failed") this.#jobFailed(job, answer);
    this.#pump();
  }

  #jobFailed({ command }: Job, failed: FailedAnswer): void {
    const { code, why } = failed;
    if (code !== "damaged" && code !== "bug") return;
    const next = code === "bug" ? afterBug(command) : "end";
    if (next === "end") {
      this.#end(failed);
      return;
    }
    this.#options.log(
      "error",
      "a command in the writer process failed because of a bug in Patina",
      {
        command: command.type,
        why,
      },
    );
    if (next === "restart") this.#kill();
  }

  // Process exit and restart

  #spawn(): void {
    this.#killed = false;
    this.#child = new Child<StoreCommand, StoreAnswer>({
      script: new URL("../process/main.ts", import.meta.url),
      frame: (answer) => this.#answer(answer),
      ended: (code, signal, failed) => this.#gone(code, signal, failed),
    });
  }

  #sendDuringStart(command: StoreCommand): Promise<StoreAnswer> {
    return new Promise((resolve) => {
      this.#starting = resolve;
      this.#child?.send(command);
    });
  }

  #openOptions(): OpenStore {
    return { ...this.#options.open(), progressPath: this.#progressPath, lockWaitMs };
  }

  #abandon(): void {
    this.#stopped = true;
    this.#ready = false;
    if (this.#child === null) this.#closed?.();
    else this.#child.kill();
    this.#failPendingJobs();
  }

  #kill(): void {
    this.#becomeUnready();
    this.#killed = true;
    this.#child?.kill();
  }

  #becomeUnready(): void {
    if (this.silentMs === 0) this.#busySinceMs = machineMs();
    this.#ready = false;
  }

  #gone(code: number | null, signal: string | null, failed: string | null): void {
    this.#becomeUnready();
    this.#child = null;
    if (this.#closed !== null && code === 0) this.#stopped = true;
    if (this.#stopped) {
      this.#closed?.();
      return;
    }
    const starting = this.#starting;
    this.#starting = null;
    const isIsolating = this.#isIsolating();
    if (starting !== null && !this.#wasReady) {
      if (isIsolating) {
        this.#spawn();
        void this.#sendDuringStart({ type: "open", options: this.#openOptions() }).then(starting);
        return;
      }
      const why =
        failed === null
          ? `the writer process exited while opening the database (${code ?? signal})`
          : `could not start the writer process: ${failed}`;
      starting({ type: "failed", why, code: "bug" });
      return;
    }
    if (code === restartExitCode) {
      this.#options.log("warn", "the writer process is being restarted", {
        why: "a schema change",
      });
    } else if (!this.#killed) {
      this.#options.log("error", "the writer process exited unexpectedly and is being restarted", {
        code,
        signal,
        ...(isIsolating && { merging: readMerging(this.#progressPath)?.versions.slice(0, 3) }),
      });
    }
    const nowMs = machineMs();
    if (!isIsolating) this.#restarts.push(nowMs);
    if (this.#restarts.length > maxRestarts) {
      const first = this.#restarts.shift() as number;
      if (!this.#killed && nowMs - first < restartWindowMs) {
        this.#end({ why: "the writer process keeps exiting", code: "bug" });
        return;
      }
    }
    void this.#reopen();
  }

  /** Whether the process died in a merge, so that the next process can narrow down which version causes the crash. */
  #isIsolating(): boolean {
    const merging = readMerging(this.#progressPath);
    const before = this.#interrupted;
    this.#interrupted = JSON.stringify(merging);
    // A process that ends before its first merge leaves the record of the one before.
    return merging !== null && merging.exits < maxExits && this.#interrupted !== before;
  }

  /**
   * Starts a new process, fetches unreported versions, and resends commands. If it dies too, this never resolves; `#gone` retries.
   */
  async #reopen(): Promise<void> {
    this.restarts++;
    const lost = this.#inFlight;
    this.#inFlight = [];
    // Protocol requests are safe to resend: the store knows what it already holds.
    this.#queue.putBack(lost.filter(({ command }) => mayRepeat(command)));
    for (const job of lost)
      if (!mayRepeat(job.command))
        job.done({ type: "failed", why: uncertain(job.command), code: "schema" });
    this.#spawn();
    // Keep the file's schema: a reload may have changed it since the node started.
    const options = { ...this.#openOptions(), schema: null, lockWaitMs: lockWaitAgainMs };
    const opened = await this.#sendDuringStart({ type: "open", options });
    if (opened.type === "failed" && mayPass(opened) && !this.#isClosing)
      return this.#reopenLater(opened.why);
    if (opened.type !== "opened") {
      this.#end(opened.type === "failed" ? opened : { why: opened.type, code: "bug" });
      return;
    }
    // The process may have died between a merge and reporting the schema change that it caused.
    const { schema, summary, quarantined } = opened;
    this.#options.followed({
      type: "followed",
      schema,
      summary,
      quarantined,
      news: [],
      left: [],
    });
    if (!(await this.#catchUp())) return;
    const { clientSocket } = this.#options;
    if (this.#isOpenToClients && clientSocket !== null)
      await this.#sendDuringStart({ type: "admit", clientSocket });
    this.#ready = true;
    this.#pump();
  }

  /** The node goes on without a writer, since it can still answer queries and run its health checks. */
  #reopenLater(why: string): void {
    const child = this.#child;
    this.#options.cannotReopen?.(why);
    setTimeout(() => {
      if (this.#child === child) this.#kill();
    }, reopenAfterMs).unref();
  }

  /** Admits client transactions. Call it once the actor that they will be written as is settled. */
  admitClients(): void {
    const { clientSocket } = this.#options;
    if (this.#isOpenToClients) return;
    this.#isOpenToClients = true;
    if (clientSocket !== null) void this.call({ type: "admit", clientSocket });
  }

  /** Switches to a fresh actor. @param done called before that actor's first version is reported */
  renew(sinceMs: number, done: (answer: StoreAnswer) => void): void {
    this.#add("remote", { type: "renew", sinceMs }, (answer) => {
      done(answer);
      if (answer.type !== "renewed") return;
      for (const { chunks, summary } of answer.versions) this.#options.committed(chunks, summary);
    });
  }

  /**
   * Like `renew`, but also moves to another region. The answer `done` means not yet: the node has written more in its
   * current region.
   */
  enterRegion(region: string, upTo: number, done: (answer: StoreAnswer) => void): void {
    this.#add("remote", { type: "enterRegion", region, upTo }, done);
  }

  /** Reports to the protocol the committed versions that it has not heard of. */
  async #catchUp(): Promise<boolean> {
    for (;;) {
      const own = await this.#sendDuringStart({
        type: "serveOwn",
        after: this.#options.ownHead(),
        regional: this.#options.regionalHead?.() ?? 0,
      });
      if (own.type !== "own") {
        this.#end(own.type === "failed" ? own : { why: own.type, code: "bug" });
        return false;
      }
      if (own.chunks.length === 0) return true;
      for (const version of Map.groupBy(own.chunks, (chunk) => chunk.version).values()) {
        this.#options.committed(version, own.summary);
      }
    }
  }

  #failPendingJobs(): void {
    const why = "the writer process exited before the request was complete";
    for (const job of [...this.#inFlight.splice(0), ...this.#queue.takeAll()])
      job.done({ type: "failed", why, code: "open" });
  }

  #end(end: StoreEnd): void {
    if (this.#stopped) return;
    this.#stopped = true;
    this.#ready = false;
    this.#child?.kill();
    this.#failPendingJobs();
    this.#options.ended({ why: end.why, code: end.code });
  }
}

/** The file in which this database's writer process records what it is running. */
export function progressPathOf(dbPath: string): string {
  return `${dbPath}-progress`;
}

function unusable(path: string, error: unknown): string {
  const { code, message } = error as NodeJS.ErrnoException;
  if (code === "ENOENT") return `${path}: its directory does not exist; create it`;
  if (code === "EACCES" || code === "EROFS") {
    return `${path} cannot be written: give the node's user write permission on the file and its directory`;
  }
  return `${path}: ${message}`;
}
