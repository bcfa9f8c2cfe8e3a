/**
 * Moves work to another process if it exceeds the cost limit of a client's message on the main thread (its allowance,
 * `front/common/allowance.ts`). There a timeout, a cancel request and the memory guard can end it.
 */
import { PgError } from "../errors.ts";
import { JobProcess } from "../job-process.ts";
import { bytesIn, type Jobs, type offloadCalls } from "./jobs.ts";

/** Other clients' long messages wait for a job, so it has a limit even without `statement_timeout`. */
const jobMs = 60_000;

export class Offload {
  readonly process = new JobProcess<typeof offloadCalls>({
    script: new URL("../offload-main.ts", import.meta.url),
    name: "the process for long statements and values",
    jobs: "long statements and values",
    idleMs: 30_000,
    // It must fit beside the other processes under the lowest memory limit.
    v8Options: ["--max-semi-space-size=1"],
  });
  readonly #maxBytes: number;
  #waitingBytes = 0;

  /** @param maxBytes the limit on a result, and on the arguments of the waiting jobs */
  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  /** @throws PgError */
  async run<Name extends keyof Jobs>(
    name: Name,
    args: Parameters<Jobs[Name]>,
    signal: AbortSignal,
  ): Promise<ReturnType<Jobs[Name]>> {
    if (this.#waitingBytes > this.#maxBytes) {
      throw new PgError(
        "53200",
        "the node has no memory left for more long statements and values",
        {
          hint: "Try again in a moment, or raise limits.memory.",
        },
      );
    }
    const { process } = this;
    const bytes = bytesIn(args);
    // A cancelled job stays in the queue until it reaches the front, so this list is emptied to free its arguments.
    const held: unknown[] = args;
    const job = () =>
      process.call(
        "a conversion",
        jobMs,
        (calls) => calls.call("run", name, held, this.#maxBytes),
        signal,
      );
    this.#waitingBytes += bytes;
    try {
      const outcome = await process.enqueue(job, signal);
      if ("result" in outcome) return outcome.result as ReturnType<Jobs[Name]>;
      throw new PgError(outcome.code, outcome.message, outcome.fields);
    } finally {
      this.#waitingBytes -= bytes;
      held.length = 0;
    }
  }
}
