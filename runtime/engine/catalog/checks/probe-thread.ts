/** The main thread's handle on the worker thread that runs the probes of health checks. The thread starts with the first probe. */
import type { Worker } from "node:worker_threads";
import { Calls, type Reply } from "../../../base/process/rpc.ts";
import type { ProbeCalls } from "./probe-worker.ts";
import { startThread } from "../../../base/process/clean-start.ts";

export class ProbeThread {
  #worker: Worker | null = null;
  readonly #calls = new Calls<ProbeCalls, string>((call) =>
    (this.#worker ??= this.#start()).postMessage(call),
  );
  /** Rejects only if the thread has failed; the next probe starts a new one. */
  readonly probe = this.#calls.method("probe");

  close(): void {
    if (this.#worker !== null) this.#calls.call("stop").catch(() => {});
  }

  #start(): Worker {
    const worker = startThread(new URL("./probe-worker.ts", import.meta.url));
    worker.on("message", (reply: Reply<string>) => this.#calls.take(reply));
    worker.on("error", (error: Error) => {
      this.#worker = null;
      this.#calls.failAll(error);
    });
    worker.unref();
    return worker;
  }
}
