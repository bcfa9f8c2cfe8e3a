/** A simulated process: its threads, signals and exit. */
import { EventEmitter } from "node:events";
import type { Rng } from "../../../../core/base/rng.ts";
import type { Endpoint } from "./connection.ts";
import type { Machine } from "./machine.ts";
import { Thread } from "./thread.ts";

export interface ProcessOptions {
  /** The path of the script, and then its arguments. */
  readonly args: readonly string[];
  readonly env: NodeJS.ProcessEnv;
  readonly cwd: string;
  /** The process is killed when this one ends. */
  readonly parent?: Process;
  /** Present if the process runs a test's program or the built-in application, rather than a part of a Patina node. */
  readonly program?: { readonly name: string; readonly isBuiltIn?: boolean };
  /** Gets what it writes to standard output (1) and standard error (2). */
  readonly print: (descriptor: number, text: string) => void;
  /** Hears of each use of something that is not simulated, even if the program catches the error. */
  readonly refused?: (error: Error) => void;
}

export interface ExitStatus {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

export class Process {
  readonly machine: Machine;
  readonly pid: number;
  readonly options: ProcessOptions;
  readonly env: NodeJS.ProcessEnv;
  readonly threads: Thread[] = [];
  readonly main: Thread;
  /** The handlers of `process.on`. */
  readonly signals = new EventEmitter();
  /** The pipes that it has inherited, by file descriptor. */
  readonly pipes = new Map<number, Endpoint>();
  cwd: string;
  status: ExitStatus | null = null;
  readonly #rng: Rng;
  readonly #watchers: ((status: ExitStatus) => void)[] = [];
  #isStopped = false;

  constructor(machine: Machine, pid: number, options: ProcessOptions, rng: Rng) {
    this.machine = machine;
    this.pid = pid;
    this.options = options;
    this.env = { ...options.env };
    this.cwd = options.cwd;
    this.#rng = rng;
    this.main = this.addThread();
  }

  get isStopped(): boolean {
    return this.#isStopped || this.machine.isPaused;
  }

  addThread(): Thread {
    const thread = new Thread(this, this.#rng.fork(String(this.threads.length)));
    this.threads.push(thread);
    return thread;
  }

  /** `watcher` is called in an event of the scheduler, when the process has released its files. */
  onExit(watcher: (status: ExitStatus) => void): void {
    this.#watchers.push(watcher);
  }

  kill(signal: NodeJS.Signals): void {
    if (signal === "SIGKILL") this.exit({ code: null, signal });
    else if (signal === "SIGSTOP" || signal === "SIGCONT") {
      this.#isStopped = signal === "SIGSTOP";
      for (const thread of this.threads) thread.wake();
    } else if (this.signals.listenerCount(signal) > 0)
      this.main.post(() => this.signals.emit(signal, signal));
    else if (signal !== "SIGWINCH") this.exit({ code: null, signal });
  }

  /** Ends the process as an uncaught exception does. */
  crash(error: unknown, text: string = String(error), code = 1): void {
    this.machine.system.uncaught(this, error);
    this.options.print(2, `${text}\n`);
    this.exit({ code, signal: null });
  }

  exit(status: ExitStatus): void {
    if (this.status !== null) return;
    this.status = status;
    const { processes, scheduler } = this.machine;
    processes.delete(this.pid);
    for (const other of processes.values())
      if (other.options.parent === this) other.kill("SIGKILL");
    for (const thread of this.threads) thread.end();
    scheduler.at(Math.max(...this.threads.map(({ nowUs }) => nowUs)), () => {
      for (const pipe of this.pipes.values()) pipe.close();
      for (const watcher of this.#watchers.splice(0)) watcher(status);
    });
  }
}
