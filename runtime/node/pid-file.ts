/**
 * The pid file of a running agent, beside its database, for `patina tls rotate` and for people. The second line holds
 * the outcome of the last reload.
 */
import { readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { unlessThrown } from "../../core/base/unless-thrown.ts";
import { commandLineOf } from "../base/process/process-table.ts";
import { processExists } from "../base/process/exists.ts";
import { workingFileMode } from "../engine/store/file/private-files.ts";

export interface ReloadOutcome {
  /** One line per change. */
  readonly changes: readonly string[];
  /** Why nothing was changed; null on success. */
  readonly error: string | null;
}

export interface NotedReload extends ReloadOutcome {
  /** Counts the reloads of this process, from 1. */
  readonly count: number;
}

function pidPath(dbPath: string): string {
  return `${dbPath}.pid`;
}

/** The pid in the file, if that process is running. */
export function runningPid(dbPath: string): number | null {
  const pid = notedPid(dbPath);
  return pid !== null && isRunning(pid) ? pid : null;
}

/** The pid in the file, which a killed node leaves behind. */
export function notedPid(dbPath: string): number | null {
  const pid = unlessThrown(() => Number.parseInt(readFileSync(pidPath(dbPath), "utf8"), 10), 0);
  return Number.isSafeInteger(pid) && pid > 0 ? pid : null;
}

/** Pids are reused, so on systems that expose a process's command line it must also be an agent's. */
function isRunning(pid: number): boolean {
  const words = commandLineOf(pid);
  return words === null ? processExists(pid) : words.includes("agent");
}

/** Ignores write errors: opening the database reports the cause. */
export function writePid(dbPath: string): void {
  write(dbPath, `${process.pid}\n`);
}

export function noteReload(dbPath: string, outcome: ReloadOutcome): void {
  const count = (lastReload(dbPath, process.pid)?.count ?? 0) + 1;
  const noted: NotedReload = { count, ...outcome };
  write(dbPath, `${process.pid}\n${JSON.stringify(noted)}\n`);
}

/** The outcome of that process's last reload. Null if there was none, or if the file names another process. */
export function lastReload(dbPath: string, pid: number): NotedReload | null {
  try {
    const [first, second = ""] = readFileSync(pidPath(dbPath), "utf8").split("\n");
    return first === String(pid) && second !== "" ? (JSON.parse(second) as NotedReload) : null;
  } catch {
    return null;
  }
}

/** Removes the file, unless another process has taken it over. */
export function removePid(dbPath: string): void {
  const path = pidPath(dbPath);
  try {
    if (Number.parseInt(readFileSync(path, "utf8"), 10) === process.pid) rmSync(path);
  } catch {
    // The file was already removed.
  }
}

/** Writes atomically: a reader sees the whole old text or the whole new one. */
function write(dbPath: string, text: string): void {
  const path = pidPath(dbPath);
  try {
    writeFileSync(`${path}-new`, text, { mode: workingFileMode });
    renameSync(`${path}-new`, path);
  } catch {
    // Ignore the error: opening the database reports its cause.
  }
}
