/**
 * Adds up the CPU time of a test worker and of all processes below it. The kernel's own sum lacks the processes that
 * outlive their parents, such as the writer of a killed node. Samples lack the short ones. Both are lower bounds, so
 * the larger one counts.
 */
import type { ProcessTimes } from "./process-times.ts";

interface Seen {
  times: ProcessTimes;
  /** Includes those that have ended or have got another parent. */
  readonly children: Seen[];
}

function secondsOf({ times, children }: Seen): number {
  const sampled = children.reduce((sum, child) => sum + secondsOf(child), 0);
  return times.ownSeconds + Math.max(times.reapedSeconds, sampled);
}

export class CpuMeter {
  readonly #root: number;
  readonly #read: (pid: number) => ProcessTimes | null;
  /** Null stands for a process that is not below the root, and is not read again. */
  #running = new Map<number, Seen | null>();
  /** Kept after they end, since a worker may end before its file is reported. */
  readonly #workers = new Map<number, Seen>();
  readonly #taken = new Map<number, ProcessTimes>();

  /** @param root the parent of the workers */
  constructor(root: number, read: (pid: number) => ProcessTimes | null) {
    this.#root = root;
    this.#read = read;
  }

  sample(pids: readonly number[]): void {
    const before = this.#running;
    this.#running = new Map();
    for (const pid of pids) this.#visit(pid, before);
  }

  /** The seconds that a worker and its processes have used since the last call for it. */
  take(worker: ProcessTimes): number {
    const last = this.#taken.get(worker.pid);
    this.#taken.set(worker.pid, worker);
    const times = {
      ...worker,
      ownSeconds: worker.ownSeconds - (last?.ownSeconds ?? 0),
      reapedSeconds: worker.reapedSeconds - (last?.reapedSeconds ?? 0),
    };
    return secondsOf({ times, children: this.#workers.get(worker.pid)?.children.splice(0) ?? [] });
  }

  #visit(pid: number, before: ReadonlyMap<number, Seen | null>): Seen | null {
    const visited = this.#running.get(pid);
    if (visited !== undefined) return visited;
    let seen = before.get(pid) ?? null;
    const times = before.get(pid) === null ? null : this.#read(pid);
    if (seen !== null) seen.times = times ?? seen.times;
    else if (times?.parent === this.#root) {
      seen = { times, children: [] };
      this.#workers.set(pid, seen);
      // A long run uses a process id more than once.
      if (times.ownSeconds < (this.#taken.get(pid)?.ownSeconds ?? 0)) this.#taken.delete(pid);
    } else if (times !== null) {
      const parent = this.#visit(times.parent, before);
      parent?.children.push((seen = { times, children: [] }));
    }
    this.#running.set(pid, seen);
    return seen;
  }
}
