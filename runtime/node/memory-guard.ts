/**
 * Keeps a node within its memory limit. Sizes known in advance are bounded where they arise (`config/memory.ts`). The
 * needs of a query, live query or transaction cannot be predicted, so the guard polls the memory of all processes. Near
 * the limit it ends idle processes, and then refuses new requests. Nearer still, it kills the largest process that can be
 * killed without losing data. Clients that were waiting for that process get an error with the reason.
 */
import type { Shortage } from "../engine/config/memory.ts";
import { growthWatchers, type NodeMemory, type PartMemory } from "../base/process/memory-use.ts";

/** An action starts when the headroom falls below `bytes` or below the fraction `part` of the limit. */
interface Margin {
  readonly bytes: number;
  readonly part: number;
}
const mib = 1024 * 1024;
/** Below this margin, processes are asked to release caches and garbage. */
const tight: Margin = { bytes: 72 * mib, part: 0.3 };
/** Below this margin, bursts of new live streams are refused, so that ordinary requests are still served. */
const crowded: Margin = { bytes: 72 * mib, part: 0.2 };
/**
 * Below this margin, new requests are refused until the headroom is `enough` again, or has not been short for
 * `settledMs`.
 */
const short: Margin = { bytes: 40 * mib, part: 0.15 };
const enough: Margin = { bytes: 52 * mib, part: 0.2 };
const settledMs = 1000;
/** Below this margin, a process or a transaction is killed. */
const over: Margin = { bytes: 30 * mib, part: 0.11 };
/** Below this margin, the live query process is killed even if it is small, which interrupts all subscribers. */
const critical: Margin = { bytes: 10 * mib, part: 0.04 };
/** Only processes of at least this size are asked to release memory. */
const worthAsking = 32 * mib;
/** Only processes of at least this size are killed. The writer and the live query process have larger baselines. */
const worthEnding = 16 * mib;
const writerWorthEnding = 80 * mib;
const liveWorthEnding = 48 * mib;
/** Assumed fastest growth of a process. The next poll comes before such growth could reach the limit. */
const bytesPerMs = mib;
const soonestMs = 20;
const latestMs = 10_000;
/** The processes that may be killed: their work is redone or refused. "rights" is the process that inspects statements. */
const restartable: ReadonlySet<string> = new Set(["readers", "live", "postgres", "rights"]);
/** These processes may be serving clients at any time. API workers get requests without this process knowing. */
const neverCalm: ReadonlySet<string> = new Set([...restartable, "workers"]);
/** These processes are asked to release memory even if they are small, because they can stop their idle readers. */
const ownsReaders: ReadonlySet<string> = new Set(["live", "workers"]);
/** An idle node's memory changes by less than this between polls. */
const calmBytes = mib;
/**
 * The minimum time between requests to release memory, which stall clients. It is shorter while new requests are
 * refused.
 */
const askEveryMs = 15_000;
const askEveryShortMs = 1500;
/** A shorter interval applies once memory has grown by this much: under load most of that is garbage. */
const grown = { bytes: 24 * mib, everyMs: 250 };
const logEveryMs = 60_000;

export interface MemoryGuardOptions {
  readonly limitBytes: number;
  /** Measures the node's memory. Null if the system does not report it. */
  readonly measure: () => NodeMemory | null;
  /** Whether a client's write is running or queued. */
  readonly isWriting: () => boolean;
  /** Called when the guard starts or stops refusing streams or requests. */
  readonly short: (shortage: Shortage) => void;
  /** Aborts the writer's current client transaction. @returns false if none is running */
  readonly endTransaction: () => boolean;
  readonly endProcess: (pid: number) => void;
  /** Ends a process if it is idle. @returns whether it is ending, for this or any other reason */
  readonly release?: (pid: number) => boolean;
  /** Asks a process to release caches and garbage. */
  readonly giveBack: (pid: number) => void;
  readonly log: (message: string, fields: object) => void;
}

export class MemoryGuard {
  readonly #options: MemoryGuardOptions;
  #timer: NodeJS.Timeout | null = null;
  #shortage: Shortage = "none";
  /** When the headroom was last short, and when the log last said so. */
  #shortMs = -Infinity;
  #loggedMs = -Infinity;
  #isIdle = false;
  #hadRequest = false;
  #askedMs = -Infinity;
  #bytes = 0;
  /** The lowest memory use since processes were last asked to release memory. */
  #minBytes = Infinity;
  #ends = 0;

  constructor(options: MemoryGuardOptions) {
    this.#options = options;
  }

  get counts(): Readonly<Record<string, number>> {
    return {
      memory_bytes: this.#options.measure()?.bytes ?? this.#bytes,
      memory_limit_bytes: this.#options.limitBytes,
      memory_ends_total: this.#ends,
    };
  }

  start(): void {
    growthWatchers.add(this.stir);
    const nextMs = this.poll(performance.now());
    if (nextMs !== null) this.#schedulePoll(nextMs);
  }

