/** Describes the machine's processes, from Linux's /proc or else from ps(1). */
import { spawnSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";

export const hasProc = existsSync("/proc/self/stat");

type ProcessIds = Record<"pid" | "parent" | "group" | "session", number>;

/** Empty if there is no such process; null if the system cannot tell. */
export function commandLineOf(pid: number): string[] | null {
  if (!hasProc) return ps("-ww", "-o", "args=", "-p", String(pid))?.flat() ?? null;
  return read(pid, "cmdline").split("\0").filter(Boolean);
}

/** Whether the process was started with this environment variable. False without /proc, and for other users' processes. */
export function hasVariable(pid: number, name: string): boolean {
  return `\0${read(pid, "environ")}`.includes(`\0${name}=`);
}

/** By name, such as `open files`. Empty without /proc. */
export function softLimitsOf(pid: number): Map<string, string> {
  const lines = read(pid, "limits").matchAll(/^Max (.+?) +(\d+|unlimited) /gm);
  return new Map(Array.from(lines, ([, name = "", soft = ""]) => [name, soft]));
}

/** Null if the system cannot tell. macOS's ps shows no sessions, so without /proc each group counts as one. */
export function livingProcesses(): ProcessIds[] | null {
  const rows = hasProc
    ? readdirSync("/proc").map(Number).filter(Boolean).map(statOf)
    : ps("-A", "-o", "pid=", "-o", "stat=", "-o", "ppid=", "-o", "pgid=");
  if (rows === null) return null;
  return rows.flatMap(([pid, state = "", parent, group, session = group]) =>
    // A process that is being reaped shows no group.
    state.startsWith("Z") || !(Number(group) > 1)
      ? []
      : {
          pid: Number(pid),
          parent: Number(parent),
          group: Number(group),
          session: Number(session),
        },
  );
}

/** The fields of proc_pid_stat(5), without the program's name. */
function statOf(pid: number): string[] {
  const text = read(pid, "stat");
  return [String(pid), ...text.slice(text.lastIndexOf(")") + 2).split(" ", 4)];
}

function read(pid: number, file: string): string {
  try {
    return readFileSync(`/proc/${pid}/${file}`, "utf8");
  } catch {
    // The process has ended.
    return "";
  }
}

/** The words of each line; null if ps is missing or fails. */
function ps(...args: string[]): string[][] | null {
  const { status, stdout, stderr } = spawnSync("ps", args, { encoding: "utf8", timeout: 5000 });
  // It exits with 1, silently, if no process matches.
  if (status === null || (status !== 0 && stderr !== "")) return null;
  return stdout.split("\n").map((line) => line.match(/\S+/g) ?? []);
}

/** Compares inodes, because a process in a container sees other files under the same paths. Needs `/proc`. */
export function seesSameFile(pid: number | string, path: string): boolean {
  try {
    const [here, there] = [statSync(path), statSync(`/proc/${pid}/root${path}`)];
    return here.dev === there.dev && here.ino === there.ino;
  } catch {
    return false;
  }
}
