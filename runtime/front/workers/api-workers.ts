/**
 * Manages a node's API workers (extra processes that serve HTTP): how many run, and which one gets each connection. The main
 * process accepts all connections. It serves them itself while it has capacity, and otherwise hands them to workers. A shared port
 * (SO_REUSEPORT) would avoid the handover, but loses the connections queued for a process when it exits.
 */
import type { Socket } from "node:net";
import { isDeepStrictEqual } from "node:util";
import { backoffMs } from "../../../core/base/backoff.ts";
import { endsWithin } from "../../base/process/ends-within.ts";
import type { ApiConfig, NodeConfig } from "../../engine/config/node-config.ts";
import { connectionLimit } from "../common/tcp-listener.ts";
import type { ApiServer } from "../http/server/server.ts";
import { areSame, type Counts, noCounts, sumOf } from "../common/shared-limits.ts";
import type { Logger } from "../../engine/observe/logger.ts";
import type { CountedMetrics, NodeMetrics } from "../../engine/observe/metrics.ts";
import { ThreadUse } from "../../base/process/thread-use.ts";
import type { NodeService } from "../../engine/service/node-service.ts";
import { latestUses, type TokenUses } from "../../engine/rights/token-uses.ts";
import { ApiWorker } from "./api-worker.ts";
import { EndedCounts } from "./ended-counts.ts";
import type { ToWorker, WorkerOptions } from "./messages.ts";
import { WorkerNeed } from "./worker-need.ts";

export interface ApiWorkersOptions {
  readonly node: NodeService;
  /** The main process's HTTP server. */
  readonly api: Pick<ApiServer, "closeAfterAnswer" | "limits" | "take" | "tls">;
  readonly metrics: NodeMetrics;
  readonly log: Logger;
  readonly worker: Omit<WorkerOptions, "tls">;
  /** The maximum number of workers. */
  readonly most: number;
  /** If true, `most` workers always run. Otherwise they start only when the main thread is busy. */
  readonly isFixed: boolean;
  /** The limit on reader processes, for the main process and all workers together. */
  readonly maxReaders: number;
}

/** The counts of one pool of reader processes, or the totals of several pools. */
export interface ReaderCounts {
  readonly size: number;
  readonly kills: number;
  readonly queued: number;
}

/** The limit for `auto`. Each worker takes about 50 MB. */
const maxAutoWorkers = 32;

/** @param workers the configured value. @param cores how many cores the node may use. */
export function maxWorkers(workers: ApiConfig["workers"], cores: number): number {
  if (workers !== "auto") return workers;
  // Reserve one core for the main process and the store. With two cores there is none to spare.
  return cores <= 2 ? 0 : Math.min(cores - 1, maxAutoWorkers);
}

/**
 * Node.js hands over one connection at a time, and waits for the worker each time. A burst would keep later clients
 * waiting for seconds, so past this many the main process serves them itself for a moment.
 */
const maxHanding = 16;
const noHandingMs = 100;

const pollMs = 1000;
/** Every this many polls, fetch a worker's metrics too, in case it dies without reporting them. */
const pollsPerMetricsFetch = 10;
/** A worker that does not answer for this long is killed. */
const silentMs = 30_000;
/** A worker that has not applied a reload within this time is killed. */
const reloadMs = 5000;
const scrapeMs = 1000;
/** The delay before retrying after a worker fails to start. It doubles each time. */
const againMs = 1000;
const maxAgainMs = 60_000;
const closeMs = 1000;

export class ApiWorkers {
  readonly #options: ApiWorkersOptions;
  readonly #workers = new Set<ApiWorker>();
  readonly #need: WorkerNeed;
  readonly #ended = new EndedCounts();
  readonly #timer: NodeJS.Timeout;
  #endedKills = 0;
  #endedUses: TokenUses = {};
  #wanted: number;
  #tokens: ApiConfig["tokens"];
  #level: NodeConfig["log"]["level"];
  #polls = 0;
  readonly #use = new ThreadUse();
  /** Starts that failed in a row, and when the next may be tried. */
  #failed = 0;
  #againMs = 0;
  #handsAgainMs = 0;
  #isShareScheduled = false;
  /** The workers that are up, with the counts last sent to each. */
  readonly #lastSent = new Map<
    ApiWorker,
    { readonly counts: Counts; readonly readers: number } | null
  >();
  #closing: (() => void) | null = null;

