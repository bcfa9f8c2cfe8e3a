/** The main thread's handle on the network thread: sends commands, receives replies and reports. */
import type { Worker } from "node:worker_threads";
import { Calls, type Reply } from "../base/process/rpc.ts";
import type {
  NetCalls,
  NetCommand,
  NetOptions,
  NetReport,
} from "../engine/replication/net-messages.ts";
import { startThread } from "../base/process/clean-start.ts";

export class NetThread extends Calls<NetCalls> {
  readonly #worker: Worker;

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
    super((call) => this.send(call));
    this.#worker = startThread(
      new URL("../engine/replication/thread/net-worker.ts", import.meta.url),
      {
        workerData: options,
        resourceLimits: { maxYoungGenerationSizeMb: 3 },
      },
    );
    this.#worker.on("message", (message: NetReport | Reply<never>) => {
      heard();
      if (message.type === "reply") this.take(message);
      else report(message);
    });
    this.#worker.on("error", (error: Error) => crashed(error));
  }

  send(command: NetCommand): void {
    this.#worker.postMessage(command);
  }

  terminate(): Promise<number> {
    return this.#worker.terminate();
  }
}
