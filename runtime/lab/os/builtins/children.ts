/** Simulates `node:child_process` and `node:worker_threads`. The only program that a simulated machine can start is Node.js. */
import type { SpawnOptions } from "node:child_process";
import { EventEmitter } from "node:events";
import { Readable } from "node:stream";
import { pathToFileURL } from "node:url";
import { Endpoint, localDelayUs } from "../kernel/connection.ts";
import { costs } from "../kernel/costs.ts";
import { notSimulated, systemError } from "../kernel/errors.ts";
import type { Process } from "../kernel/process.ts";
import { acting, type Thread } from "../kernel/thread.ts";
import { Socket } from "./net.ts";

export const execPath = "/usr/bin/node";

class ChildProcess extends EventEmitter {
  readonly stdio: (Socket | null)[] = [];
  readonly stdout = Readable.from([]);
  readonly stderr = Readable.from([]);
  readonly send = notSimulated("passing a connection to another process");
  readonly #child: Process | undefined;

  constructor(command: readonly string[], { env, stdio }: SpawnOptions) {
    super();
    const thread = acting();
    const { machine, process: parent } = thread;
    // What precedes Node.js is `setpriv`, which ties a child to its parent. Here every child is tied.
    const at = command.indexOf(execPath);
    if (at < 0) {
      thread.post(() => this.emit("error", systemError("ENOENT", "spawn", command[0])));
      return;
    }
    const args = command.slice(command.findIndex((word, i) => i > at && !word.startsWith("-")));
    const options = { ...parent.options, parent, args, env: env ?? parent.env, cwd: parent.cwd };
    const child = machine.addProcess(options);
    this.#child = child;
    const closings: Promise<unknown>[] = [];
    for (const [descriptor, kind] of (Array.isArray(stdio) ? stdio : []).entries()) {
      if (kind !== "pipe") continue;
      const [ours, theirs] = Endpoint.pair(machine);
      const socket = new Socket().attach(ours);
      child.pipes.set(descriptor, theirs);
      this.stdio[descriptor] = socket;
      closings.push(new Promise((closed) => socket.once("close", closed)));
    }
    child.onExit(({ code, signal }) =>
      thread.deliver(() => {
        this.emit("exit", code, signal);
        void Promise.all(closings).then(() => this.emit("close", code, signal));
      }),
    );
    const start = (): unknown => machine.system.evaluate(child.main, pathToFileURL(args[0] ?? ""));
    thread.output(() => child.main.post(start, costs.processStartUs));
  }

  get pid(): number | undefined {
    return this.#child?.pid;
  }

  kill(signal: NodeJS.Signals = "SIGTERM"): void {
    acting().output(() => this.#child?.kill(signal));
  }

  unref(): void {}
}

export const childProcess: object = {
  spawn: (program: string, args: readonly string[], options: SpawnOptions = {}) =>
    new ChildProcess([program, ...args], options),
  spawnSync: (program: string) =>
    program === "setpriv"
      ? { status: 0 }
      : { status: null, error: systemError("ENOENT", "spawnSync", program) },
};

/** One end of the channel between two threads. */
class Port extends EventEmitter {
  readonly thread: Thread;
  other: Port = this;
  /** Messages keep their order, and wait for a thread that is starting. */
  nextArrivalUs = 0;

  constructor(thread: Thread) {
    super();
    this.thread = thread;
  }

  postMessage(message: unknown): void {
    const answer = (value: unknown): void => this.announce("message", value);
    if (this.thread.machine.system.tap(this.thread, message, answer)) return;
    const copy = structuredClone(message);
    this.thread.output(() => this.other.announce("message", copy));
  }

  announce(event: string, value: unknown): void {
    const { machine } = this.thread;
    const { scheduler } = machine;
    this.nextArrivalUs = Math.max(this.nextArrivalUs, scheduler.nowUs + localDelayUs(machine));
    scheduler.at(this.nextArrivalUs, () => this.thread.deliver(() => this.emit(event, value)));
  }

  /** Without its port, a worker has nothing more to do. */
  close(): void {
    this.thread.post(() => this.thread.end());
  }

  ref(): void {}

  unref(): void {}
}

export class Worker extends Port {
  constructor(script: URL, options: { readonly workerData?: unknown } = {}) {
    super(acting());
    const { process, machine } = this.thread;
    const thread = process.addThread();
    const parentPort = new Port(thread);
    [this.other, parentPort.other] = [parentPort, this];
    thread.hold(() => this.announce("exit", 0));
    thread.uncaught = (error) => {
      machine.system.uncaught(process, error);
      thread.output(() => this.announce("error", error));
      thread.end();
    };
    const workerData = structuredClone(options.workerData);
    const start = async (): Promise<void> => {
      await machine.system.evaluate(thread, script, { parentPort, workerData });
      if (parentPort.listenerCount("message") === 0) thread.end();
    };
    parentPort.nextArrivalUs = this.thread.nowUs + costs.threadStartUs;
    machine.scheduler.at(parentPort.nextArrivalUs, () => thread.deliver(() => void start()));
  }

  terminate(): Promise<number> {
    this.other.thread.end();
    return new Promise((resolve) => this.thread.post(() => resolve(1), costs.localMessageUs));
  }
}
