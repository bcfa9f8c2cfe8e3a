/**
 * The reader processes of live queries. SQLite cannot be interrupted, so runs are kept apart by what is known of their
 * cost, and none waits for a much costlier one. A run that takes too long in its pool is killed and begins again in the
 * next:
 *
 * - quick: the last run was quick. trial: nothing is known yet.
 * - medium: used only while the long pool is full, for runs that may finish within seconds.
 * - long: limited only by the query's timeout, at the lowest priority.
 */
import { leastPriority, lowerPriority } from "../../../process/priority.ts";
import { type ReaderHost, thisMachine } from "../../../readers/reader-host.ts";
import { ReaderPool, StepTooLongError } from "../../../readers/reader-pool.ts";
import { ServiceError, type Statement } from "../../../service/node-service.ts";
import type { QueryPlan } from "../queries/query-plan.ts";
import { RunSlots } from "./run-slots.ts";
import { Suspects } from "./slow-shapes.ts";

/** A query whose last run took more CPU time than this is not quick. */
const quickMs = 50;
/** In the quick and trial pools, finding one batch of rows may take this long. */
const shortStepMs = 100;
/** The longest runs in the trial pool and in the medium one. */
const trialMs = 1000;
const mediumMs = 3000;
const mediumPriority = 10;
/** The runs that are handed to each quick reader at a time. The others wait where shapes can take turns. */
const quickDepth = 4;
const mostTries = 3;
/** A busy machine may take so long to start a process. */
const startMs = 60_000;

const suspected = new ServiceError("internal", "the run must go on trial");

export interface ReadRows<T> {
  readonly columns: readonly string[];
  readonly rows: T[];
  readonly tookMs: number;
}

export interface Reading<T> {
  readonly statement: Statement;
  /** Called each time the run begins. Under another schema version it fails with `schema_changed`. */
  readonly schemaVersion?: () => number;
  readonly timeoutMs: number | null;
  readonly maxRowBytes: number;
  /** The CPU time of its last run; null before the first. */
  readonly lastMs: number | null;
  /** Whether it will probably return many rows, or long ones. */
  readonly isLarge: boolean;
  readonly plan: QueryPlan;
  /** See `Claim`. A run that has begun is not stopped: its client may be about to come back. */
  readonly givesUp: () => ServiceError | null;
  /** Whether its later runs will need a reader too. */
  readonly isRepeated: boolean;
  /** Called each time it gets a reader (true), and when it has left that reader. */
  readonly reads?: (isReading: boolean) => void;
  /** Called each time the run begins. @returns a function that converts a row, or stops the run by throwing. */
  readonly begin: () => (row: readonly unknown[]) => T;
}

export class LiveReaders {
  readonly #quick: ReaderPool;
  readonly #trial: ReaderPool;
  readonly #medium: ReaderPool;
  readonly #long: ReaderPool;
  readonly #quickSlots: RunSlots;
  /** Large results go through the quick pool one at a time. A crowd of them would hold all its readers for seconds. */
  readonly #largeSlot = new RunSlots(1);
  readonly #trialSlot = new RunSlots(1);
  readonly #mediumSlot = new RunSlots(1);
  readonly #longSlots: RunSlots;
  /** The runs in the quick pool. Aborting one sends it to the trial pool. */
  readonly #quickRuns = new Map<AbortController, QueryPlan>();
  readonly #suspects = new Suspects();
  #firstRepeated: Statement["sql"] | null = null;
  /** Whether several queries have used the quick pool. */
  #isShared = false;

