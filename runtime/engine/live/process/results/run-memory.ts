/** Limits the memory of the rows that running live queries have read, so that a result that is too large is never fully loaded. */
import { assert } from "../../../../../core/base/assert.ts";
import { ServiceError } from "../../../service/node-service.ts";

/** A run that has read no more than this fraction of the limit is never stopped in favour of a larger one. */
const smallPart = 1 / 32;
/** What a first run may read while the node is short of memory, and for how long that lasts. */
const scarce = { bytes: 1024 * 1024, ms: 15_000 };
/** Limits the size of one row: it is handled in one piece, which blocks the process and takes several copies in memory. */
const rowBytes = { part: 1 / 10, min: 2 * 1024 * 1024, max: 16 * 1024 * 1024 };

export class RunMemory {
  readonly limit: number;
  readonly #runs = new Set<RunUsage>();
  #bytes = 0;
  #scarceUntilMs = -Infinity;

  /** @param limit the largest result of one subscription, in bytes. */
  constructor(limit: number) {
    this.limit = limit;
  }

  /** The limit on one row as JSON. */
  get rowLimit(): number {
    return Math.min(rowBytes.max, Math.max(rowBytes.min, this.limit * rowBytes.part));
  }

  /** Stops the first runs of large new subscriptions for a while. */
  refuseNew(): void {
    this.#scarceUntilMs = performance.now() + scarce.ms;
  }

  /** The caller must `end` the run. @param isFirst whether this is the first run of a new subscription. */
  begin(isFirst = false): RunUsage {
    const run = { bytes: 0, isFirst };
    this.#runs.add(run);
    return run;
  }

  /** @throws ServiceError `refused` if the result is too large; `overloaded` if the run must wait for a larger one. */
  add(run: RunUsage, bytes: number): void {
    if (!this.#runs.has(run)) throw new ServiceError("not_found", "the subscription has ended");
    run.bytes += bytes;
    this.#bytes += bytes;
    if (run.isFirst && run.bytes > scarce.bytes && performance.now() < this.#scarceUntilMs)
      throw tooScarce();
    if (this.#bytes <= this.limit) return;
    if (run.bytes > this.limit) throw resultTooLarge(this.limit);
    if (run.bytes <= this.limit * smallPart) return;
    // The run that has come furthest continues, so one always finishes.
    for (const other of this.#runs) if (other.bytes > run.bytes) throw tooManyRuns();
  }

  end(run: RunUsage): void {
    if (this.#runs.delete(run)) this.#bytes -= run.bytes;
    assert(this.#runs.size > 0 || this.#bytes === 0, "runs that have ended hold no memory");
  }
}

export interface RunUsage {
  bytes: number;
  readonly isFirst: boolean;
}

export function resultTooLarge(limit: number): ServiceError {
  const size = `${Math.round(limit / 2 ** 20)} MB`;
  return new ServiceError(
    "refused",
    `the result of this live query needs more than ${size} of memory`,
    {
      hint: "select fewer rows or columns, or raise limits.memory",
    },
  );
}

function tooManyRuns(): ServiceError {
  return new ServiceError(
    "overloaded",
    "not enough memory while other large live queries are running",
    {
      hint: "try again in a moment",
    },
  );
}

function tooScarce(): ServiceError {
  const why =
    "the node is close to its memory limit (limits.memory) and is refusing large live queries";
  return new ServiceError("overloaded", why, { hint: "try again later, or raise limits.memory" });
}
