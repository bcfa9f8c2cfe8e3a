/**
 * Marks the command of `patina lock` with a random number that its descendants inherit. That reveals a daemon whose parent has
 * ended. The number is passed in two ways, since a daemon may clear its environment, and a nested `patina lock` replaces the limit.
 */
import { spawnSync } from "node:child_process";
import { randomInt } from "node:crypto";
import { fileLockLimitOf, hasVariable } from "../../base/process/process-table.ts";

export const newMark = (): number => randomInt(2 ** 32, 2 ** 48);

export const variableOf = (mark: number): string => `_PATINA_LOCK_${mark}`;

/** Linux passes the limit on file locks (RLIMIT_LOCKS) to children, but has not enforced it since 2.4.25. */
export function withMarkedLimit(command: readonly string[], mark: number): readonly string[] {
  const options = [`--locks=${mark}:`, "--"];
  // prlimit may be missing, or the hard limit too low.
  const { status } = spawnSync("prlimit", [...options, "prlimit", "--help"], { stdio: "ignore" });
  return status === 0 ? ["prlimit", ...options, ...command] : command;
}

export function hasMark(pid: number, mark: number): boolean {
  return hasVariable(pid, variableOf(mark)) || (fileLockLimitOf(pid) === mark && maySignal(pid));
}

/** Waiting for a daemon of another user, which cannot be stopped, would never end. */
function maySignal(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
}