  /** @param readers for quick runs; long ones get twice as many. */
  constructor(path: string, readers: number) {
    const one = { path, idleMs: 60_000, lastIdleMs: 60_000, maxReaders: 1 };
    const kept = { ...one, lastIdleMs: 300_000 };
    this.#quick = new ReaderPool({
      ...kept,
      idleMs: kept.lastIdleMs,
      maxReaders: readers,
      maxStepMs: shortStepMs,
    });
    this.#trial = new ReaderPool({ ...one, maxStepMs: shortStepMs });
    this.#medium = new ReaderPool({ ...one, host: yielding(mediumPriority) });
    this.#long = new ReaderPool({
      ...kept,
      maxReaders: 2 * readers,
      host: yielding(leastPriority),
    });
    this.#quickSlots = new RunSlots(quickDepth * readers);
    this.#longSlots = new RunSlots(2 * readers);
  }

  get #pools(): readonly ReaderPool[] {
    return [this.#quick, this.#trial, this.#medium, this.#long];
  }

  close(): void {
    for (const pool of this.#pools) pool.close();
  }

  /** Frees memory. The quick pool stays: its queries would otherwise wait for a start. */
  endIdle(): void {
    for (const pool of [this.#trial, this.#medium, this.#long]) pool.endIdle();
  }

  /** See `ReaderPool.endTooLarge`. */
  endTooLarge(pid: number): void {
    for (const pool of this.#pools) pool.endTooLarge(pid);
  }

  /** Call now and then. */
  dropGivenUp(): void {
    for (const slots of [
      this.#quickSlots,
      this.#largeSlot,
      this.#trialSlot,
      this.#mediumSlot,
      this.#longSlots,
    ])
      slots.dropGivenUp();
  }

  /** @throws ServiceError */
  async read<T>(reading: Reading<T>): Promise<ReadRows<T>> {
    const { lastMs } = reading;
    if (lastMs !== null && lastMs > quickMs) return await this.#readSlow(reading, lastMs);
    const rows = await (lastMs === null ? this.#readOnTrial(reading) : this.#readQuick(reading));
    return rows ?? (await this.#readSlow(reading, null));
  }

  /** @returns null if it took too long. */
  async #readQuick<T>(reading: Reading<T>): Promise<ReadRows<T> | null> {
    this.#keepReady(reading);
    const run = new AbortController();
    this.#quickRuns.set(run, reading.plan);
    let isTooLong: boolean;
    try {
      const read = () => readFrom(this.#quick, reading, run.signal);
      const givesUp = () => (run.signal.aborted ? suspected : reading.givesUp());
      const claim = { group: reading.plan.shape, rank: () => 0, givesUp };
      const inSlot = () => this.#quickSlots.run(read, claim);
      return await (reading.isLarge ? this.#largeSlot.run(inSlot, claim) : inSlot());
    } catch (error) {
      isTooLong = error instanceof StepTooLongError;
      if (!isTooLong && !run.signal.aborted) throw error;
    } finally {
      this.#quickRuns.delete(run);
    }
    if (isTooLong) this.#moveSuspects(reading.plan);
    // A killed reader is replaced first. Starting others at the same time would delay that.
    await started(this.#quick).catch(() => {});
    return isTooLong ? null : await this.#readOnTrial(reading);
  }

  /** Each of them might hold up the quick pool in turn. */
  #moveSuspects(slow: QueryPlan): void {
    const isSuspect = this.#suspects.turnedSlow(slow, performance.now());
    for (const [run, plan] of this.#quickRuns) if (isSuspect(plan)) run.abort();
    this.#quickSlots.dropGivenUp();
    this.#largeSlot.dropGivenUp();
  }

  /** @returns null if it took too long. */
  async #readOnTrial<T>(reading: Reading<T>): Promise<ReadRows<T> | null> {
    const { plan, givesUp } = reading;
    const trial = async (): Promise<ReadRows<T> | null> => {
      const rows = await readWithin(this.#trial, reading, trialMs);
      if (rows === null) this.#suspects.overran(plan, performance.now());
      else this.#keepReady(reading);
      return rows;
    };
    const rank = (): number => this.#suspects.rank(plan, performance.now());
    return await this.#trialSlot.run(trial, { group: plan.shape, rank, givesUp });
  }

  /** @param expectedMs null if it has just taken longer than expected. */
  async #readSlow<T>(reading: Reading<T>, expectedMs: number | null): Promise<ReadRows<T>> {
    const { plan, givesUp } = reading;
    const rank = expectedMs === null ? 1 + plan.depth : 0;
    const claim = { group: `${rank} ${plan.shape}`, rank: () => rank, givesUp };
    if (!this.#longSlots.hasFree && (expectedMs ?? 0) < mediumMs / 2) {
      const medium = () => readWithin(this.#medium, reading, mediumMs);
      const rows = await this.#mediumSlot.run(medium, claim);
      if (rows !== null) return rows;
    }
    return await this.#longSlots.run(() => readFrom(this.#long, reading), claim);
  }

  /** Starts a reader for the next run. With two queries, a spare too: one may become slow and hold up the first. */
  #keepReady({ isRepeated, statement: { sql } }: Reading<unknown>): void {
    if (!isRepeated) return;
    this.#firstRepeated ??= sql;
    this.#isShared ||= sql !== this.#firstRepeated;
    if (this.#quick.size === 0 || this.#isShared) this.#quick.startSpare();
  }
}

/** This machine, with readers at a lower priority. */
function yielding(priority: number): ReaderHost {
  const start: ReaderHost["start"] = (events) => {
    const reader = thisMachine.start(events);
    // Only once it has started, or a busy machine would take minutes to start it.
    let isLowered = false;
    return {
      pid: reader.pid,
      kill: () => reader.kill(),
      workedMs: () => reader.workedMs(),
      send: (command) => {
        if (command.type === "query" && !isLowered) lowerPriority(reader.pid, priority);
        isLowered ||= command.type === "query";
        reader.send(command);
      },
    };
  };
  return { ...thisMachine, start };
}

/** @returns null if it took longer than this pool allows. */
async function readWithin<T>(
  readers: ReaderPool,
  reading: Reading<T>,
  mostMs: number,
): Promise<ReadRows<T> | null> {
  try {
    await started(readers);
    return await readFrom(readers, { ...reading, timeoutMs: mostMs });
  } catch (error) {
    if (error instanceof ServiceError && error.code === "timeout") return null;
    throw error;
  }
}

/** A reader's start must not count against a query's timeout. */
async function started(readers: ReaderPool): Promise<void> {
  await readers.query({ sql: "SELECT 1", parameters: [], timeoutMs: startMs });
}

async function readFrom<T>(
  readers: ReaderPool,
  reading: Reading<T>,
  signal?: AbortSignal,
): Promise<ReadRows<T>> {
  if (readers.size === 0) await started(readers);
  reading.reads?.(true);
  try {
    for (let tries = 1; ; tries++) {
      try {
        return await readRows(readers, reading, signal);
      } catch (error) {
        // Its reader was killed, perhaps for another query, and the rows have changed since.
        const isLost = error instanceof ServiceError && error.code === "store_failed";
        if (!isLost || tries === mostTries) throw error;
      }
    }
  } finally {
    reading.reads?.(false);
  }
}

async function readRows<T>(
  readers: ReaderPool,
  { statement, schemaVersion, timeoutMs, maxRowBytes, begin }: Reading<T>,
  signal?: AbortSignal,
): Promise<ReadRows<T>> {
  const take = begin();
  const request = {
    ...statement,
    timeoutMs,
    maxRowBytes,
    ...(schemaVersion === undefined ? {} : { schemaVersion: schemaVersion() }),
    ...(signal === undefined ? {} : { signal }),
  };
  const { columns, batches, workedMs } = await readers.query(request);
  const rows: T[] = [];
  for await (const batch of batches) for (const row of batch) rows.push(take(row));
  return { columns, rows, tookMs: workedMs?.() ?? 0 };
}
