/**
 * A small file that records what the writer process is running. It is read when a transaction is overdue, because a
 * process inside a SQLite statement cannot answer messages. The file also holds the pid, so that a process that
 * outlived its parent can be found and killed. After that comes the merge in progress, for the next process to read.
 */
import {
  closeSync,
  constants,
  existsSync,
  openSync,
  readdirSync,
  readFileSync,
  readSync,
  statSync,
  writeSync,
} from "node:fs";
import type { MergeJournal, Merging } from "../store/database/isolation.ts";
import { machineMs } from "../../base/process/clock.ts";
import { workingFileMode } from "../store/file/private-files.ts";

export interface Progress {
  readonly group: number;
  /** The index of the most recently started transaction in that group (transactions that share a commit). */
  readonly member: number;
  /** Whether that group is finished and the store is running one of the node's own commands. */
  readonly job: boolean;
  /** When that work began, by `machineMs`. For jobs, when the first one after a group began. */
  readonly sinceMs: number;
}

/** Group, member, job flag, start time and pid, as 64-bit floats. */
const fieldCount = 5;
const bytes = fieldCount * 8;

export class ProgressWriter implements MergeJournal {
  readonly interrupted: Merging | null;
  readonly #file: number;
  readonly #fields = new Float64Array(fieldCount);
  readonly #bytes = new Uint8Array(this.#fields.buffer);

  constructor(path: string) {
    this.#file = openSync(path, "r+");
    this.interrupted = readMerging(path);
    this.#fields[4] = process.pid;
    this.at(0, 0);
  }

  at(group: number, member: number): void {
    this.#fields[0] = group;
    this.#fields[1] = member;
    this.#fields[2] = 0;
    this.#write();
  }

  /** Records that one of the node's own commands begins. */
  atJob(): void {
    if (this.#fields[2] === 1) return;
    this.#fields[2] = 1;
    this.#write();
  }

  merging(merging: Merging | null): void {
    const line = merging === null ? "\n" : lineOf(merging);
    try {
      writeSync(this.#file, line, bytes, "latin1");
    } catch {
      // The disk is full, which the merge reports.
    }
  }

  #write(): void {
    this.#fields[3] = machineMs();
    writeSync(this.#file, this.#bytes, 0, bytes, 0);
  }
}

function lineOf({ exits, versions }: Merging): string {
  let line = String(exits);
  for (const key of versions) line += ` ${key}`;
  return `${line}\n`;
}

/** The merge that the writer process is running, or was running when it ended. */
export function readMerging(path: string): Merging | null {
  const text = existsSync(path) ? readFileSync(path).toString("latin1", bytes) : "";
  const [exits, ...versions] = /^\d+( .*)?(?=\n)/.exec(text)?.[0].split(" ") ?? [];
  return exits === undefined ? null : { versions, exits: Number(exits) };
}

/** Call when the node itself ends the writer process: a disk that hangs is no fault of the versions being merged. */
export function discardMerging(path: string): void {
  try {
    const file = openSync(path, "r+");
    try {
      writeSync(file, "\n", bytes, "latin1");
    } finally {
      closeSync(file);
    }
  } catch {
    // The versions stay under suspicion, as after a crash.
  }
}

/** Resets the file, except for an interrupted merge, when a node starts. @throws file system errors */
export function beginProgress(path: string): void {
  killOrphan(path);
  const file = openSync(path, constants.O_WRONLY | constants.O_CREAT, workingFileMode);
  writeSync(file, new Uint8Array(bytes), 0, bytes, 0);
  closeSync(file);
}

export function readProgress(path: string): Progress {
  const fields = new Float64Array(fieldCount);
  const file = openSync(path, "r");
  try {
    readSync(file, new Uint8Array(fields.buffer), 0, bytes, 0);
  } finally {
    closeSync(file);
  }
  const [group, member, job, sinceMs] = fields as unknown as [number, number, number, number];
  return { group, member, job: job === 1, sinceMs };
}

/**
 * A writer process exits with its parent unless it is stuck in a SQLite statement. Such an orphan holds the database
 * lock and nobody needs its result, so it is killed. The caller must know that no node runs on this database.
 */
function killOrphan(path: string): void {
  let pid: number;
  try {
    const text = readFileSync(path);
    if (text.length < bytes) return;
    pid = text.readDoubleLE(bytes - 8);
    const words = readFileSync(`/proc/${pid}/cmdline`, "utf8");
    if (!/runtime.(engine.)?writer/.test(words)) return;
    // A copy of a running node's folder names that node's writer process.
    if (!hasOpen(pid, path)) return;
  } catch {
    // No such file, or no such process.
    return;
  }
  try {
    process.kill(pid, "SIGKILL");
  } catch {
    // The process has just exited.
  }
}

function hasOpen(pid: number, path: string): boolean {
  const { dev, ino } = statSync(path, { bigint: true });
  return readdirSync(`/proc/${pid}/fd`).some((fd) => {
    const open = statSync(`/proc/${pid}/fd/${fd}`, { bigint: true, throwIfNoEntry: false });
    return open?.dev === dev && open.ino === ino;
  });
}
