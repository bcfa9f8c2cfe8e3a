/** Supervises the client programs of a simulated run: starts them with their hosts, records their output, and checks their exits. */
import type { Rng } from "../../../../core/base/rng.ts";
import type { ProgramExit, ProgramLine, ProgramStage } from "../../../../sim/module/programs.ts";
import type { HostFault } from "../../../../sim/scenario/host-faults.ts";
import { spawnClosure } from "../../os/closures/spawn.ts";
import type { Process, ProcessOptions } from "../../os/kernel/process.ts";
import type { Bridge } from "../nodes/bridge.ts";
import type { Circumstances } from "../nodes/circumstances.ts";
import type { Lift } from "../nodes/host-faults.ts";
import type { HostedNode } from "../nodes/hosted-node.ts";
import { isOutage } from "./crashes.ts";
import { Ending } from "./ending.ts";
import { apiAddress } from "./environment.ts";
import { type ProgramSpec, Service, type Supervisor } from "./service.ts";

/** Programs that start together do so within this time, so that seeds differ in which comes first. */
const startSpreadUs = 20_000;
/** A program that fails this often after the faults have ended does not recover from them. */
const maxLateFailures = 10;

export class Programs implements Supervisor {
  readonly bridge: Bridge;
  readonly #now: Circumstances;
  readonly #rng: Rng;
  readonly #specs: ProgramSpec[] = [];
  readonly #services: Service[] = [];
  readonly #lateFailures = new Map<Service, number>();
  readonly #ending: Ending;
  #stage: ProgramStage | undefined;
  #hasBegun = false;

  constructor(now: Circumstances, rng: Rng) {
    this.bridge = now.bridge;
    this.#now = now;
    this.#rng = rng;
    this.#ending = new Ending(now.bridge.world, () => this.#ofModule);
  }

  /** Call now and then once the faults have ended. It stops the module's programs when they have had their time. */
  get isOver(): boolean {
    return this.#stage === undefined || this.#ending.isOver(this.#stage);
  }

