/** A simulated machine: its processes, clock, disk and ports. */
import type { Rng } from "../../../../core/base/rng.ts";
import type { WallClock } from "../../../../sim/host/wall-clock.ts";
import { randomHexId } from "../../../../sim/kernel/rng.ts";
import type { Cuts } from "../../../../sim/network/cuts.ts";
import type { LatencyModel } from "../../../../sim/network/latency.ts";
import type { Endpoint, Interceptor } from "./connection.ts";
import { Disk } from "./disk.ts";
import { Process, type ProcessOptions } from "./process.ts";
import type { Scheduler } from "./scheduler.ts";
import type { Thread } from "./thread.ts";

/** The state of the network between machines, which are identified by number. `cuts` has the partitions and other link faults. */
export interface Paths {
  readonly cuts: Cuts;
  readonly latency: LatencyModel;
  /** The chance that a packet is lost, apart from the faults in `cuts`. */
  readonly loss: number;
}

/** What a machine needs of the simulation around it. */
export interface System {
  readonly scheduler: Scheduler;
  readonly paths: Paths;
  /** The machine with this IP address or name. */
  find(host: string): Machine | undefined;
  /** Evaluates a script, as the first work of a new thread. @param worker what `node:worker_threads` gives that thread */
  evaluate(thread: Thread, script: URL, worker?: object): Promise<unknown>;
  /**
   * Sees each message that a thread posts to another, and may answer it.
   * @returns whether it has taken the message, which then does not arrive
   */
  tap(thread: Thread, message: unknown, answer: (message: unknown) => void): boolean;
  /** Hears of each connection that a process opens, and may step in between. @param to a port, or a socket's path */
  intercept(
    process: Process,
    endpoint: Endpoint,
    target: Machine,
    to: number | string,
  ): Interceptor | null;
  /** Hears of each exception that ends a thread or a process. */
  uncaught(process: Process, error: unknown): void;
}

export interface MachineOptions {
  readonly n: number;
  readonly name: string;
  readonly ip: string;
  readonly clock: WallClock;
  /** The real folder that holds its files. */
  readonly folder: string;
  readonly rng: Rng;
}

export interface Listening {
  /** The address that it is bound to. */
  readonly host: string;
  accept(endpoint: Endpoint): void;
}

export class Machine {
  readonly system: System;
  readonly scheduler: Scheduler;
  readonly n: number;
  readonly name: string;
  readonly clock: WallClock;
  readonly disk: Disk;
  /** If set, rewrites the bytes that the machine sends to others over TCP, to simulate a Byzantine fault. */
  alters: ((bytes: Buffer) => Buffer) | null = null;
  readonly rng: Rng;
  /** The machine's IP address. It may change while the machine is off. */
  ip: string;
  readonly processes = new Map<number, Process>();
  /** By TCP port, or by the path of a local socket. */
  readonly listeners = new Map<number | string, Listening>();
  readonly udpPorts = new Map<number, (message: Buffer, port: number, address: string) => void>();
  /** How many times longer its processors take. */
  slowFactor = 1;
  isOn = false;
  boots = 0;
  #isPaused = false;
  #lastPid = 100;
  #lastPort = 0;

  constructor(system: System, options: MachineOptions) {
    this.system = system;
    this.scheduler = system.scheduler;
    this.n = options.n;
    this.name = options.name;
    this.ip = options.ip;
    this.clock = options.clock;
    this.rng = options.rng;
    this.disk = new Disk(options.folder, options.n, () => this.clock.read(this.scheduler.nowUs));
    this.powerOn();
  }

  powerOn(): void {
    if (this.isOn) return;
    this.isOn = true;
    const bootId = randomHexId(this.rng.fork(`boot/${++this.boots}`));
    this.disk.write("/proc/sys/kernel/random/boot_id", bootId);
  }

  /** As `shutDown`, but the disk loses what was not synced. */
  powerOff(): void {
    if (!this.isOn) return;
    this.shutDown();
    this.disk.losePower(this.rng.fork(`power/${this.boots}`));
  }

  /** Ends all processes. Unlike the exit of a single process, this does not tell other machines that their connections are closed. */
  shutDown(): void {
    this.isOn = false;
    this.#isPaused = false;
    this.disk.foreignLock?.release();
    for (const process of this.processes.values()) process.kill("SIGKILL");
  }

  /** Whether all its processes are stopped. Its clocks and its TCP go on. */
  get isPaused(): boolean {
    return this.#isPaused;
  }

  set isPaused(isPaused: boolean) {
    this.#isPaused = isPaused;
    for (const { threads } of this.processes.values()) for (const thread of threads) thread.wake();
  }

  /** Makes a process that runs nothing yet. */
  addProcess(options: ProcessOptions): Process {
    const pid = ++this.#lastPid;
    const process = new Process(this, pid, options, this.rng.fork(`process/${pid}`));
    this.processes.set(pid, process);
    return process;
  }

  /** A port from Linux's range of ephemeral ports. */
  freePort(): number {
    for (;;) {
      const port = 32_768 + (this.#lastPort++ % 28_232);
      if (!this.listeners.has(port) && !this.udpPorts.has(port)) return port;
    }
  }

  /** The machine that this one reaches under a name or address. */
  resolve(host: string): Machine | undefined {
    return isLocal(host) ? this : this.system.find(host);
  }
}

export function isLocal(host: string): boolean {
  return host === "localhost" || host === "::1" || host.startsWith("127.");
}
