/** Runs one client program on one simulated host, and restarts it as a supervisor such as systemd would. */
import { unlessThrown } from "../../../../core/base/unless-thrown.ts";
import type { ProgramExit, ProgramLine, ProgramOptions } from "../../../../sim/module/programs.ts";
import type { ExitStatus, Process, ProcessOptions } from "../../os/kernel/process.ts";
import type { Bridge } from "../nodes/bridge.ts";
import type { HostedNode } from "../nodes/hosted-node.ts";
import { crashText } from "./crashes.ts";
import { environmentOf, folderOfProgram } from "./environment.ts";

/** The delay before a restart, as in `packaging/patina.service`. */
const restartUs = 1_000_000;
/** How often a host that is joining looks whether it has its API token. */
const joiningUs = 100_000;

export interface ProgramSpec extends Omit<ProgramOptions, "run"> {
  readonly name: string;
  readonly run: URL | Extract<ProgramOptions["run"], (host: never) => unknown>;
  /** Set only for the simulator's built-in programs. Gets each line of output at once, on the program's thread. */
  heard?(line: ProgramLine): void;
  exited?(exit: ProgramExit): void;
}

export interface Supervisor {
  readonly bridge: Bridge;
  spawn(service: Service, options: ProcessOptions): Process;
  printed(service: Service, line: ProgramLine): void;
  /** Called in the simulator's main loop. @param thrown the exception that has ended the process */
  exited(service: Service, exit: ProgramExit, thrown?: { readonly error: unknown }): void;
}

export class Service {
  readonly spec: ProgramSpec;
  readonly node: HostedNode;
  process: Process | null = null;
  /** When the last process was started, in the run's time. */
  startedMs = 0;
  /** Whether the last process has exited by itself with an error. */
  hasFailed = false;
  /** The exception that is ending the process. */
  thrown: { readonly error: unknown } | undefined;
  readonly #supervisor: Supervisor;
  /** Identifies the start that is due; null if none is. */
  #due: object | null = null;
  #isStopped = false;
  /** What is sent before the program listens. */
  readonly #unheard: unknown[] = [];

  constructor(supervisor: Supervisor, spec: ProgramSpec, node: HostedNode) {
    this.#supervisor = supervisor;
    this.spec = spec;
    this.node = node;
  }

  /** Whether a process runs, or is about to be started. */
  get isActive(): boolean {
    return this.process !== null || this.#due !== null;
  }

  get isStarting(): boolean {
    return this.#due !== null;
  }

  start(afterUs = 0): void {
    if (this.#isStopped) return;
    const { bridge } = this.#supervisor;
    const due = (this.#due = {});
    const startIfDue = (): void => {
      if (this.#due !== due) return;
      this.#due = null;
      if (!this.node.up || this.node.leaving) return;
      if (this.node.host.token === null) this.start(joiningUs);
      else this.#spawn();
    };
    bridge.inWorld(() => bridge.world.after(afterUs, startIfDue));
  }

  /** Ends it for good. */
  stop(signal: NodeJS.Signals = "SIGTERM"): void {
    this.#isStopped = true;
    this.interrupt(signal);
  }

  /** Ends it until `start` is called, as when its host goes down. */
  interrupt(signal: NodeJS.Signals): void {
    this.#due = null;
    this.process?.kill(signal);
  }

  /** Stops the process, as `SIGSTOP` does. @returns the function that lets it go on */
  pause(): () => void {
    const { process } = this;
    process?.kill("SIGSTOP");
    return () => process?.kill("SIGCONT");
  }

  /** Sends a message, which the program receives through `process.on("message")`. */
  send(message: unknown): void {
    this.#unheard.push(structuredClone(message));
    this.#deliver();
  }

  #deliver(): void {
    const { process } = this;
    process?.main.post(() => {
      if (process.signals.listenerCount("message") === 0) return;
      for (const message of this.#unheard.splice(0)) process.signals.emit("message", message);
    });
  }

  #spawn(): void {
    const { spec, node } = this;
    const { bridge } = this.#supervisor;
    const unfinished = { stdout: "", stderr: "" };
    const print = (descriptor: number, text: string): void => {
      // The exit tells of the exception, without the paths of the real machine.
      if (this.thrown !== undefined) return;
      const stream = descriptor === 1 ? "stdout" : "stderr";
      const lines = (unfinished[stream] + text).split("\n");
      unfinished[stream] = lines.pop() as string;
      for (const line of lines) this.#print(stream, line);
    };
    this.thrown = undefined;
    this.startedMs = bridge.nowMs;
    node.host.machine.disk.makeFolder(folderOfProgram(spec.name));
    const process = this.#supervisor.spawn(this, {
      args: spec.args ?? [],
      env: { ...environmentOf(node.host, node.cluster), ...spec.env },
      cwd: folderOfProgram(spec.name),
      print,
      program: { name: spec.name, isBuiltIn: spec.heard !== undefined },
    });
    this.process = process;
    process.signals.on("newListener", (event) => event === "message" && this.#deliver());
    const { boot } = node;
    process.onExit((status) => {
      for (const stream of ["stdout", "stderr"] as const)
        if (unfinished[stream] !== "") this.#print(stream, unfinished[stream]);
      bridge.inWorld(() => this.#exited(process, status, boot));
    });
  }

  #print(stream: ProgramLine["stream"], text: string): void {
    const json = jsonOf(text);
    const line = { ...this.#origin, stream, text, ...(json !== undefined && { json }) };
    this.#supervisor.printed(this, line);
  }

  #exited(process: Process, { code, signal }: ExitStatus, boot: number): void {
    const { thrown, node, spec } = this;
    const { restart = spec.atMs === undefined ? "on-failure" : "never" } = spec;
    if (this.process === process) this.process = null;
    this.hasFailed = code !== null && code !== 0;
    const isWanted = restart === "always" || (restart === "on-failure" && code !== 0);
    if (isWanted && node.boot === boot && node.up && !node.leaving) this.start(restartUs);
    const error = thrown && { error: crashText(thrown.error) };
    this.#supervisor.exited(this, { ...this.#origin, code, signal, ...error }, thrown);
  }

  get #origin(): Pick<ProgramLine, "program" | "node" | "atMs"> {
    return { program: this.spec.name, node: this.node.n, atMs: this.#supervisor.bridge.nowMs };
  }
}

function jsonOf(text: string): unknown {
  if (!/^\s*[{[]/.test(text)) return undefined;
  return unlessThrown((): unknown => JSON.parse(text), undefined);
}
