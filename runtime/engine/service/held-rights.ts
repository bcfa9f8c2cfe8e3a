/**
 * Rechecks the permissions of requests that are waiting or still running, whenever tokens, tables or views change. A
 * request that is no longer permitted is ended. `permissions.ts` always decides by the current tokens and schema.
 */
import { type NodeService, ServiceError } from "./node-service.ts";
import { TimeSlice } from "../../base/process/time-slice.ts";

/** The permission of a waiting or running request. */
export interface HeldRight {
  /** Aborted when the permission is lost, with a `ServiceError` as the reason. */
  readonly signal: AbortSignal;
  /** Call when the request has ended, to stop the rechecks. */
  release(): void;
}

/** Throws a ServiceError if the caller is not, or no longer, permitted. */
export type Check = () => unknown;

export interface WatchedRight {
  readonly check: Check;
  readonly lost: (why: ServiceError) => void;
  /** Its index among the entries of `HeldRights`; −1 once it is discarded. */
  at: number;
}

export class HeldRights {
  /** Not a Set: the internal hash tables that a Set outgrows keep ended requests alive until a full garbage collection. */
  readonly #entries: WatchedRight[] = [];

  /** Holds a permission until it is released. @param check is first called at the next change of tokens or schema. */
  hold(check: Check): HeldRight {
    const lost = new AbortController();
    const entry = this.watch(check, (why) => lost.abort(why));
    return { signal: lost.signal, release: () => this.discard(entry) };
  }

  /** Like `hold` but cheaper, as there may be thousands. @param lost is called at most once */
  watch(check: Check, lost: WatchedRight["lost"]): WatchedRight {
    const entry = { check, lost, at: this.#entries.length };
    this.#entries.push(entry);
    return entry;
  }

  discard(entry: WatchedRight): void {
    if (entry.at < 0) return;
    const last = this.#entries.pop() as WatchedRight;
    if (last !== entry) {
      last.at = entry.at;
      this.#entries[last.at] = last;
    }
    entry.at = -1;
  }

  /** Rechecks every entry. Call when tokens, tables or views have changed. */
  async review(): Promise<void> {
    const slice = new TimeSlice();
    for (const entry of this.#entries.slice()) {
      if (entry.at >= 0) void this.#recheck(entry);
      if (slice.isOver) await slice.next();
    }
  }

  async #recheck(entry: WatchedRight): Promise<void> {
    const why = await denialOf(entry.check);
    if (why === null || entry.at < 0) return;
    this.discard(entry);
    entry.lost(why);
  }
}

/** Other failures, such as a dropped column, do not end a request: it still reads the data that it started with. */
async function denialOf(check: Check): Promise<ServiceError | null> {
  try {
    await check();
    return null;
  } catch (error) {
    const { code } = error as ServiceError;
    return code === "unauthorized" || code === "forbidden" ? (error as ServiceError) : null;
  }
}

/** The result of `work`. @throws ServiceError if the permission is lost first */
export async function whileHeld<T>(
  { signal }: Pick<HeldRight, "signal">,
  work: Promise<T>,
): Promise<T> {
  let stop = (): void => {};
  const lost = new Promise<never>((_, reject) => {
    stop = () => reject(signal.reason as ServiceError);
    signal.addEventListener("abort", stop, { once: true });
    if (signal.aborted) stop();
  });
  try {
    return await Promise.race([work, lost]);
  } catch (error) {
    // The same signal may have cancelled the work, whose own error can arrive first.
    throw signal.aborted ? (signal.reason as ServiceError) : error;
  } finally {
    signal.removeEventListener("abort", stop);
  }
}

/** The retry limit, far above the number of schema changes that can occur during one request. */
const maxTries = 10;

/**
 * Checks permissions against the same schema that the statement then runs with. The process that runs it may see a new
 * schema before this one does, and a view may then read a different table. So it gets the schema version that was
 * checked and refuses to run with any other. The check is then repeated with the new schema.
 * @param permit throws if the caller is not permitted under the schema known here
 * @param run fails with `schema_changed` if its schema is a different one
 */
export async function withCurrentSchema<P, T>(
  node: Pick<NodeService, "schema">,
  permit: () => P | Promise<P>,
  run: (permitted: P, schemaVersion: number) => Promise<T>,
): Promise<T> {
  for (let tries = 1; ; tries++) {
    const { version } = node.schema();
    const permitted = await permit();
    try {
      return await run(permitted, version);
    } catch (error) {
      const isOther = error instanceof ServiceError && error.code === "schema_changed";
      if (!isOther || tries === maxTries) throw error;
    }
  }
}
