/** Plans the faults and events of one run of the `sick-hosts` scenario. Each workload adds those that its judge (checker) needs. */
import { type Rng, shuffle } from "../../../core/base/rng.ts";
import { pick } from "../../kernel/rng.ts";
import {
  commonTasks,
  type HostFaultKind,
  hostFaultVariants,
  isHostFaultKind,
  lasts,
  sicknesses,
  type Variant,
} from "../../scenario/host-faults.ts";
import type { Fault, OfFile } from "../../scenario/scenario.ts";
import type { WorkloadName } from "../../scenario/workloads.ts";
import { range } from "../parts.ts";

export interface WorkloadPlan {
  /** The chance that a seed draws the workload, whatever else it draws. */
  readonly share: number;
  /** Whether such a seed has no other workload, and only the faults that this one draws. */
  readonly alone?: boolean;
  draw(plan: Plan): void;
  /**
   * Replaces `draw` if the seed has drawn no other workload. It plans a course of events that other faults would spoil.
   * @returns false if the seed is to be drawn as usual
   */
  drawUndisturbed?(plan: Plan): boolean;
}

/** The faults that any workload may meet. */
export const faultKinds = [
  ...sicknesses,
  ...([
    "idle-migration",
    "kill",
    "interrupted-sync",
    "crash",
    "lost-host",
    "stop",
    "pause",
  ] as const),
  ...(["partition", "link", "clock"] as const),
] as const;

export type Kind = (typeof faultKinds)[number] | HostFaultKind | "join";

export type Planned = OfFile<Exclude<Fault, { kind: "random" }>> & { readonly atMs: number };

const lastStartMs = 7000;

export class Plan {
  /** The length of the run. A workload may change it only if the run has no other workload. */
  durationMs = 15_000;
  /** How many nodes the run begins with. */
  readonly nodes: number;
  readonly faults: Planned[] = [];
  /** Further workloads that run beside an `alone` workload, because their judges need its faults too. They draw no faults. */
  readonly guests: WorkloadName[] = [];
  /** The scenario's `nodeSettings`. */
  readonly settings: Record<string, string | number | boolean> = {};
  /** Each workload draws from a stream of its own. */
  rng: Rng;
  readonly #nodes: number[];
  /** The nodes that no fault has stopped yet. A second such fault might contradict the first. */
  readonly #unstopped: number[];

  constructor(rng: Rng, nodes: number) {
    this.rng = rng;
    this.nodes = nodes;
    this.#nodes = range(0, nodes);
    this.#unstopped = range(0, nodes);
    shuffle(this.#unstopped, rng);
  }

  /** Adds a fault of this kind, with a random node, variant and end time. */
  add(kind: Kind, atMs: number = this.time()): void {
    this.faults.push(...this.#draw(kind, atMs, atMs + 500 + this.rng.below(7000)));
  }

  /** Adds a task of an operator, unless another workload has asked for it at the same time. */
  task(
    variant: Variant<"operator">,
    atMs: number = this.time(),
    node: number = this.rng.below(this.nodes),
  ): void {
    const isSame = (one: Planned): boolean =>
      one.kind === "operator" && one.variant === variant && one.atMs === atMs;
    if (!this.faults.some(isSame)) this.faults.push({ kind: "operator", atMs, node, variant });
  }

  /** The other nodes that the run begins with. */
  allBut(node: number): number[] {
    return range(0, this.nodes).filter((other) => other !== node);
  }

  /** A node that the caller may stop, and that nobody else will; undefined if it would be the last. */
  takeNode(): number | undefined {
    return this.#unstopped.length > 1 ? this.#unstopped.pop() : undefined;
  }

  /** Draws a start time. Half of the times are close to that of an earlier fault, since few bugs show unless two things overlap. */
  time(): number {
    const { rng } = this;
    if (this.faults.length === 0 || rng.below(2) === 0) return 1000 + rng.below(lastStartMs - 1000);
    const nearMs = pick(rng, this.faults).atMs - 1000 + rng.below(2000);
    return Math.min(lastStartMs, Math.max(0, nearMs));
  }

  #draw(kind: Kind, atMs: number, untilMs: number): Planned[] {
    const rng = this.rng;
    shuffle(this.#nodes, rng);
    const [node, other] = this.#nodes as [number, number];
    if (isHostFaultKind(kind)) return [this.#hostFault(kind, atMs, untilMs, node)];
    switch (kind) {
      case "partition": {
        const size = 1 + rng.below(this.#nodes.length >> 1);
        const groups = [this.#nodes.slice(0, size), this.#nodes.slice(size)];
        return [{ kind, atMs, groups, untilMs: pick(rng, [untilMs, null]) }];
      }
      case "link": {
        const trouble = pick(rng, [{ cut: true }, { loss: 0.3 }, { latencyMs: 400 }]);
        return [{ kind, atMs, untilMs, from: node, to: other, ...trouble }];
      }
      case "clock":
        return [{ kind, atMs, untilMs, node, jumpMs: pick(rng, [-60_000, -2000, 2000, 60_000]) }];
      case "join":
        return this.#nodes.length >= 5 || this.faults.some((one) => one.kind === kind)
          ? []
          : [{ kind, atMs }];
      default:
        return this.#outage(kind, atMs, pick(rng, [untilMs, this.durationMs - 1]));
    }
  }

  #hostFault(kind: HostFaultKind, atMs: number, untilMs: number, node: number): Planned {
    const variants = kind === "operator" ? commonTasks : hostFaultVariants[kind];
    const variant = pick<string | undefined>(this.rng, variants);
    const stays = this.rng.below(3) > 0;
    const end = stays ? { stays } : { untilMs };
    return { kind, atMs, node, ...(variant && { variant }), ...(lasts(kind) && end) };
  }

  #outage(kind: "crash" | "lost-host" | "stop" | "pause", atMs: number, endMs: number): Planned[] {
    const node = this.takeNode();
    if (node === undefined) return [];
    if (kind === "lost-host") return [{ kind: "crash", atMs, node, disk: "torn", stays: true }];
    const end = { kind: kind === "pause" ? "resume" : "restart", atMs: endMs, node } as const;
    if (kind !== "crash") return [{ kind: kind === "stop" ? "leave" : kind, atMs, node }, end];
    return [{ kind, atMs, node, disk: pick(this.rng, ["kept", "torn", "lost"] as const) }, end];
  }
}
