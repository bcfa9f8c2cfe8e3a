/** The top of the simulated operating system: creates machines, starts programs on them, and advances virtual time. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { Rng } from "../../../core/base/rng.ts";
import { WallClock } from "../../../sim/host/wall-clock.ts";
import { costs } from "./kernel/costs.ts";
import { Machine, type Paths, type System } from "./kernel/machine.ts";
import type { Process, ProcessOptions } from "./kernel/process.ts";
import { Scheduler } from "./kernel/scheduler.ts";
import type { Thread } from "./kernel/thread.ts";
import { ThreadModules } from "./program/thread-modules.ts";
import { makeHostsFolder } from "./hosts-folder.ts";
import { fileAt } from "./program/files.ts";
import { NodeJs } from "./user/node-js.ts";

export class Simulation implements System {
  readonly scheduler = new Scheduler();
  readonly paths: Paths;
  readonly machines: Machine[] = [];
  /** Runs the code that drives the simulation, such as clients. It takes no time, and no fault reaches it. */
  readonly outside: Thread;
  /** Hears of each exception that a program has not caught. */
  uncaught: (process: Process, error: unknown) => void = () => {};
  tap: System["tap"] = () => false;
  intercept: System["intercept"] = () => null;
  /** Whether threads share the files that have no state. That is faster, and must change nothing else. */
  sharesFiles = true;
  readonly #rng: Rng;
  readonly #folder = makeHostsFolder();
  #failure: { readonly error: unknown } | null = null;

  constructor(rng: Rng, paths: Paths) {
    this.#rng = rng;
    this.paths = paths;
    const machine = this.#newMachine(-1, "outside", new WallClock(0, 0));
    machine.slowFactor = 0;
    this.outside = machine.addProcess({ args: [], env: {}, cwd: "/", print() {} }).main;
    this.outside.uncaught = (error) => (this.#failure ??= { error });
  }

  addMachine(name: string, clock: WallClock = new WallClock(0, 0)): Machine {
    const machine = this.#newMachine(this.machines.length, name, clock);
    this.machines.push(machine);
    return machine;
  }

  find(host: string): Machine | undefined {
    return this.machines.findLast(({ ip, name }) => ip === host || name === host);
  }

  evaluate(thread: Thread, script: URL, worker?: object): Promise<unknown> {
    return new ThreadModules(thread, this.sharesFiles, worker).import(fileAt(script.href));
  }

  /**
   * Starts a program as from a shell. A user's program, which may be a function, exits when it has no more work. A program of
   * Patina's own exits when its script, which may `await`, has been evaluated.
   */
  spawn(machine: Machine, script: URL | (() => unknown), options: ProcessOptions): Process {
    const args = [script instanceof URL ? fileURLToPath(script) : script.name, ...options.args];
    const process = machine.addProcess({ ...options, args });
    if (options.program !== undefined || !(script instanceof URL)) {
      new NodeJs(process.main, script).start();
      return process;
    }
    const start = async (): Promise<void> => {
      await this.evaluate(process.main, script);
      const { exitCode: code = 0 } = process.signals as { exitCode?: number };
      process.exit({ code, signal: null });
    };
    process.main.post(() => void start(), costs.processStartUs);
    return process;
  }

  /** Advances to `untilUs`, or until `isOver` holds. @throws what the outside thread has not caught */
  run(untilUs: number, isOver: () => boolean = () => false): void {
    this.scheduler.run(untilUs, () => this.#failure !== null || isOver());
    if (this.#failure !== null) throw this.#failure.error;
  }

  /** Runs `work` on the outside thread, and advances until it is done. It must await nothing that is not simulated. */
  complete<T>(work: () => Promise<T>, limitMs: number): T {
    const results: T[] = [];
    this.outside.post(() => void work().then((result) => results.push(result)));
    this.run(this.scheduler.nowUs + limitMs * 1000, () => results.length > 0);
    if (results.length > 0) return results[0] as T;
    throw new Error(`the script has not ended after ${limitMs / 1000} s of virtual time`);
  }

  /** Ends all processes. */
  halt(): void {
    for (const machine of [this.outside.machine, ...this.machines]) machine.shutDown();
    this.scheduler.run(Infinity);
  }

  close(): void {
    try {
      this.halt();
    } finally {
      rmSync(this.#folder, { recursive: true, force: true });
    }
  }

  #newMachine(n: number, name: string, clock: WallClock): Machine {
    const ip = `10.0.${(n + 1) >> 8}.${(n + 1) & 255}`;
    const [folder, rng] = [join(this.#folder, String(n)), this.#rng.fork(`machine/${n}`)];
    return new Machine(this, { n, name, ip, clock, folder, rng });
  }
}