  /** Runs a program on its hosts, now and at each boot. */
  add(spec: ProgramSpec): void {
    this.#specs.push(spec);
    if (this.#hasBegun) for (const node of this.#now.nodes) this.#install(spec, node);
  }

  /** Runs a program on one host. With `restart: "never"`, a boot does not start it again. */
  start(node: HostedNode, spec: ProgramSpec): Service {
    const service = new Service(this, spec.restart === "never" ? { ...spec, atMs: 0 } : spec, node);
    this.#services.push(service);
    service.start();
    return service;
  }

  /** Call when the run's time begins. @param stage the hooks of the user's module, if there is one */
  begin(stage?: ProgramStage): void {
    this.#stage = stage;
    this.#hasBegun = true;
    for (const node of this.#now.nodes) this.booted(node);
  }

  booted(node: HostedNode): void {
    if (!this.#hasBegun) return;
    for (const service of this.#on(node))
      if (service.spec.atMs === undefined) service.start(this.#rng.below(startSpreadUs));
    for (const spec of this.#specs)
      if (!this.#on(node).some((service) => service.spec === spec)) this.#install(spec, node);
  }

  /** Call when a host crashes or shuts down. */
  interrupt(node: HostedNode, signal: "SIGKILL" | "SIGTERM"): void {
    // One that has yet to start at its own time finds out then whether the host is up.
    for (const service of this.#on(node))
      if (service.spec.atMs === undefined || service.process !== null) service.interrupt(signal);
  }

  /** Begins `kill-program` or `pause-program`. @returns null if no such program runs */
  afflict(node: HostedNode, { kind, program }: HostFault): Lift | null {
    const struck = this.#on(node).filter(
      ({ spec, process }) =>
        process?.status === null &&
        (program === undefined ? spec.heard === undefined : spec.name === program),
    );
    if (struck.length === 0) return null;
    if (kind === "kill-program") for (const { process } of struck) process?.kill("SIGKILL");
    const lifts = kind === "pause-program" ? struck.map((service) => service.pause()) : [];
    return () => lifts.forEach((lift) => lift());
  }

  /** Hears of an exception that nothing has caught. @returns false unless the process is a program's */
  threw(process: Process, error: unknown): boolean {
    const service = this.#services.find((one) => one.process === process);
    if (service !== undefined) service.thrown ??= { error };
    return process.options.program !== undefined;
  }

  spawn({ node, spec }: Service, options: ProcessOptions): Process {
    const { simulation, world } = this.bridge;
    const [{ run }, { n, name, host }] = [spec, node];
    const refused = ({ message }: Error): void =>
      this.#stage?.warn(`programs.${spec.name}: ${message}`);
    if (run instanceof URL) return simulation.spawn(host.machine, run, { ...options, refused });
    const { params } = world.scenario;
    const given = { n, name, address: apiAddress, params, state: this.#stage?.state };
    return spawnClosure(simulation, host.machine, () => run(given), { ...options, refused });
  }

  printed({ spec }: Service, line: ProgramLine): void {
    const { world } = this.bridge;
    const { program, node: n, text, stream } = line;
    spec.heard?.(line);
    if (spec.heard !== undefined && stream === "stdout") return;
    this.bridge.inWorld(() => {
      const t = world.kernel.nowUs;
      world.trace.write({ t, k: "log", n, program, text, ...(stream === "stderr" && { stream }) });
      if (spec.heard !== undefined) return;
      this.#ending.printedMs = line.atMs;
      this.#stage?.printed(line);
    });
  }

  exited(service: Service, exit: ProgramExit, thrown?: { readonly error: unknown }): void {
    const { world } = this.bridge;
    const { spec } = service;
    const { program, node: n, code, signal, error } = exit;
    spec.exited?.(exit);
    // An exit that the end of the run has caused is not recorded.
    if (this.#ending.hasStopped && spec.heard === undefined && error === undefined) return;
    const status = code === null ? { signal: signal as string } : { code };
    if (spec.heard === undefined || error !== undefined)
      world.trace.write({ t: world.kernel.nowUs, k: "exit", n, program, ...status, error });
    if (spec.heard === undefined) this.#stage?.exited(exit);
    const why = this.#whyFailed(service, exit, thrown);
    if (why === null) return;
    world.report(spec.heard === undefined ? `program:${program}` : "no-crash", n, why, {
      kind: "program",
    });
    world.broken = true;
  }

  /** Null if the exit is one that a program may have in production without a bug. */
  #whyFailed(
    service: Service,
    { code, error, atMs }: ProgramExit,
    thrown?: { readonly error: unknown },
  ): string | null {
    if (code === null || code === 0) return null;
    const how = (error ?? `exits with ${code}`) + realAddressHint(service.spec, error);
    const isBuiltIn = service.spec.heard !== undefined;
    if (thrown !== undefined && (isBuiltIn || !isOutage(thrown.error))) return how;
    if (isBuiltIn || this.#ending.hasStopped) return null;
    if (!service.isActive) return this.#now.hasHadFaults ? null : how;
    if (atMs < this.bridge.world.scenario.durationMs || this.#now.inForce.length > 0) return null;
    const failures = (this.#lateFailures.get(service) ?? 0) + 1;
    this.#lateFailures.set(service, failures);
    if (failures < maxLateFailures) return null;
    return `has failed ${failures} times since the faults ended: ${how}`;
  }

  #install(spec: ProgramSpec, node: HostedNode): void {
    if (spec.hosts?.includes(node.n) === false) return;
    const service = new Service(this, spec, node);
    const afterUs = ((spec.atMs ?? 0) - this.bridge.nowMs) * 1000;
    this.#services.push(service);
    if (spec.atMs === undefined) service.start(this.#rng.below(startSpreadUs));
    else if (afterUs >= 0) service.start(afterUs);
  }

  #on(node: HostedNode): Service[] {
    return this.#services.filter((service) => service.node === node);
  }

  get #ofModule(): Service[] {
    return this.#services.filter(({ spec }) => spec.heard === undefined);
  }
}

/**
 * A connection pool made outside the program's function connects lazily, on the simulated network, where its address may be wrong.
 */
function realAddressHint({ run }: ProgramSpec, error = ""): string {
  if (run instanceof URL || !/ECONNREFUSED 127\./.test(error)) return "";
  return "\nif this is a pool from outside the function, its address may be of the real machine; make clients and pools within the function";
}
