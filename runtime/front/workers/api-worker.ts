/** The main process's handle on one API worker: a child process that serves the HTTP connections handed to it. */
import type { Socket } from "node:net";
import type { NodeConfig } from "../../engine/config/node-config.ts";
import { type Counts, noCounts } from "../common/shared-limits.ts";
import type { CountedMetrics } from "../../engine/observe/metrics.ts";
import { Child } from "../../base/process/child.ts";
import type { NodeService } from "../../engine/service/node-service.ts";
import type { ToMain, ToWorker, WorkerOptions, WorkerUse } from "./messages.ts";
import type { TokenUses } from "../../engine/rights/token-uses.ts";
import { NodeEndpoint } from "./node-endpoint.ts";

export interface ApiWorkerOptions {
  readonly options: WorkerOptions;
  readonly tokens: NodeConfig["api"]["tokens"];
  readonly node: NodeService;
  /** The metrics of the whole node, for a scrape that reaches the worker. */
  readonly scrape: () => Promise<string>;
  /** Called when the worker is ready for connections. */
  readonly up: () => void;
  readonly countsChanged: () => void;
  /** Called when it has exited. @param left connections that had not been handed over yet. */
  readonly ended: (left: readonly Socket[]) => void;
}

export class ApiWorker {
  tokenUses: TokenUses = {};
  readonly #child: Child<ToWorker, ToMain>;
  readonly #endpoint: NodeEndpoint;
  #use: WorkerUse = {
    busy: 0,
    readers: 0,
    kills: 0,
    queries: 0,
    counts: noCounts,
    metrics: null,
  };
  metrics: CountedMetrics = [];
  /** Its requests and connections, which count against the node's limits. */
  counts: Counts = noCounts;
  /** The number of connections given to the worker since it last reported its count. */
  #given = 0;
  /** Connections that are being handed over. */
  readonly #handing = new Set<Socket>();
  isUp = false;
  /** Whether the worker is draining: it gets no new connections, and stops after its last one closes. */
  isLeaving = false;
  #isClosing = false;
  #pendingPolls: (() => void)[] = [];
  /** Since when a poll has been unanswered. */
  #askedMs: number | null = null;

  constructor({ options, tokens, node, scrape, up, countsChanged, ended }: ApiWorkerOptions) {
    this.#child = new Child<ToWorker, ToMain>({
      script: new URL("./main.ts", import.meta.url),
      takesSockets: true,
      isPeer: true,
      frame: (message) => {
        if (this.#endpoint.take(message)) return;
        if (message.type === "up") {
          this.isUp = true;
          up();
        } else if (message.type === "counts") {
          this.#takeCounts(message.counts);
          countsChanged();
        } else if (message.type === "tokenUses") {
          this.tokenUses = message.uses;
        } else if (message.type === "use") {
          this.#onUsage(message.use);
          countsChanged();
        }
      },
      ended: () => {
        this.#endpoint.close();
        for (const looked of this.#pendingPolls.splice(0)) looked();
        // A socket that was already handed over has no handle in this process.
        ended([...this.#handing].filter(({ pending }) => !pending));
      },
    });
    const send = (message: ToWorker): void => this.#child.send(message);
    send({ type: "open", options });
    if (tokens !== options.config.tokens) send({ type: "tokens", tokens });
    this.#endpoint = new NodeEndpoint({ node, metrics: scrape, send });
  }

  get pid(): number {
    return this.#child.pid;
  }

  get use(): WorkerUse {
    return this.#use;
  }

  get connections(): number {
    return this.counts.connections + this.#given;
  }

  get handing(): number {
    return this.#handing.size;
  }

  /** How long a poll has been unanswered, in ms. */
  silentMs(nowMs: number): number {
    return this.#askedMs === null ? 0 : nowMs - this.#askedMs;
  }

  give(socket: Socket): void {
    this.#given++;
    this.#handing.add(socket);
    this.#child.hand(socket, () => this.#handing.delete(socket));
  }

  send(message: ToWorker): void {
    this.#child.send(message);
  }

  /** Polls the worker. Resolves when it answers, by which time all earlier messages are in effect, or exits. */
  poll(wantsMetrics: boolean, isScraped: boolean): Promise<void> {
    this.#askedMs ??= performance.now();
    return new Promise((done) => {
      this.#pendingPolls.push(done);
      this.#child.send({ type: "poll", wantsMetrics, isScraped });
    });
  }

  /** Stops the worker once its running requests finish, or after `graceMs` at the latest. */
  close(graceMs: number): void {
    if (this.#isClosing) return;
    this.#isClosing = true;
    if (this.isUp) this.#child.send({ type: "close", graceMs });
    else this.kill();
  }

  kill(): void {
    this.#child.kill();
  }

  #takeCounts(counts: Counts): void {
    this.counts = counts;
    this.#given = 0;
  }

  #onUsage(use: WorkerUse): void {
    this.#use = use;
    if (use.metrics !== null) this.metrics = use.metrics;
    this.#takeCounts(use.counts);
    this.#pendingPolls.shift()?.();
    this.#askedMs = this.#pendingPolls.length === 0 ? null : performance.now();
  }
}