  /** Call on each client request: switches from the slow idle poll to frequent polling. */
  readonly stir = (): void => {
    this.#hadRequest = true;
    if (!this.#isIdle) return;
    this.#isIdle = false;
    // With gigabytes to spare the scheduled poll is early enough, and each request would postpone it.
    const delayMs = this.#pollDelayMs();
    if (delayMs < latestMs) this.#schedulePoll(delayMs);
  };

  stop(): void {
    growthWatchers.delete(this.stir);
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#isIdle = false;
  }

  /** Polls once and acts on the result. @returns ms until the next poll; null if memory cannot be measured */
  poll(nowMs: number): number | null {
    const memory = this.#options.measure();
    if (memory === null) return null;
    const { bytes, parts } = memory;
    const before = this.#bytes;
    this.#bytes = bytes;
    // A killed process is gone in a moment, so its memory must not cause requests to be refused.
    const wanted = this.#shortage === "requests" ? enough : short;
    const kept: PartMemory[] = [];
    for (const one of parts) {
      if (this.#isPast(wanted) && this.#options.release?.(one.pid)) this.#bytes -= one.ownBytes;
      else kept.push(one);
    }
    if (this.#isPast(over)) this.#bytes -= this.#killLargest({ bytes, parts: kept });
    const isShort = this.#judge(nowMs) === "requests";
    this.#minBytes = Math.min(this.#minBytes, bytes);
    const hasGrown = bytes - this.#minBytes > grown.bytes;
    const everyMs = hasGrown ? grown.everyMs : isShort ? askEveryShortMs : askEveryMs;
    if (this.#isPast(tight) && nowMs - this.#askedMs >= everyMs) {
      this.#askedMs = nowMs;
      this.#minBytes = bytes;
      for (const { pid, part, ownBytes } of parts) {
        if (ownBytes >= worthAsking || ownsReaders.has(part)) this.#options.giveBack(pid);
      }
    }
    // A request that arrived long ago may only start to use memory now.
    const busy = this.#options.isWriting() || parts.some(({ part }) => neverCalm.has(part));
    const calm = !this.#hadRequest && !isShort && !busy && Math.abs(bytes - before) < calmBytes;
    this.#hadRequest = false;
    return calm ? latestMs : this.#pollDelayMs();
  }

  /** Decides whether to refuse new streams or requests. */
  #judge(nowMs: number): Shortage {
    const { limitBytes, log } = this.#options;
    if (this.#isPast(short)) this.#shortMs = nowMs;
    const isSettling = this.#isPast(enough) && nowMs - this.#shortMs < settledMs;
    const shortage = isSettling ? "requests" : this.#isPast(crowded) ? "streams" : "none";
    if (shortage === this.#shortage) return shortage;
    this.#shortage = shortage;
    this.#options.short(shortage);
    if (shortage === "requests" && nowMs - this.#loggedMs > logEveryMs) {
      this.#loggedMs = nowMs;
      const fields = { all: inMegabytes(this.#bytes), limit: inMegabytes(limitBytes) };
      log("the node is close to limits.memory and refuses requests; raise the limit", fields);
    }
    return shortage;
  }

  #schedulePoll(ms: number): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#isIdle = ms === latestMs;
    this.#timer = setTimeout(() => this.start(), ms);
    this.#timer.unref();
  }

  #pollDelayMs(): number {
    const left = Math.max(0, this.#options.limitBytes - this.#bytes);
    return Math.min(latestMs, Math.max(soonestMs, left / bytesPerMs));
  }

  #isPast({ bytes, part }: Margin): boolean {
    const { limitBytes } = this.#options;
    return limitBytes - this.#bytes < Math.max(bytes, limitBytes * part);
  }

  /** Kills the largest eligible process or transaction. @returns the bytes that this will free */
  #killLargest({ bytes, parts }: NodeMemory): number {
    const { limitBytes, endTransaction, endProcess, log } = this.#options;
    const largest = parts
      .filter(({ part, ownBytes }) => ownBytes >= minBytesToKill(part, this.#isPast(critical)))
      .sort((a, b) => b.ownBytes - a.ownBytes);
    for (const one of largest) {
      if (one.part === "writer") {
        if (!endTransaction()) continue;
      } else endProcess(one.pid);
      this.#ends++;
      log("terminating a process or transaction that uses too much memory", {
        part: one.part,
        megabytes: inMegabytes(one.ownBytes),
        all: inMegabytes(bytes),
        limit: inMegabytes(limitBytes),
      });
      return one.ownBytes;
    }
    return 0;
  }
}

/** Infinity for a process that must not be killed. */
function minBytesToKill(part: PartMemory["part"], isCritical: boolean): number {
  if (part === "writer") return writerWorthEnding;
  if (part === "live" && !isCritical) return liveWorthEnding;
  return restartable.has(part) ? worthEnding : Infinity;
}

function inMegabytes(bytes: number): number {
  return Math.round(bytes / 2 ** 20);
}
