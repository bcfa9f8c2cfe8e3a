/**
 * Marks the command of `patina lock` with a random number that its descendants inherit. That reveals a daemon whose parent has
 * ended. The number is passed in a variable and as a resource limit, since a daemon may clear its environment or reset its limits.
 */
import { spawnSync } from "node:child_process";
import { randomInt } from "node:crypto";
import { hasVariable, softLimitsOf } from "../../base/process/process-table.ts";

/** Limits that have no effect when they are this large (getrlimit(2)), with their names in prlimit and in /proc. */
const spareLimits = [
  ["locks", "file locks"],
  ["rttime", "realtime timeout"],
  ["rss", "resident set"],
] as const;

export const newMark = (): number => randomInt(2 ** 47, 2 ** 48);

export const variableOf = (mark: number): string => `_PATINA_LOCK_${mark}`;

export function withMarkedLimit(command: readonly string[], mark: number): readonly string[] {
  // A limit that is set already may be the mark of an outer `patina lock`.
  const own = softLimitsOf(process.pid);
  const [free] = spareLimits.find(([, name]) => own.get(name) === "unlimited") ?? [];
  if (free === undefined) return command;
  const options = [`--${free}=${mark}:`, "--"];
  const { status } = spawnSync("prlimit", [...options, "prlimit", "--help"], { stdio: "ignore" });
  return status === 0 ? ["prlimit", ...options, ...command] : command;
}

export function hasMark(pid: number, mark: number): boolean {
  if (hasVariable(pid, variableOf(mark))) return true;
  return [...softLimitsOf(pid).values()].includes(String(mark)) && maySignal(pid);
}

/** Waiting for a daemon of another user, which cannot be stopped, would never end. */
function maySignal(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
}