  constructor(options: ApiWorkersOptions) {
    this.#options = options;
    this.#need = new WorkerNeed(options.most);
    this.#wanted = options.isFixed ? options.most : 0;
    this.#tokens = options.worker.config.tokens;
    this.#level = options.worker.log.level;
    this.#timer = setInterval(() => this.#poll(), pollMs);
    this.#timer.unref();
    options.metrics.addOthers(() => this.#collectMetrics());
    this.#scaleTo(this.#wanted);
  }

  /** The number of workers that accept connections. */
  get up(): number {
    return this.#lastSent.size;
  }

  get pids(): readonly number[] {
    return [...this.#workers].map(({ pid }) => pid);
  }

  get readers(): ReaderCounts {
    let [size, kills, queued] = [0, this.#endedKills, 0];
    for (const { use } of this.#workers) {
      size += use.readers;
      kills += use.kills;
      queued += use.queries;
    }
    return { size, kills, queued };
  }

  /** Hands a connection to the worker with the fewest. @returns false if the main process must serve it. */
  take(socket: Socket): boolean {
    let best: ApiWorker | null = null;
    let all = 0;
    for (const worker of this.#workers) {
      all += worker.connections;
      if (!worker.isUp || worker.isLeaving) continue;
      if (best === null || worker.connections < best.connections) best = worker;
    }
    if (best === null) return false;
    if (all >= connectionLimit(this.#options.worker.config.maxStreams)) {
      socket.destroy();
      return true;
    }
    const nowMs = performance.now();
    if (best.handing >= maxHanding) this.#handsAgainMs = nowMs + noHandingMs;
    if (nowMs < this.#handsAgainMs) return false;
    best.give(socket);
    return true;
  }

  /** Notifies the workers that the memory guard is killing this reader, so that its owner refuses the query. */
  readerTooLarge(pid: number): void {
    this.#broadcast({ type: "readerTooLarge", pid });
  }

  // Reloads

  reloadTokens(tokens: ApiConfig["tokens"]): void {
    if (isDeepStrictEqual(tokens, this.#tokens)) return;
    this.#tokens = tokens;
    this.#broadcast({ type: "tokens", tokens });
  }

  /** Sends the main process's new certificate to the workers. */
  reloadTls(): void {
    const { tls } = this.#options.api;
    if (tls !== null) this.#broadcast({ type: "certificate", tls });
  }

  setLevel(level: NodeConfig["log"]["level"]): void {
    this.#level = level;
    this.#broadcast({ type: "level", level });
  }

  /** Resolves once every worker has applied all earlier messages. A worker that takes too long is killed. */
  async settled(): Promise<void> {
    await Promise.all(
      // A worker that is still starting applies them before it takes any connection.
      this.#up.map(async (worker) => {
        const timer = setTimeout(() => worker.kill(), reloadMs);
        await worker.poll(false, false);
        clearTimeout(timer);
      }),
    );
  }

  #broadcast(message: ToWorker): void {
    for (const worker of this.#workers) worker.send(message);
  }

  /** Stops all workers once their running requests finish, or after `graceMs` at the latest. */
  async close(graceMs: number): Promise<void> {
    clearInterval(this.#timer);
    if (this.#workers.size === 0) {
      this.#closing = () => {};
      return;
    }
    const ended = new Promise<void>((resolve) => {
      this.#closing = resolve;
    });
    for (const worker of this.#workers) worker.close(graceMs);
    const late = setTimeout(() => {
      for (const worker of this.#workers) worker.kill();
    }, graceMs + closeMs);
    await ended;
    clearTimeout(late);
  }

  // Scaling

  #poll(): void {
    const used = this.#use.part();
    // Workers can take over only the load that clients cause.
    const main = this.#options.api.limits.own.connections === 0 ? 0 : used;
    const wantsMetrics = ++this.#polls % pollsPerMetricsFetch === 0;
    for (const worker of this.#workers) {
      if (worker.silentMs(performance.now()) > silentMs) worker.kill();
      else if (worker.isUp) void worker.poll(wantsMetrics, false);
      if (worker.isLeaving && worker.connections === 0 && worker.use.counts.connections === 0) {
        worker.close(0);
      }
    }
    const staying = [...this.#workers].filter(({ isLeaving }) => !isLeaving);
    if (!this.#options.isFixed) {
      const busy = staying.map(({ use }) => use.busy);
      this.#wanted = this.#need.poll(main, busy);
    }
    this.#scaleTo(this.#wanted);
  }

  #scaleTo(wanted: number): void {
    if (this.#closing !== null) return;
    const staying = [...this.#workers].filter(({ isLeaving }) => !isLeaving);
    const leaving = [...this.#workers].filter(({ isLeaving }) => isLeaving);
    for (let missing = wanted - staying.length; missing > 0; missing--) {
      const back = leaving.pop();
      if (back !== undefined) {
        back.isLeaving = false;
        back.send({ type: "closeAfterAnswer", connections: 0 });
      } else if (performance.now() >= this.#againMs) this.#start();
    }
    staying.sort((a, b) => a.connections - b.connections);
    for (const worker of staying.slice(0, Math.max(0, staying.length - wanted))) {
      worker.isLeaving = true;
      worker.send({ type: "closeAfterAnswer", connections: Infinity });
    }
    if (wanted === 0) this.#options.api.closeAfterAnswer(0);
  }

  #start(): void {
    const { node, api, metrics, worker: options } = this.#options;
    const worker = new ApiWorker({
      options: { ...options, tls: api.tls, log: { ...options.log, level: this.#level } },
      tokens: this.#tokens,
      node,
      scrape: async () => await metrics.text(await node.status()),
      up: () => this.#onUp(worker),
      countsChanged: () => this.#shareCounts(),
      ended: (left) => this.#onExit(worker, left),
    });
    this.#workers.add(worker);
  }

  get #up(): ApiWorker[] {
    return [...this.#workers].filter(({ isUp }) => isUp);
  }

  #onUp(worker: ApiWorker): void {
    const { api, log } = this.#options;
    this.#failed = 0;
    log.info({ pid: worker.pid }, "an API worker is accepting connections");
    if (this.#lastSent.size === 0) api.limits.share(() => this.#shareCounts());
    this.#lastSent.set(worker, null);
    this.#shareCounts();
    // Move the main process's clients to workers: it has enough work that only it can do.
    api.closeAfterAnswer(Infinity);
    const staying = this.#up.filter(({ isLeaving }) => !isLeaving);
    const all = staying.reduce((sum, { connections }) => sum + connections, 0);
    const share = Math.ceil(all / staying.length);
    for (const other of staying) {
      const excess = other.connections - share;
      if (excess > 0) other.send({ type: "closeAfterAnswer", connections: excess });
    }
  }

  #onExit(worker: ApiWorker, left: readonly Socket[]): void {
    const { api, log } = this.#options;
    this.#workers.delete(worker);
    this.#lastSent.delete(worker);
    this.#endedKills += worker.use.kills;
    this.#ended.add(worker.metrics);
    this.#endedUses = latestUses([this.#endedUses, worker.tokenUses]);
    if (this.#lastSent.size === 0) {
      api.limits.share(null);
      api.limits.takeElsewhere(noCounts);
    } else this.#shareCounts();
    if (this.#closing !== null) {
      if (this.#workers.size === 0) this.#closing();
      return;
    }
    for (const socket of left) if (!this.take(socket)) api.take(socket);
    if (worker.isLeaving) return;
    if (!worker.isUp) {
      this.#againMs = performance.now() + backoffMs(againMs, maxAgainMs, this.#failed++);
      log.warn({ pid: worker.pid }, "could not start an API worker; retrying");
      return;
    }
    log.warn(
      { pid: worker.pid },
      "an API worker exited and is being replaced; its connections are lost",
    );
    this.#scaleTo(this.#wanted);
  }

  // Shared counts and metrics

  /** Sends each process the combined usage of all others, at most once per turn of the event loop. */
  #shareCounts(): void {
    if (this.#isShareScheduled) return;
    this.#isShareScheduled = true;
    setImmediate(() => {
      this.#isShareScheduled = false;
      const { api, maxReaders } = this.#options;
      const there = [...this.#lastSent.keys()];
      api.limits.takeElsewhere(sumOf(there.map(({ counts }) => counts)));
      const readers = this.readers.size;
      for (const worker of there) {
        const others = there.filter((other) => other !== worker).map(({ counts }) => counts);
        const counts = sumOf([api.limits.own, ...others]);
        const news = { counts, readers: readers - worker.use.readers };
        const last = this.#lastSent.get(worker) ?? null;
        if (last !== null && last.readers === news.readers && areSame(counts, last.counts))
          continue;
        this.#lastSent.set(worker, news);
        worker.send({ type: "elsewhere", ...news, maxReaders });
      }
    });
  }

  /** Collects the latest use of each API token from all workers, including those that have exited. */
  async tokenUses(): Promise<TokenUses> {
    for (const worker of this.#up) worker.send({ type: "noteOpenRequests" });
    await endsWithin(Promise.all(this.#up.map((worker) => worker.poll(true, false))), scrapeMs);
    return latestUses([this.#endedUses, ...Array.from(this.#workers, (one) => one.tokenUses)]);
  }

  async #collectMetrics(): Promise<readonly CountedMetrics[]> {
    await endsWithin(Promise.all(this.#up.map((worker) => worker.poll(true, true))), scrapeMs);
    const running = [...this.#workers].map((worker) => worker.metrics);
    const all = [...running, ...this.#ended.all].filter(({ length }) => length > 0);
    return all;
  }
}
