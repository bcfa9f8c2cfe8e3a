/** CPU and memory use of processes and their children, as reported by Linux. */
import { readFileSync } from "node:fs";
import { childrenOf } from "../../runtime/base/process/memory-use.ts";

const ticksPerSecond = 100;

export interface ProcessUse {
  /** Seconds of CPU so far. */
  readonly cpuSeconds: number;
  /** Proportional set size: pages shared by n processes count 1/n. */
  readonly pssBytes: number;
  /** Resident set size, as `top` shows it: pages shared by n processes count n times. */
  readonly rssBytes: number;
  readonly processes: number;
}

/** The use of a process and all its descendants. Processes that exit meanwhile count as zero. */
export function useOf(pid: number): ProcessUse {
  let [cpuSeconds, pssBytes, rssBytes, processes] = [0, 0, 0, 0];
  for (const one of [pid, ...descendants(pid)]) {
    try {
      cpuSeconds += cpuOf(one);
      const memory = memoryOf(one);
      pssBytes += memory.pssBytes;
      rssBytes += memory.rssBytes;
      processes++;
    } catch {
      continue;
    }
  }
  return { cpuSeconds, pssBytes, rssBytes, processes };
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

/** Like `cpuOfTree`, divided. */
export function cpuByPart(pid: number): Record<"mainThread" | "otherThreads" | "children", number> {
  const mainNs = Number.parseInt(readFileSync(`/proc/${pid}/task/${pid}/schedstat`, "latin1"), 10);
  const own = cpuOf(pid);
  return {
    mainThread: mainNs / 1e9,
    otherThreads: own - mainNs / 1e9,
    children: cpuOfTree(pid) - own,
  };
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
export function memoryOf(pid: number): Pick<ProcessUse, "pssBytes" | "rssBytes"> {
  const rollup = readFileSync(`/proc/${pid}/smaps_rollup`, "latin1");
  const kib = (line: RegExp): number => Number(line.exec(rollup)?.[1] ?? 0);
  return { pssBytes: kib(/^Pss:\s+(\d+)/m) * 1024, rssBytes: kib(/^Rss:\s+(\d+)/m) * 1024 };
}

/** All descendants of a process. */
export function descendants(pid: number): number[] {
  return childrenOf(pid).flatMap((child) => [child, ...descendants(child)]);
}
