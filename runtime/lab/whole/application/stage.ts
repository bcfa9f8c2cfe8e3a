/** The services that a workload's judge (its checker) uses. Call them on the outside thread, which drives the simulation. */
import { basename } from "node:path";
import type { Rng } from "../../../../core/base/rng.ts";
import type { CheckName } from "../../../../sim/host/check.ts";
import type { ProgramLine } from "../../../../sim/module/programs.ts";
import type { Scenario } from "../../../../sim/scenario/scenario.ts";
import type { Circumstances } from "../nodes/circumstances.ts";
import type { HostedNode } from "../nodes/hosted-node.ts";
import type { Programs } from "../programs/programs.ts";
import { type Briefing, briefingVariable, reportMark } from "./briefing.ts";
import { type Bounds, Deadlines } from "./deadlines.ts";
import type { Operator } from "./operator.ts";
import type { Origin } from "./workload.ts";

export type ApplicationOptions = NonNullable<Scenario["application"]>;

export interface Started {
  stop(): void;
  /** Resolves when the program has exited or was killed. */
  readonly ended: Promise<void>;
}

export class Stage {
  readonly now: Circumstances;
  readonly operator: Operator;
  readonly options: ApplicationOptions;
  readonly rng: Rng;
  /** How many acknowledged writes the judge has reported as lost. */
  lost = 0;
  /** Gets the reports of the workload's programs. */
  heard: (report: unknown, from: Origin) => void = () => {};
  readonly #programs: Programs;
  readonly #deadlines: Deadlines[] = [];
  readonly #running = new Map<Started, HostedNode>();

  constructor(
    now: Circumstances,
    programs: Programs,
    operator: Operator,
    options: ApplicationOptions,
    rng: Rng,
  ) {
    this.now = now;
    this.#programs = programs;
    this.operator = operator;
    this.options = options;
    this.rng = rng;
  }

  get nowMs(): number {
    return this.now.bridge.nowMs;
  }

  /** Whether something is wrong that may still come right in time. */
  get isUndecided(): boolean {
    return this.#deadlines.some(({ isUndecided }) => isUndecided);
  }

  report(check: CheckName, kind: string, node: HostedNode | null, detail: string): void {
    if (check === "no-lost-write") this.lost++;
    this.now.bridge.inWorld(() => this.now.report(check, kind, node, detail));
  }

  /** Makes a tracker for symptoms that may last for a limited time. The judge must note them again in each round. */
  deadlines<Symptom extends string>(bounds: Bounds<Symptom>): Deadlines<Symptom> {
    const deadlines = new Deadlines(this.now, bounds);
    this.#deadlines.push(deadlines as Deadlines);
    return deadlines;
  }

  endRound(): void {
    for (const deadlines of this.#deadlines) deadlines.endRound();
  }

  note({ n, name }: HostedNode, text: string): void {
    this.now.bridge.note(n, `the application on ${name}`, text);
  }

  /**
   * Starts a program, unless the host is down or has not joined. It ends with its host.
   * @param argument JSON, which the program imports from `program.ts`
   */
  start(node: HostedNode, file: URL, argument?: unknown): Started {
    const { bridge } = this.now;
    const { boot, host } = node;
    if (!node.up || node.leaving || host.token === null)
      return { stop() {}, ended: Promise.resolve() };
    const { promise: ended, resolve } = Promise.withResolvers<void>();
    const end = (): void => {
      this.#running.delete(started);
      bridge.outside(resolve);
    };
    const service = this.#programs.start(node, {
      name: basename(file.pathname).replace(/\.\w+$/, ""),
      run: file,
      restart: "never",
      env: { [briefingVariable]: JSON.stringify(this.#briefing(node, host.token, argument)) },
      heard: (line) => this.#take(line, { node, boot, atMs: line.atMs }),
      exited: end,
    });
    const stop = (): void => {
      service.stop("SIGKILL");
      end();
    };
    const started: Started = { stop, ended };
    this.#running.set(started, node);
    return started;
  }

  /** @param node all by default */
  stopPrograms(node?: HostedNode): void {
    for (const [started, own] of this.#running) if (own === (node ?? own)) started.stop();
  }

  #take({ program, node: n, stream, text }: ProgramLine, from: Origin): void {
    const { bridge } = this.now;
    const { trace, kernel } = bridge.world;
    if (text.startsWith(reportMark))
      bridge.outside(() => this.heard(JSON.parse(text.slice(reportMark.length)), from));
    else if (stream === "stdout")
      bridge.inWorld(() => trace.write({ t: kernel.nowUs, k: "log", n, program, text }));
  }

  #briefing({ name, n, boot }: HostedNode, token: string, argument: unknown): Briefing {
    const first = this.now.nodes.slice(0, this.now.bridge.world.scenario.nodes.length);
    return {
      host: { name, n, boot, token, peers: first.map((peer) => peer.name) },
      tokens: Object.fromEntries(first.map((peer) => [peer.name, peer.host.token])),
      argument,
    };
  }
}
