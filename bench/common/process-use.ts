/** CPU and memory use of processes and their children, as reported by Linux. */
import { globSync, readFileSync } from "node:fs";
import { childrenOf } from "../../runtime/base/process/memory-use.ts";

const ticksPerSecond = 100;

export interface ProcessUse {
  /** Seconds of CPU so far. */
  readonly cpuSeconds: number;
  /** Proportional set size: pages shared by n processes count 1/n. */
  readonly pssBytes: number;
  /** Resident set size, as `top` shows it: pages shared by n processes count n times. */
  readonly rssBytes: number;
  /** Memory that no file backs. */
  readonly privateBytes: number;
  readonly processes: number;
}

/** The use of a process and all its descendants. Processes that exit meanwhile count as zero. */
export function useOf(pid: number): ProcessUse {
  let [cpuSeconds, pssBytes, rssBytes, privateBytes, processes] = [0, 0, 0, 0, 0];
  for (const one of [pid, ...descendants(pid)]) {
    try {
      cpuSeconds += cpuOf(one);
      const memory = memoryOf(one);
      pssBytes += memory.pssBytes;
      rssBytes += memory.rssBytes;
      privateBytes += memory.privateBytes;
      processes++;
    } catch {
      continue;
    }
  }
  return { cpuSeconds, pssBytes, rssBytes, privateBytes, processes };
}

/**
 * CPU seconds of a process and all its descendants. Cheaper than `useOf`, which also reads memory.
 */
export function cpuOfTree(pid: number): number {
  let cpuSeconds = 0;
  for (const one of [pid, ...descendants(pid)]) {
    try {
      cpuSeconds += cpuOf(one);
    } catch {
      continue;
    }
  }
  return cpuSeconds;
}

/** Like `cpuOfTree`, but keeps the time of descendants that have ended, so that it does not fall. */
export function cpuOfTreeAndEnded(pid: number): number {
  let cpuSeconds = 0;
  for (const one of [pid, ...descendants(pid)]) {
    try {
      cpuSeconds += cpuOf(one) + cpuOfEnded(one);
    } catch {
      continue;
    }
  }
  return cpuSeconds;
}

export interface ThreadUse {
  readonly cpuMs: number;
  readonly wakeUps: number;
}

type Threads = ReadonlyMap<string, ThreadUse>;

/** Each thread of these processes and their descendants. A thread's time is exact; a process's has steps of 10 ms. */
export function threadsOf(pids: readonly number[]): Threads {
  const threads = new Map<string, ThreadUse>();
  const all = pids.flatMap((pid) => [pid, ...descendants(pid)]);
  for (const thread of all.flatMap((pid) => globSync(`/proc/${pid}/task/*`))) {
    try {
      const ns = Number.parseInt(readFileSync(`${thread}/schedstat`, "latin1"), 10);
      const status = readFileSync(`${thread}/status`, "latin1");
      const wakeUps = Number(/^voluntary_ctxt_switches:\s+(\d+)/m.exec(status)?.[1]);
      threads.set(thread, { cpuMs: ns / 1e6, wakeUps });
    } catch {
      continue;
    }
  }
  return threads;
}

/** The sum over all threads. Those that have ended meanwhile are not counted. */
export function usedSince(before: Threads, now: Threads): ThreadUse {
  const used = { cpuMs: 0, wakeUps: 0 };
  for (const [thread, { cpuMs, wakeUps }] of now) {
    used.cpuMs += cpuMs - (before.get(thread)?.cpuMs ?? 0);
    used.wakeUps += wakeUps - (before.get(thread)?.wakeUps ?? 0);
  }
  return used;
}

/** For one process, without its descendants. */
export function cpuOf(pid: number): number {
  return cpuAt(pid, 11);
}

/** For the children of a process that have ended. */
export function cpuOfEnded(pid: number): number {
  return cpuAt(pid, 13);
}

/** @param field that of the user time; the system time follows it. */
function cpuAt(pid: number, field: number): number {
  const stat = readFileSync(`/proc/${pid}/stat`, "latin1");
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  return (Number(fields[field]) + Number(fields[field + 1])) / ticksPerSecond;
}

/** For one process, without its descendants. */
export function memoryOf(pid: number): Pick<ProcessUse, "pssBytes" | "rssBytes" | "privateBytes"> {
  const rollup = readFileSync(`/proc/${pid}/smaps_rollup`, "latin1");
  const kib = (line: RegExp): number => Number(line.exec(rollup)?.[1] ?? 0);
  return {
    pssBytes: kib(/^Pss:\s+(\d+)/m) * 1024,
    rssBytes: kib(/^Rss:\s+(\d+)/m) * 1024,
    privateBytes: kib(/^Pss_Anon:\s+(\d+)/m) * 1024,
  };
}

/** All descendants of a process. */
export function descendants(pid: number): number[] {
  return childrenOf(pid).flatMap((child) => [child, ...descendants(child)]);
}
