/** Runs the PostgreSQL front end's long jobs one at a time, in a child process started on demand. Cancelling a job kills it. */
import { callChild, type CalledChild } from "../../base/process/child.ts";
import { expectGrowth } from "../../base/process/memory-use.ts";
import type { Calls } from "../../base/process/rpc.ts";
import { PgError } from "./errors.ts";

export interface JobProcessOptions {
  readonly script: URL;
  /** What error messages call the process (`name`) and its jobs (`jobs`). */
  readonly name: string;
  readonly jobs: string;
  readonly idleMs: number;
  readonly v8Options?: readonly string[];
}

const maxWaiting = 256;

export class JobProcess<Api> {
  readonly #options: JobProcessOptions;
  #process: CalledChild<Api> | null = null;
  #queue: Promise<unknown> = Promise.resolve();
  #waiting = 0;
  #timer: NodeJS.Timeout | undefined;
  #isClosed = false;

  constructor(options: JobProcessOptions) {
    this.#options = options;
  }

  /** Null while no process runs. */
  get pid(): number | null {
    return this.#process?.child.pid ?? null;
  }

  enqueue<T>(job: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    const { jobs, idleMs } = this.#options;
    if (this.#waiting >= maxWaiting) {
      const hint = "try again in a moment";
      return Promise.reject(new PgError("53000", `too many ${jobs} are waiting`, { hint }));
    }
    this.#waiting++;
    const answer = this.#queue.then(() => {
      this.#check(signal);
      return job();
    });
    this.#queue = answer
      .catch(() => {})
      .then(() => {
        this.#waiting--;
        this.#stopAfter(idleMs, "the process is idle");
      });
    // A client that cancels does not wait for the jobs before its own.
    return new Promise((resolve, reject) => {
      const abort = (): void => reject(cancelled(signal));
      signal?.addEventListener("abort", abort);
      void answer.then(resolve, reject).then(() => signal?.removeEventListener("abort", abort));
    });
  }

  /** Runs one step of a job, starting the process if necessary. @param what names the step if it times out @throws PgError */
  async call<T>(
    what: string,
    timeoutMs: number,
    step: (calls: Calls<Api>) => Promise<T>,
    signal?: AbortSignal,
  ): Promise<T> {
    this.#check(signal);
    const abort = (): void => this.stop(cancelled(signal));
    signal?.addEventListener("abort", abort);
    this.#stopAfter(timeoutMs, `canceling ${what} that took more than ${timeoutMs} ms`);
    expectGrowth();
    try {
      return await step((this.#process ??= this.#start()).calls);
    } finally {
      signal?.removeEventListener("abort", abort);
    }
  }

  /** @param why the error of the running step */
  stop(why: Error = shuttingDown()): void {
    clearTimeout(this.#timer);
    this.#process?.child.kill();
    this.#process?.calls.failAll(why);
    this.#process = null;
  }

  stopIfIdle(): void {
    if (this.#waiting === 0) this.stop();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.stop();
    await this.#queue;
  }

  #check(signal: AbortSignal | undefined): void {
    if (this.#isClosed) throw shuttingDown();
    if (signal?.aborted === true) throw cancelled(signal);
  }

  #start(): CalledChild<Api> {
    const { script, v8Options = [] } = this.#options;
    const ended = (): void => {
      if (this.#process !== started) return;
      const hint = "it may have run out of memory: try again, or raise limits.memory";
      this.stop(new PgError("53200", `${this.#options.name} ended`, { hint }));
    };
    const started = callChild<Api>(script, ended, {
      v8Options,
      stopIfIdle: () => this.stopIfIdle(),
    });
    return started;
  }

  #stopAfter(ms: number, why: string): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.stop(new PgError("57014", why)), ms).unref();
  }
}

const shuttingDown = (): PgError => new PgError("57P01", "the node is shutting down");

function cancelled(signal: AbortSignal | undefined): Error {
  const reason: unknown = signal?.reason;
  const isOurs = reason instanceof Error && !(reason instanceof DOMException);
  return isOurs ? reason : new PgError("57014", "canceling statement due to user request");
}
