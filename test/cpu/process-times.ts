/** The CPU times of processes, as Linux reports them (proc(5)). Other systems report none. */
import { readdirSync, readFileSync } from "node:fs";

export interface ProcessTimes {
  readonly pid: number;
  readonly parent: number;
  readonly ownSeconds: number;
  /** Of the descendants that have ended and were waited for. */
  readonly reapedSeconds: number;
}

/** USER_HZ, which is the same on all architectures that Node.js supports. */
const ticksPerSecond = 100;

export function timesOf(pid: number): ProcessTimes | null {
  let stat: string;
  try {
    stat = readFileSync(`/proc/${pid}/stat`, "utf8");
  } catch {
    return null;
  }
  // The second field is the program's name, which may contain spaces and parentheses.
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  const field = (number: number): number => Number(fields[number - 3]);
  return {
    pid,
    parent: field(4),
    ownSeconds: (field(14) + field(15)) / ticksPerSecond,
    reapedSeconds: (field(16) + field(17)) / ticksPerSecond,
  };
}

export function allPids(): number[] {
  return process.platform === "linux" ? readdirSync("/proc").map(Number).filter(Boolean) : [];
}
