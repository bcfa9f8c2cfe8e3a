/**
 * Holds a node to the memory that it may take, whatever takes it. Sizes that are known before are bounded where they
 * arise (`config/memory.ts`). What a query, a live query or a transaction will need nobody can tell before: so it
 * is looked at what all processes have. Near the limit nobody is let in; nearer still, the process that has most is
 * ended, of those whose end loses nothing. Whoever waited for it is answered with the reason.
 */
import type { NodeMemory, PartMemory } from "../process/memory-use.ts";

/** What is left of the limit when something is done: this much, and at least this part of it. */
interface Margin {
  readonly bytes: number;
  readonly part: number;
}
const mib = 1024 * 1024;
/** All are asked to give back what they only keep… */
const tight: Margin = { bytes: 72 * mib, part: 0.3 };
/** …nobody is let in, until there is room again… */
const short: Margin = { bytes: 40 * mib, part: 0.15 };
const enough: Margin = { bytes: 52 * mib, part: 0.2 };
/** …and something is ended. */
const over: Margin = { bytes: 30 * mib, part: 0.11 };
/** A process has little to give back below this. */
const worthAsking = 40 * mib;
/** A process that has less than this is not the reason. The writer has some for itself. */
const worthEnding = 16 * mib;
const writerWorthEnding = 80 * mib;
/** A process may take about so much in a millisecond: a look comes before that could matter. */
const bytesPerMs = mib;
const soonestMs = 20;
const latestMs = 10_000;
/** Those work for clients as long as they are there; API workers are asked without this process. */
const neverCalm: ReadonlySet<string> = new Set(["readers", "live", "workers"]);
/** Where nothing is asked of the node, it changes by less than this. */
const calmBytes = mib;
/** That is asked so often at the most, as clients wait meanwhile: seldom, and oftener where they are not let in. */
const askEveryMs = 15_000;
const askEveryShortMs = 1500;

export interface MemoryGuardOptions {
  readonly limitBytes: number;
  /** Null: the system does not tell. */
  readonly look: () => NodeMemory | null;
  /** The writer is at something for a client, or will be. */
  readonly isWriting: () => boolean;
  /** Nobody is to be let in, or everybody again. */
  readonly short: (isShort: boolean) => void;
  /** Ends what the writer does for a client. @returns false: it does nothing of the kind */
  readonly endTransaction: () => boolean;
  readonly endProcess: (pid: number) => void;
  /** Has a process give back what it only keeps. */
  readonly giveBack: (pid: number) => void;
  readonly log: (message: string, fields: object) => void;
}

export class MemoryGuard {
  readonly #options: MemoryGuardOptions;
  #timer: NodeJS.Timeout | null = null;
  #isShort = false;
  #isCalm = false;
  #isStirred = false;
  #askedMs = -Infinity;
  #bytes = 0;
  #ends = 0;

  constructor(options: MemoryGuardOptions) {
    this.#options = options;
  }

  /** For the metrics. */
  get counts(): Readonly<Record<string, number>> {
    return {
      memory_bytes: this.#options.look()?.bytes ?? this.#bytes,
      memory_limit_bytes: this.#options.limitBytes,
      memory_ends_total: this.#ends,
    };
  }

  start(): void {
    const nextMs = this.look(performance.now());
    if (nextMs !== null) this.#later(nextMs);
  }

  /** A client has asked for something: from now on it is looked as often as it may matter. */
  stir(): void {
    this.#isStirred = true;
    if (this.#isCalm) this.#later(this.#soonMs());
  }

  stop(): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#isCalm = false;
  }

  /** @returns when to look again, in ms; null: there is nothing to see. */
  look(nowMs: number): number | null {
    const memory = this.#options.look();
    if (memory === null) return null;
    const { bytes, parts } = memory;
    const before = this.#bytes;
    this.#bytes = bytes;
    // What has been ended is gone in a moment: nobody is kept out for it.
    if (this.#isPast(over)) this.#bytes -= this.#end(memory);
    const isShort = this.#isPast(this.#isShort ? enough : short);
    if (isShort !== this.#isShort) {
      this.#isShort = isShort;
      this.#options.short(isShort);
    }
    const everyMs = isShort ? askEveryShortMs : askEveryMs;
    if (this.#isPast(tight) && nowMs - this.#askedMs >= everyMs) {
      this.#askedMs = nowMs;
      for (const { pid, ownBytes } of parts) {
        if (ownBytes >= worthAsking) this.#options.giveBack(pid);
      }
    }
    // What was asked long ago may only begin to grow now.
    const busy = this.#options.isWriting() || parts.some(({ part }) => neverCalm.has(part));
    const calm = !this.#isStirred && !isShort && !busy && Math.abs(bytes - before) < calmBytes;
    this.#isStirred = false;
    return calm ? latestMs : this.#soonMs();
  }

  #later(ms: number): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#isCalm = ms === latestMs;
    this.#timer = setTimeout(() => this.start(), ms);
    this.#timer.unref();
  }

  #soonMs(): number {
    const left = Math.max(0, this.#options.limitBytes - this.#bytes);
    return Math.min(latestMs, Math.max(soonestMs, left / bytesPerMs));
  }

  #isPast({ bytes, part }: Margin): boolean {
    const { limitBytes } = this.#options;
    return limitBytes - this.#bytes < Math.max(bytes, limitBytes * part);
  }

  /** @returns how much less there will be */
  #end({ bytes, parts }: NodeMemory): number {
    const { limitBytes, endTransaction, endProcess, log } = this.#options;
    const largest = parts
      .filter(({ part, ownBytes }) => ownBytes >= leastOf(part))
      .sort((a, b) => b.ownBytes - a.ownBytes);
    for (const one of largest) {
      if (one.part === "writer") {
        if (!endTransaction()) continue;
      } else endProcess(one.pid);
      this.#ends++;
      log("a part of the node takes too much memory and is ended", {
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

/** Those are ended that are started again, and whose work is done again or refused. */
function leastOf(part: PartMemory["part"]): number {
  if (part === "writer") return writerWorthEnding;
  return part === "readers" || part === "live" ? worthEnding : Infinity;
}

function inMegabytes(bytes: number): number {
  return Math.round(bytes / 2 ** 20);
}
