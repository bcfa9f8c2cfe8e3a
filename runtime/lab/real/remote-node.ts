/** A proxy for a real node inside the simulator's run. It forwards requests and faults, and applies the node's reports. */
import type { Address } from "../../../core/base/ids.ts";
import type { NodeParts } from "../../../sim/host/node.ts";
import { OwnNode, type SimulatedRun } from "../../../sim/protocol/node.ts";
import type { OwnRequest } from "../../../sim/protocol/process.ts";
import { refusal, Unserved } from "../../../sim/protocol/replies.ts";
import { parseExact, readableJson } from "../../../sim/scenario/json-values.ts";
import type { DiskFate, Fault } from "../../../sim/scenario/scenario.ts";
import type { Controls, MessageReport, Report } from "./reports.ts";
import { checkRealFault } from "./simulated-only.ts";

/** Far longer than a start takes on a busy machine. */
const silenceSec = 60;

export class RemoteNode extends OwnNode {
  /** Whether the run has failed because the process did not answer. */
  isSilent = false;
  readonly #run: SimulatedRun;
  readonly #link: Controls;
  readonly #replies = new Map<number, OwnRequest["reply"]>();
  #requests = 0;
  /** Null until the process has started. */
  #shown: { readonly state: unknown } | null = null;
  #toldCuts = "";

  constructor(run: SimulatedRun, parts: NodeParts, link: Controls) {
    super(run, parts);
    this.#run = run;
    this.#link = link;
  }

  override get live(): boolean {
    return this.#shown !== null;
  }

  override get state(): unknown {
    return this.#shown?.state;
  }

  override checkFault(fault: Fault, path: string): void {
    checkRealFault(fault, path);
  }

  override boots(): void {
    this.boot++;
    this.launch({ handle() {} });
  }

  override begin(bootstrapNodes: readonly Address[]): void {
    this.#toldCuts = "";
    this.tellCuts();
    this.#link.order({
      type: "start",
      bootstrap: bootstrapNodes.map((seed) => this.#run.world.numberOf(seed)),
    });
  }

  override crash(fate: DiskFate): void {
    this.#link.kill?.(fate === "lost");
    this.#shown = null;
    this.#replies.clear();
    super.crash(fate);
  }

  override pause(): void {
    super.pause();
    this.#link.signal?.("SIGSTOP");
  }

  override resume(): void {
    super.resume();
    this.#link.signal?.("SIGCONT");
  }

  override request({ client, data, readOnly, reply }: OwnRequest): boolean {
    if (this.live) {
      this.#replies.set(++this.#requests, reply);
      this.#link.order({ type: "request", id: this.#requests, client, data, readOnly });
    } else reply(refusal(`${this.name} is starting`));
    return true;
  }

  tellCuts(): void {
    const { nodes, network } = this.#run.world;
    const cuts = nodes.map(
      ({ n }) => [network.cuts.between(this.n, n), network.cuts.between(n, this.n)] as const,
    );
    if (!this.up || String(cuts) === this.#toldCuts) return;
    this.#toldCuts = String(cuts);
    this.#link.order({ type: "cuts", cuts });
  }

  /** Pings the process, and delays the final checks until it answers. They would otherwise overlook one that is starting or hung. */
  awaitAnswer(): void {
    if (this.runState !== "running") return;
    const { world, code } = this.#run;
    world.awaited.add(this.n);
    this.#link.order({ type: "ping" });
    world.after(silenceSec * 1e6, () => {
      this.isSilent = world.awaited.has(this.n);
      if (this.isSilent)
        code.fail(
          `${this.name} has not answered for ${silenceSec} s; a handler may be in an endless loop`,
        );
    });
  }

  /** Whether to hold faults back while a node starts. The fault `swarm` expects instant restarts, and would keep slow nodes down. */
  #nemesisRests(): boolean {
    const { nodes, scenario } = this.#run.world;
    return (
      nodes.some(({ up, live }) => up && !live) &&
      scenario.faults.some(({ kind }) => kind === "swarm")
    );
  }

  take(report: Exclude<Report, MessageReport>): void {
    const { world, code } = this.#run;
    const [t, n] = [world.kernel.nowUs, this.n];
    switch (report.type) {
      case "step":
        if (!this.isDoomed && !this.#nemesisRests()) world.stepped?.(report.step);
        return;
      case "state":
        this.#shown = report;
        if (report.state !== undefined) world.trace.local(t, n, readableJson(report.state));
        return this.#run.handled(n, true);
      case "reply": {
        const { id, reply } = report;
        code.attempt(`protocol.request on ${this.name}`, () =>
          this.#replies.get(id)?.(
            typeof reply === "string" ? parseExact(reply) : new Unserved(reply),
          ),
        );
        this.#replies.delete(id);
        return;
      }
      case "note":
        return world.trace.write({ t, k: "note", n, text: report.text });
      case "failed":
        return code.fail(report.text);
      case "disturbed":
        return world.disturbed();
      case "pong":
        world.awaited.delete(n);
    }
  }
}
