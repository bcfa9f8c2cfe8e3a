/** The seeded nemesis of the fault kind `random`: starts and ends faults of the listed kinds at random. */
import { type Rng, shuffle } from "../../core/base/rng.ts";
import type { Faults } from "./faults.ts";
import type { SimNode } from "../host/node.ts";
import { defaultRegion } from "../scenario/parse-network.ts";
import type { DiskFate, Fault, NemesisKind } from "../scenario/scenario.ts";
import type { SimWorld } from "../world/world.ts";

type Plan = Extract<Fault, { kind: "random" }>;

/** The most faults that one nemesis keeps active at a time. */
const maxActive = 4;
/** The most nodes that one nemesis adds in a run. */
const maxJoins = 2;
/** Wall clock jumps in milliseconds, from an hour back to a year ahead. */
const jumpsMs = [-3_600_000, -5000, -300, 300, 5000, 60_000, 3_600_000, 31_536_000_000];
const slowFactors = [10, 100, 500];
/** When CPU time is simulated, work takes milliseconds, and at a factor of 500 one handler would outlast the fault by minutes. */
const cpuSlowFactors = [3, 10, 30];
const usualFates: readonly DiskFate[] = ["kept", "kept", "torn", "torn", "lost"];

export class Nemesis {
  readonly plan: Plan;
  readonly #world: SimWorld;
  readonly #faults: Faults;
  readonly #rng: Rng;
  readonly #ownFaultIds = new Set<number>();
  /** The fault `branch` cuts off a minority, whose nodes then return one by one. These are still cut off, in that order. */
  #branch: number[] = [];
  #branchCut: Fault | null = null;
  #joins = 0;
  #leaves = 0;

  constructor(plan: Plan, world: SimWorld, faults: Faults, rng: Rng) {
    this.plan = plan;
    this.#world = world;
    this.#faults = faults;
    this.#rng = rng;
  }

