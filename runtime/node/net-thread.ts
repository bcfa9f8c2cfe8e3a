/** The main thread's handle on the network thread: sends commands, receives replies and reports. */
import { Worker } from "node:worker_threads";
import type {
  NetCommand,
  NetOptions,
  NetReplies,
  NetReport,
  NetRequest,
} from "../replication/net-messages.ts";

export class NetThread {
  readonly #worker: Worker;
  readonly #requests = new Map<number, (value: unknown) => void>();
  #nextId = 1;

  /**
   * @param heard called before each message from the thread is handled
   * @param report receives every message except replies
   * @param crashed called if the thread dies of an uncaught error
   */
  constructor(
    options: NetOptions,
    heard: () => void,
    report: (report: NetReport) => void,
    crashed: (error: Error) => void,
  ) {
    this.#worker = new Worker(new URL("../replication/thread/net-worker.ts", import.meta.url), {
      workerData: options,
      resourceLimits: { maxYoungGenerationSizeMb: 3 },
    });
    this.#worker.on("message", (message: NetReport) => {
      heard();
      if (message.type === "reply") this.#reply(message.id, message.value);
      else report(message);
    });
    this.#worker.on("error", (error: Error) => crashed(error));
  }

  send(command: NetCommand): void {
    this.#worker.postMessage(command);
  }

  request<T extends NetRequest["type"]>(
    request: Extract<NetRequest, { type: T }>,
  ): Promise<NetReplies[T]> {
    const id = this.#nextId++;
    return new Promise((resolve) => {
      this.#requests.set(id, (value) => resolve(value as NetReplies[T]));
      this.send({ type: "request", id, request });
    });
  }

  terminate(): Promise<number> {
    return this.#worker.terminate();
  }

  #reply(id: number, value: unknown): void {
    const resolve = this.#requests.get(id);
    this.#requests.delete(id);
    resolve?.(value);
  }
}
