/**
 * Runs live queries that may take long in reader processes, which form three lanes (pools) that never wait for each other:
 *
 * - scans: full runs of queries that usually re-run only for written keys. They read one table once, and others by an index.
 * - quick: new queries, and those whose last run was quick. A run that stalls is killed, and restarts in the slow lane.
 * - slow: limited only by the query's timeout. A long run goes on at the lowest priority.
 */
import { lowestPriority, lowerPriority } from "../../../../base/process/priority.ts";
import {
  ReaderPool,
  type ReaderPoolOptions,
  StepTooLongError,
} from "../../../readers/reader-pool.ts";
import { ServiceError, type Statement } from "../../../service/node-service.ts";
import { RunSlots } from "../../../../base/process/run-slots.ts";
import type { CurrentOverlay } from "../../../readers/overlay.ts";

/** A query whose last run took more CPU time than this is not quick. */
const quickMs = 50;
/** In the quick lane, finding one batch of rows may take this long. On a busy machine, a quick query may take longer. */
const quickStep = { ms: 200, workedMs: quickMs };
/** The runs that are sent to each quick reader at a time, to hide the round trip. */
const quickDepth = 4;
/** On a busy machine, a second of CPU time takes about a minute at the lowest priority. So only longer runs get that. */
const longRuns = { workedMs: 1000, lower: (pid: number) => lowerPriority(pid, lowestPriority) };
const maxTries = 3;
/** A busy machine may take this long to start a process. */
const startMs = 60_000;

export interface ReadRows<T> {
  readonly columns: readonly string[];
  readonly rows: T[];
  readonly tookMs: number;
}

export interface ReaderRun<T> {
  readonly statement: Statement;
  /** Called each time the run begins. Under another schema version it fails with `schema_changed`. */
  readonly schemaVersion?: () => number;
  readonly timeoutMs: number | null;
  readonly maxRowBytes: number;
  /** The CPU time of the query's last run; null before the first. */
  readonly lastMs: number | null;
  /** Whether it belongs in the lane for scans. */
  readonly isScan: boolean;
  /** The tables that the query reads; null if unknown. Queries on different tables take turns. */
  readonly tables: readonly string[] | null;
  /**
   * Returns an error if the run should stop waiting for a reader. A run that has begun is not stopped: its client may be about to
   * come back.
   */
  readonly givesUp: () => ServiceError | null;
  /** Called each time it gets a reader (true), and when it has left that reader. */
  readonly reads?: (isReading: boolean) => void;
  /** Called each time the run begins. @returns a function that converts a row, or stops the run by throwing. */
  readonly begin: () => (row: readonly unknown[]) => T;
}

interface Lane {
  readonly pool: ReaderPool;
  readonly slots: RunSlots;
}

export class LiveReaders {
  readonly #lanes: Readonly<Record<"scans" | "quick" | "slow", Lane>>;

  /** @param readers the number of readers per lane; the slow one gets twice as many. */
  constructor(path: string, readers: number, overlay?: CurrentOverlay) {
    const lane = (slots: number, options: Partial<ReaderPoolOptions>): Lane => {
      const usual = { path, overlay, maxReaders: readers, idleMs: 60_000, lastIdleMs: 300_000 };
      // These readers yield to other work, so the clock says little about a query.
      const pool = new ReaderPool({ ...usual, countsWork: true, ...options });
      return { pool, slots: new RunSlots(slots) };
    };
    this.#lanes = {
      scans: lane(readers, { lastIdleMs: 60_000 }),
      quick: lane(quickDepth * readers, { maxStep: quickStep }),
      slow: lane(2 * readers, { maxReaders: 2 * readers, longRuns }),
    };
  }

  close(): void {
    for (const { pool } of Object.values(this.#lanes)) pool.close();
  }

  /** Frees memory. The quick lane keeps its readers: its queries would otherwise wait for a process to start. */
  endIdle(): void {
    this.#lanes.scans.pool.endIdle();
    this.#lanes.slow.pool.endIdle();
  }

  /** Ends this reader process, if it is one of ours, because it uses too much memory. */
  endTooLarge(pid: number): void {
    for (const { pool } of Object.values(this.#lanes)) pool.endTooLarge(pid);
  }

  /** Refuses the queued runs that should stop waiting. Call it periodically. */
  dropGivenUp(): void {
    for (const { slots } of Object.values(this.#lanes)) slots.dropGivenUp();
  }

  /** @throws ServiceError */
  async read<T>(reading: ReaderRun<T>): Promise<ReadRows<T>> {
    const { isScan, lastMs, tables, givesUp } = reading;
    const { scans, quick, slow } = this.#lanes;
    // A flood of new queries takes turns with those that already have clients.
    const request = { group: `${lastMs === null} ${tables?.join() ?? ""}`, givesUp };
    const readIn = ({ pool, slots }: Lane) => slots.run(() => readFrom(pool, reading), request);
    if (isScan) return await readIn(scans);
    try {
      if ((lastMs ?? 0) <= quickMs) return await readIn(quick);
    } catch (error) {
      if (!(error instanceof StepTooLongError)) throw error;
    }
    return await readIn(slow);
  }
}

async function readFrom<T>(readers: ReaderPool, reading: ReaderRun<T>): Promise<ReadRows<T>> {
  // Starting a reader must not count against the query's timeout.
  if (readers.size === 0)
    await readers.query({ sql: "SELECT 1", parameters: [], timeoutMs: startMs });
  reading.reads?.(true);
  try {
    for (let tries = 1; ; tries++) {
      try {
        return await readRows(readers, reading);
      } catch (error) {
        // Its reader was killed, perhaps for another query, and the rows have changed since.
        const isLost = error instanceof ServiceError && error.code === "store_failed";
        if (!isLost || tries === maxTries) throw error;
      }
    }
  } finally {
    reading.reads?.(false);
  }
}

async function readRows<T>(
  readers: ReaderPool,
  { statement, schemaVersion, timeoutMs, maxRowBytes, begin }: ReaderRun<T>,
): Promise<ReadRows<T>> {
  const take = begin();
  const request = {
    ...statement,
    timeoutMs,
    maxRowBytes,
    ...(schemaVersion === undefined ? {} : { schemaVersion: schemaVersion() }),
  };
  const { columns, batches, workedMs } = await readers.query(request);
  const rows: T[] = [];
  for await (const batch of batches) for (const row of batch) rows.push(take(row));
  return { columns, rows, tookMs: workedMs?.() ?? 0 };
}
