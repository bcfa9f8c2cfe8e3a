/** Signals a command that leads a session of its own, and the processes that it has started. */
import { readdirSync, readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

export const passedSignals = [
  "SIGINT",
  "SIGTERM",
  "SIGHUP",
  "SIGQUIT",
  "SIGUSR1",
  "SIGUSR2",
] as const;

/** @returns whether the process exists, or the group if `pid` is negative */
export function trySignal(pid: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(pid, signal);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== "ESRCH";
  }
}

/** Sends SIGTERM, and SIGKILL after `graceMs`. Returns when all have ended. */
export async function stopProcesses(leader: number, graceMs: number): Promise<void> {
  const killAtMs = performance.now() + graceMs;
  const sessions = new Set([leader]);
  const living = (): number[] =>
    process.platform === "linux" ? groupsOf(sessions) : [leader].filter((id) => trySignal(-id, 0));
  let groups = living();
  for (const group of groups) trySignal(-group, "SIGTERM");
  for (; groups.length > 0; groups = living()) {
    if (performance.now() >= killAtMs) for (const group of groups) trySignal(-group, "SIGKILL");
    await sleep(50);
  }
}

/** The process groups in these sessions, to which it adds those of children. timeout(1), for one, starts a group. */
function groupsOf(sessions: Set<number>): number[] {
  const all = readdirSync("/proc").map(Number).filter(Boolean).flatMap(statOf);
  const sessionOf = new Map(all.map(({ pid, session }) => [pid, session]));
  for (const known of sessions)
    for (const { parent, session } of all)
      if (sessionOf.get(parent) === known) sessions.add(session);
  return [...new Set(all.filter(({ session }) => sessions.has(session)).map(({ group }) => group))];
}

/** See proc_pid_stat(5). Empty if the process has ended. */
function statOf(pid: number): Record<"pid" | "parent" | "group" | "session", number>[] {
  try {
    const text = readFileSync(`/proc/${pid}/stat`, "latin1");
    const [state, parent, group, session] = text.slice(text.lastIndexOf(")") + 2).split(" ");
    // A process that is being reaped shows no group.
    if (state === "Z" || !(Number(group) > 1)) return [];
    return [{ pid, parent: Number(parent), group: Number(group), session: Number(session) }];
  } catch {
    return [];
  }
}
