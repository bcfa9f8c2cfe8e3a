/**
 * A node's API across all its processes: the main process's HTTP server and any API workers. Changes at run time are
 * passed to all of them.
 */
import type { Socket } from "node:net";
import { availableParallelism } from "node:os";
import { fitCores, fitReaders, type Shortage } from "../../engine/config/memory.ts";
import type { ApiConfig, NodeConfig } from "../../engine/config/node-config.ts";
import type { FrontContext, FrontEnd } from "../common/front-end.ts";
import type { Listener } from "../common/listener.ts";
import type { TlsPem } from "../common/server-tls.ts";
import { type ApiOptions, type ApiServer, startApi } from "../http/server/server.ts";
import type { SpanOptions } from "../../engine/observe/spans.ts";
import { ApiWorkers, maxWorkers } from "./api-workers.ts";

export interface ApiFrontOptions extends Omit<ApiOptions, "handOver" | "handed"> {
  readonly path: string;
  readonly cores: number;
  readonly logged: NodeConfig["log"] & { readonly name: string };
  /** Where workers send their spans; null if tracing is off. */
  readonly collected: SpanOptions | null;
  /** The limit on reader processes, shared by all processes that serve clients. */
  readonly maxReaders: number;
}

/** The reader processes of all API processes together: one per core, but at least this many. */
const minReaderLimit = 8;

/** @throws ListenError */
export function startApiFront(
  { addresses }: Listener,
  { config, ...shared }: FrontContext,
): Promise<ApiFront> {
  const cores = availableParallelism();
  return ApiFront.start({
    ...shared,
    config: { ...config.api, addrs: addresses },
    path: config.db.path,
    cores: fitCores(config.memoryBytes, cores),
    logged: { ...config.log, name: config.name },
    maxReaders: fitReaders(config.memoryBytes, Math.max(minReaderLimit, cores)).maxReaders,
  });
}

export class ApiFront implements FrontEnd {
  readonly #api: ApiServer;
  /** The API workers; null if this process serves all clients. */
  readonly workers: ApiWorkers | null;

  private constructor(options: ApiFrontOptions, api: ApiServer, most: number) {
    this.#api = api;
    const { service, metrics, log, config, path, logged, collected, maxReaders } = options;
    const { timeouts = {} } = options;
    const { mayBeOpen } = service;
    const worker = { path, config, mayBeOpen, log: logged, spans: collected, timeouts };
    const isFixed = config.workers !== "auto";
    const parts = { node: service.node, api, metrics, log, worker, most, isFixed, maxReaders };
    this.workers = most === 0 ? null : new ApiWorkers(parts);
  }

  /** @throws ListenError */
  static async start(options: ApiFrontOptions): Promise<ApiFront> {
    const most = maxWorkers(options.config.workers, options.cores);
    let front: ApiFront | null = null;
    const handOver = (socket: Socket): boolean => front?.workers?.take(socket) ?? false;
    const api = await startApi({ ...options, ...(most === 0 ? {} : { handOver }) });
    front = new ApiFront(options, api, most);
    return front;
  }

  get addresses(): readonly string[] {
    return this.#api.addresses;
  }

  /** The number of requests in this process whose bodies are still arriving. */
  get bodiesArriving(): number {
    return this.#api.bodiesArriving;
  }

  reload({
    api,
    log,
  }: {
    api: Pick<ApiConfig, "tokens">;
    log: Pick<NodeConfig["log"], "level">;
  }): void {
    this.workers?.reloadTokens(api.tokens);
    this.workers?.setLevel(log.level);
  }

  reloadTls(pem: TlsPem): void {
    this.#api.reloadTls(pem);
    this.workers?.reloadTls();
  }

  short(shortage: Shortage): void {
    this.#api.short(shortage);
  }

  /** Resolves once all changes, including the schema, are in effect in every process. */
  async settled(): Promise<void> {
    await this.workers?.settled();
  }

  /** Refuses new requests, ends live streams with a last line, and waits up to `graceMs` for running requests. */
  async close(graceMs: number): Promise<void> {
    await Promise.all([this.#api.close(graceMs), this.workers?.close(graceMs)]);
  }
}
