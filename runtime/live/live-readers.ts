/**
 * The reader processes of live queries, in two pools, so that a costly query keeps no cheap one waiting. A run begins in
 * the pool for short ones unless its query is known to be slow. If it takes too long there, it is stopped and begun
 * again in the other pool, whose processes have the lowest priority.
 */
import { leastPriority, lowerPriority } from "../process/priority.ts";
import { type ReaderHost, thisMachine } from "../readers/reader-host.ts";
import { ReaderPool, StepTooLongError } from "../readers/reader-pool.ts";
import { ServiceError, type Statement } from "../service/node-service.ts";

/** In the pool for short runs, finding one batch of rows may take this long. */
const shortStepMs = 100;
/** A busy machine may take so long to start a process. */
const startMs = 60_000;
/** The size limit of one subscription's result. */
const maxBytes = 128 * 1024 * 1024;

export interface ReadRows<T> {
  readonly columns: readonly string[];
  readonly rows: T[];
  readonly tookMs: number;
}

export interface Reading<T> {
  readonly statement: Statement;
  readonly timeoutMs: number | null;
  /** Whether the query is known to be slow. */
  readonly isSlow: boolean;
  /** Whether it has run before, and will probably run again. */
  readonly isRepeated: boolean;
  /** Called each time the run begins. @returns a function that converts a row, or stops the run by throwing. */
  readonly begin: () => (row: readonly unknown[]) => T;
}

const yielding: ReaderHost = {
  ...thisMachine,
  start: (events) => {
    const reader = thisMachine.start(events);
    // Only once it has started, or a busy machine would take minutes to start it.
    let isLowered = false;
    return {
      pid: reader.pid,
      kill: () => reader.kill(),
      workedMs: () => reader.workedMs(),
      send: (command) => {
        if (command.type === "query" && !isLowered) lowerPriority(reader.pid, leastPriority);
        isLowered ||= command.type === "query";
        reader.send(command);
      },
    };
  },
};

export class LiveReaders {
  readonly #short: ReaderPool;
  readonly #slow: ReaderPool;
  readonly #slowSlots: RunSlots;
  #lastRepeated: Statement["sql"] | null = null;

  /** @param readers for short runs; slow ones get twice as many. */
  constructor(path: string, readers: number) {
    const pool = { path, idleMs: 60_000, lastIdleMs: 300_000 };
    this.#short = new ReaderPool({
      ...pool,
      idleMs: pool.lastIdleMs,
      maxReaders: readers,
      maxStepMs: shortStepMs,
    });
    this.#slow = new ReaderPool({ ...pool, maxReaders: 2 * readers, host: yielding });
    this.#slowSlots = new RunSlots(2 * readers);
  }

  close(): void {
    this.#short.close();
    this.#slow.close();
  }

  /** See `ReaderPool.endTooLarge`. */
  endTooLarge(pid: number): void {
    this.#short.endTooLarge(pid);
    this.#slow.endTooLarge(pid);
  }

  /** @throws ServiceError */
  async read<T>(reading: Reading<T>): Promise<ReadRows<T>> {
    if (!reading.isSlow) {
      if (reading.isRepeated) this.#keepSpare(reading.statement.sql);
      try {
        return await readFrom(this.#short, reading);
      } catch (error) {
        if (!(error instanceof StepTooLongError)) throw error;
      }
    }
    return await this.#slowSlots.run(() => readFrom(this.#slow, reading));
  }

  /** Once two queries share the pool, one must not wait for a process to start because the other became slow. */
  #keepSpare(sql: string): void {
    if ((this.#lastRepeated ?? sql) !== sql) this.#short.startSpare();
    this.#lastRepeated = sql;
  }
}

async function readFrom<T>(
  readers: ReaderPool,
  { statement, timeoutMs, begin }: Reading<T>,
): Promise<ReadRows<T>> {
  // Start a process first, so that its startup does not count against the query's timeout.
  if (readers.size === 0)
    await readers.query({ sql: "SELECT 1", parameters: [], timeoutMs: startMs });
  const take = begin();
  const { columns, batches, workedMs } = await readers.query({ ...statement, timeoutMs });
  const rows: T[] = [];
  let bytes = 0;
  for await (const batch of batches) {
    for (const row of batch) {
      rows.push(take(row));
      bytes += 8 * row.length;
      for (const value of row) if (typeof value === "string") bytes += value.length;
    }
    if (bytes > maxBytes) throw tooLarge();
  }
  return { columns, rows, tookMs: workedMs?.() ?? 0 };
}

function tooLarge(): ServiceError {
  return new ServiceError("refused", `the query gives more than ${maxBytes / 2 ** 20} MiB`, {
    hint: "subscribe to fewer rows or columns",
  });
}

/** Admits one run per reader, so that waiting for a reader does not count against a run's timeout. */
export class RunSlots {
  #free: number;
  readonly #waiting: (() => void)[] = [];

  constructor(slots: number) {
    this.#free = slots;
  }

  async run<T>(work: () => Promise<T>): Promise<T> {
    if (this.#free > 0) this.#free--;
    else await new Promise<void>((resolve) => this.#waiting.push(resolve));
    try {
      return await work();
    } finally {
      const next = this.#waiting.shift();
      if (next === undefined) this.#free++;
      else next();
    }
  }
}
