/**
 * Measures CPU contention: how long this thread waits for a core when it is runnable. On an overloaded machine, each
 * packet and wake-up costs many times more than on an idle one, so work that can be batched is delayed. Linux reports a
 * thread's wait time (schedstat). Elsewhere late timers serve as a rougher signal.
 *
 * A machine with idle time left does not count as busy. When many processes wake for the same event, as a cluster's
 * nodes on one machine do, they wait for each other although the cores are idle soon after. Batching would only add to
 * that delay.
 */
import { openSync, readSync } from "node:fs";
import { availableParallelism, cpus } from "node:os";

/** Waits up to this long count as no contention. On an idle machine they are half as long. */
const calmWaitMs = 0.3;
/** An average wait this long means that the cores are saturated. */
const busyWaitMs = 1;
/** Cores that are idle for this fraction of the time can keep up. With no idle time they cannot. */
const calmIdlePart = 0.1;
/** The minimum interval between reads of the system's counters. */
const pollEveryMs = 250;
/** The minimum number of waits in a sample. */
const minWaits = 8;

/** Timers are this late even on an idle machine, because they count whole milliseconds. */
const calmLateMs = 3;
const busyLateMs = 11;
/** Caps a single sample, so that one long pause has little effect and soon decays. */
const maxBusy = 1.5;
/** Without new samples, the estimate halves in this time. */
const halfLifeMs = 2000;

/** A thread's waits for a core since it started. */
export interface Waits {
  readonly ms: number;
  readonly count: number;
}

/** The total idle time of all cores since boot, in ms. */
type Idle = () => number | null;

const cores = cpus().length;
/** Idle time means nothing if this process may not use all cores. */
const hasAll = availableParallelism() === cores;

export class Contention {
  readonly #now: () => number;
  readonly #waits: () => Waits | null;
  readonly #idle: Idle;
  #idleMs: number | null;
  #seen: Waits | null;
  #sampledMs: number;
  /** Smoothed contention, from the system's counters or from late timers: 0 to 1. */
  #busy = 0;
  #busyMs = 0;

  /**
   * @param now a monotonic clock, in ms.
   * @param waits this thread's waits; returns null if the system does not report them.
   */
  constructor(
    now: () => number = () => performance.now(),
    waits: () => Waits | null = waitsOfThisThread,
    idle: Idle = idleOfThisMachine,
  ) {
    this.#now = now;
    this.#waits = waits;
    this.#idle = idle;
    this.#seen = waits();
    this.#idleMs = this.#seen === null ? null : idle();
    this.#sampledMs = now();
  }

  /** Records how late a timer fired. */
  late(ms: number): void {
    if (this.#seen !== null) return;
    // As TCP smooths round trips (RFC 6298, section 2): one late timer changes little.
    this.#addSample((ms - calmLateMs) / (busyLateMs - calmLateMs), 1 / 8);
  }

  /** From 0 on an idle machine to 1 on a saturated one. */
  get busy(): number {
    const nowMs = this.#now();
    if (this.#seen !== null && nowMs - this.#sampledMs >= pollEveryMs) this.#sample(nowMs);
    return Math.min(1, Math.max(0, this.#busy * this.#decayFactor(nowMs)));
  }

  #sample(nowMs: number): void {
    const pastMs = nowMs - this.#sampledMs;
    this.#sampledMs = nowMs;
    const idleMs = this.#idle();
    const idlePart =
      idleMs === null || this.#idleMs === null ? 0 : (idleMs - this.#idleMs) / pastMs / cores;
    this.#idleMs = idleMs;
    const before = this.#seen;
    const waits = this.#waits();
    if (before === null || waits === null || waits.count - before.count < minWaits) return;
    this.#seen = waits;
    const waitMs = (waits.ms - before.ms) / (waits.count - before.count);
    const taken = Math.max(0, 1 - idlePart / calmIdlePart);
    const waited = Math.min(maxBusy, (waitMs - calmWaitMs) / (busyWaitMs - calmWaitMs));
    this.#addSample(waited * taken, 1 / 4);
  }

  #addSample(busy: number, weight: number): void {
    const nowMs = this.#now();
    const known = this.#busy * this.#decayFactor(nowMs);
    this.#busy = known + (Math.min(maxBusy, busy) - known) * weight;
    this.#busyMs = nowMs;
  }

  #decayFactor(nowMs: number): number {
    return 2 ** ((this.#busyMs - nowMs) / halfLifeMs);
  }
}

/** Files in /proc stay open as long as the thread runs, because opening one takes several times as long as reading it. */
const openFiles = new Map<string, number>();
const line = Buffer.alloc(128);

function readFields(path: string): string[] {
  const file = openFiles.get(path) ?? openSync(path, "r");
  openFiles.set(path, file);
  return line.toString("latin1", 0, readSync(file, line, 0, line.length, 0)).split(" ");
}

/** Null if the system does not report them. Linux: proc(5), /proc/pid/schedstat. */
export function waitsOfThisThread(): Waits | null {
  try {
    const [, waitedNs, count] = readFields("/proc/thread-self/schedstat");
    const waits = { ms: Number(waitedNs) / 1e6, count: Number(count) };
    return waits.count > 0 ? waits : null;
  } catch {
    return null;
  }
}

/** Null if the system does not report it. Linux: proc(5), /proc/uptime. */
function idleOfThisMachine(): number | null {
  if (!hasAll) return null;
  try {
    const [, idle] = readFields("/proc/uptime");
    return Number(idle) * 1000;
  } catch {
    return null;
  }
}
