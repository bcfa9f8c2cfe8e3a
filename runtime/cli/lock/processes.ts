/** Signals the command of `patina lock`, which leads a POSIX session of its own, and the processes that it has started. */
import { accessSync, constants, statSync } from "node:fs";
import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { livingProcesses } from "../../base/process/process-table.ts";
import { hasMark } from "./mark.ts";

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

/** Why execvp(3) would fail, with a shell's exit code for that; null if the program can be run. */
export function whyNotRunnable(program: string): [code: number, why: string] | null {
  const folders = program.includes("/")
    ? [""]
    : (process.env["PATH"] ?? "/bin:/usr/bin").split(":");
  let exists = false;
  for (const path of folders.map((folder) => resolve(folder, program)))
    try {
      const isFile = statSync(path).isFile();
      exists = true;
      accessSync(path, constants.X_OK);
      if (isFile) return null;
    } catch {
      // The next folder may have it.
    }
  return exists ? [126, `not executable: ${program}`] : [127, `no such program: ${program}`];
}

/**
 * Sends SIGTERM, and SIGKILL after `graceMs`. Returns when all have ended.
 * @param mark see `trackSessions`
 */
export async function stopProcesses(
  sessions: Set<number>,
  graceMs: number,
  mark?: number,
): Promise<void> {
  const killAtMs = performance.now() + graceMs;
  let groups = trackSessions(sessions, mark);
  for (const group of groups) trySignal(-group, "SIGTERM");
  for (; groups.length > 0; groups = trackSessions(sessions, mark)) {
    if (performance.now() >= killAtMs) for (const group of groups) trySignal(-group, "SIGKILL");
    await sleep(50);
  }
}

/**
 * Adds the sessions that children have started, and removes those that have ended, since their ids may be used again.
 * @param mark if given, also adds the sessions of the processes that have it
 * @returns their process groups. timeout(1), for one, starts a group.
 */
export function trackSessions(sessions: Set<number>, mark?: number): number[] {
  const all = livingProcesses();
  if (all === null) return [...sessions].filter((id) => trySignal(-id, 0));
  const sessionOf = new Map(all.map(({ pid, session }) => [pid, session]));
  if (mark !== undefined)
    for (const { pid, session } of all) if (hasMark(pid, mark)) sessions.add(session);
  for (const known of sessions)
    for (const { parent, session } of all)
      if (sessionOf.get(parent) === known) sessions.add(session);
  const living = new Set(sessionOf.values());
  for (const known of sessions) if (!living.has(known)) sessions.delete(known);
  return [...new Set(all.filter(({ session }) => sessions.has(session)).map(({ group }) => group))];
}