  get #targets(): SimNode[] {
    return this.#world.nodes.filter(({ n }) => this.plan.spare?.includes(n) !== true);
  }

  /** One step: ends one of its active faults or starts a new one. */
  act(): void {
    const active = this.#faults.active.filter(({ id }) => this.#ownFaultIds.has(id));
    const rng = this.#rng;
    const cut = active.find(({ fault }) => fault === this.#branchCut);
    if (cut !== undefined) {
      this.#end(cut.id, cut.fault);
      this.#branch.splice(0, 1 + Number(rng.below(4) === 0));
      if (this.#branch.length > 0) this.#start(this.#cutBranch());
      return;
    }
    if (active.length > 0 && (active.length >= maxActive || rng.below(2) === 0)) {
      const { id, fault } = active[rng.below(active.length)] as (typeof active)[number];
      this.#end(id, fault);
      return;
    }
    const kinds = [...this.plan.kinds];
    shuffle(kinds, rng);
    for (const kind of kinds) {
      const fault = this.#invent(kind);
      if (fault === null || !this.#start(fault)) continue;
      if (kind === "replace" && fault.kind === "partition") this.#replace(fault.groups[1] ?? []);
      return;
    }
  }

  /** Restarts these nodes with empty disks. */
  #replace(numbers: readonly number[]): void {
    const atMs = this.#world.kernel.nowUs / 1000;
    for (const node of numbers) {
      if (this.#faults.carryOut({ kind: "crash", atMs, node, disk: "lost" }))
        this.#faults.carryOut({ kind: "restart", atMs, node });
    }
  }

  #start(fault: Fault): boolean {
    const known = new Set(this.#faults.active.map(({ id }) => id));
    if (!this.#faults.carryOut(fault)) return false;
    for (const { id } of this.#faults.active) if (!known.has(id)) this.#ownFaultIds.add(id);
    return true;
  }

  finish(): void {
    for (const { id, fault } of this.#faults.active)
      if (this.#ownFaultIds.has(id)) this.#end(id, fault);
  }

  #end(id: number, fault: Fault): void {
    this.#ownFaultIds.delete(id);
    const atMs = this.#world.kernel.nowUs / 1000;
    const end = endOf(fault, atMs);
    // Ends the fault with a scenario entry where possible, so that the shrinker can replay it.
    if (end === null) this.#faults.lift(id);
    else this.#faults.carryOut(end);
  }

  #invent(kind: NemesisKind): Fault | null {
    const atMs = this.#world.kernel.nowUs / 1000;
    const rng = this.#rng;
    const up = this.#targets.filter((node) => node.live && node.runState === "running");
    const one = up[rng.below(Math.max(1, up.length))];
    if (one === undefined) return null;
    // Keeps about half of the nodes running, so that the other faults have something to act on.
    // The only node of a module's protocol, which has no replica, must be able to crash too.
    const { length } = this.#targets;
    const mayStop = up.length > Math.max(one.replica === null ? 0 : 1, Math.floor(length / 2));
    const fates = this.plan.disks ?? usualFates;
    switch (kind) {
      case "partition":
        return this.#inventPartition(atMs);
      case "branch": {
        // Cut off the largest possible minority, so that the other nodes can still purge tombstones.
        const numbers = this.#targets.map((node) => node.n);
        shuffle(numbers, rng);
        this.#branch = numbers.slice(0, Math.max(1, Math.floor((numbers.length - 1) / 2)));
        return numbers.length < 2 ? null : this.#cutBranch();
      }
      case "replace": {
        // At least two, since a node that has met nobody begins no purge round.
        if (up.length < 3) return null;
        const numbers = up.map((node) => node.n);
        shuffle(numbers, rng);
        const replaced = numbers.slice(0, 2 + rng.below(up.length - 2));
        const others = this.#targets.map(({ n }) => n).filter((n) => !replaced.includes(n));
        return {
          kind: "partition",
          atMs,
          groups: [others, replaced],
          oneway: false,
          untilMs: null,
        };
      }
      case "link":
        return this.#inventLink(atMs, up);
      case "crash":
        if (!mayStop) return null;
        return { kind, atMs, node: one.n, disk: fates[rng.below(fates.length)] as DiskFate };
      case "pause":
        return mayStop ? { kind, atMs, node: one.n } : null;
      case "block":
        return mayStop && !one.blocked ? { kind, atMs, node: one.n } : null;
      case "clock":
        return {
          kind,
          atMs,
          node: one.n,
          jumpMs: jumpsMs[rng.below(jumpsMs.length)] as number,
          untilMs: null,
        };
      case "slow":
        if (this.#faults.on("slow", one.n) !== undefined) return null;
        return {
          kind,
          atMs,
          node: one.n,
          factor: (one.processor === null ? slowFactors : cpuSlowFactors)[
            rng.below(slowFactors.length)
          ] as number,
        };
      case "leave":
        // Leaving is permanent, so small clusters are spared.
        if (up.length < 4 || this.#leaves * 3 >= this.#world.nodes.length) return null;
        this.#leaves++;
        return { kind, atMs, node: one.n };
      case "join":
        return this.#inventJoin(atMs);
      case "canary":
        return { kind, atMs, node: one.n, seconds: rng.below(4) };
      case "alter":
        return { kind, atMs, node: one.n, change: rng.below(84) };
      case "move": {
        const regions = [...new Set(this.#targets.map(({ region }) => region))];
        const region = regions[rng.below(regions.length)] as string;
        return region === one.region ? null : { kind, atMs, node: one.n, region };
      }
      case "hostile":
        if (this.#faults.on("hostile", one.n) !== undefined) return null;
        return { kind, atMs, toMs: this.plan.toMs, node: one.n, ratePerSec: 20 };
    }
  }

  #cutBranch(): Fault {
    const { kernel } = this.#world;
    const branch = [...this.#branch];
    const groups = [this.#targets.map(({ n }) => n).filter((n) => !branch.includes(n)), branch];
    const atMs = kernel.nowUs / 1000;
    this.#branchCut = { kind: "partition", atMs, groups, oneway: false, untilMs: null };
    return this.#branchCut;
  }

  #inventPartition(atMs: number): Fault | null {
    const numbers = this.#targets.map((node) => node.n);
    if (numbers.length < 2) return null;
    const rng = this.#rng;
    shuffle(numbers, rng);
    const count = numbers.length > 2 && rng.below(4) === 0 ? 3 : 2;
    const groups: number[][] = Array.from({ length: count }, () => []);
    // Gives each group one node first, so that none is empty.
    numbers.forEach((n, i) => groups[i < count ? i : rng.below(count)]?.push(n));
    return { kind: "partition", atMs, groups, oneway: rng.below(4) === 0, untilMs: null };
  }

  #inventLink(atMs: number, up: readonly SimNode[]): Fault | null {
    if (up.length < 2) return null;
    const rng = this.#rng;
    const from = rng.below(up.length);
    const to = (from + 1 + rng.below(up.length - 1)) % up.length;
    const ends = { from: (up[from] as SimNode).n, to: (up[to] as SimNode).n };
    const base = {
      kind: "link" as const,
      atMs,
      ...ends,
      loss: 0,
      latencyMs: null,
      cut: false,
      untilMs: null,
    };
    switch (rng.below(3)) {
      case 0:
        return { ...base, loss: 0.3 + 0.1 * rng.below(7) };
      case 1:
        return { ...base, latencyMs: { min: 50, max: 100 * (1 + rng.below(20)) } };
      default:
        return { ...base, cut: true };
    }
  }

  #inventJoin(atMs: number): Fault | null {
    if (this.#joins >= maxJoins || !this.#faults.joinerReady) return null;
    this.#joins++;
    const n = this.#world.nodes.length;
    const region = defaultRegion(n, this.#world.scenario.network);
    return { kind: "join", atMs, name: `n${n}`, region, bootstrap: null, address: null };
  }
}

/** The scenario entry that ends a fault, or null if the fault can only be lifted directly. */
function endOf(fault: Fault, atMs: number): Fault | null {
  switch (fault.kind) {
    case "crash":
      return { kind: "restart", atMs, node: fault.node };
    case "pause":
      return { kind: "resume", atMs, node: fault.node };
    case "block":
      return { kind: "unblock", atMs, node: fault.node };
    case "slow":
      return { kind: "slow", atMs, node: fault.node, factor: 1 };
    default:
      return null;
  }
}
