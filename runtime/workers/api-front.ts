/**
 * A node's API across all its processes: the main process's HTTP server and any API workers. Changes at run time are
 * passed to all of them.
 */
import type { Socket } from "node:net";
import type { Shortage } from "../config/memory.ts";
import type { ApiConfig, NodeConfig } from "../config/node-config.ts";
import { type ApiOptions, type ApiServer, startApi } from "../http/server/server.ts";
import type { SpanOptions } from "../observe/spans.ts";
import { ApiWorkers, mostWorkers } from "./api-workers.ts";

export interface ApiFrontOptions extends Omit<ApiOptions, "handOver" | "handed"> {
  /** The database. */
  readonly path: string;
  /** The number of cores available to the node. */
  readonly cores: number;
  /** How workers log. */
  readonly logged: NodeConfig["log"] & { readonly name: string };
  /** Where workers send their spans; null if tracing is off. */
  readonly collected: SpanOptions | null;
  /** The limit on reader processes, shared by all processes that serve clients. */
  readonly mostReaders: number;
}

export class ApiFront {
  readonly #options: ApiFrontOptions;
  readonly #api: ApiServer;
  /** Null if this process serves all clients. */
  readonly workers: ApiWorkers | null;

  private constructor(options: ApiFrontOptions, api: ApiServer, most: number) {
    this.#options = options;
    this.#api = api;
    const { service, metrics, log, config, path, logged, collected, mostReaders } = options;
    const { patience = {} } = options;
    const worker = { path, config, log: logged, spans: collected, patience };
    const isFixed = config.workers !== "auto";
    const parts = { node: service.node, api, metrics, log, worker, most, isFixed, mostReaders };
    this.workers = most === 0 ? null : new ApiWorkers(parts);
  }

  /** @throws ListenError */
  static async start(options: ApiFrontOptions): Promise<ApiFront> {
    const most = mostWorkers(options.config.workers, options.cores);
    let front: ApiFront | null = null;
    const handOver = (socket: Socket): boolean => front?.workers?.take(socket) ?? false;
    const api = await startApi({ ...options, ...(most === 0 ? {} : { handOver }) });
    front = new ApiFront(options, api, most);
    return front;
  }

  /** "host:port" of each address that it listens on, with the ports that it got. */
  get addresses(): readonly string[] {
    return this.#api.addresses;
  }

  /** The number of requests in this process whose bodies are still arriving. */
  get bodiesArriving(): number {
    return this.#api.bodiesArriving;
  }

  /** Replaces the tokens. Any other token is refused from now on. */
  reloadTokens(tokens: ApiConfig["tokens"]): void {
    this.#options.service.reloadTokens(tokens);
    this.workers?.reloadTokens(tokens);
  }

  /** New connections see the certificate that is in the files now. @throws ListenError */
  reloadTls(files: NonNullable<ApiConfig["tls"]>): void {
    this.#api.reloadTls(files);
    this.workers?.reloadTls();
  }

  /** Sets what is refused for lack of memory. */
  short(shortage: Shortage): void {
    this.#api.short(shortage);
  }

  /** Sets the workers' log level. */
  setLevel(level: NodeConfig["log"]["level"]): void {
    this.workers?.setLevel(level);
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
