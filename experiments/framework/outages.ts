/** Causes outages in a simulated fleet, and measures how soon every node offers exactly the hosts that it can reach. */
import type { Address } from "../../core/base/ids.ts";
import type { Notice } from "../../core/node/event.ts";
import type { Check } from "../../sim/host/check.ts";
import type { SimNode } from "../../sim/host/node.ts";
import type { Fleet } from "./fleet.ts";

export interface Outcome {
  /** From when on half of the nodes, and all, were right. Infinity if they were wrong at the end. */
  readonly halfMs: number;
  readonly allMs: number;
  /** How often a node dropped a host that it could reach. */
  readonly wronglyMissing: number;
}

export class Outages implements Check {
  /** How often any node has dropped a host, or taken one back. */
  changes = 0;
  readonly #fleet: Fleet;
  readonly #troubled: readonly number[];
  readonly #byAddress: ReadonlyMap<Address, SimNode>;
  /** By node: the hosts that it does not offer, and when that last changed. */
  readonly #dropped: Set<SimNode>[];
  readonly #changedMs: number[];
  #apart: ReadonlySet<number> = new Set();
  #wronglyMissing = 0;

  /** @param troubled hosts that may be dropped without counting as a mistake */
  constructor(fleet: Fleet, troubled: readonly number[] = []) {
    const { nodes, run } = fleet;
    this.#fleet = fleet;
    this.#troubled = troubled;
    this.#byAddress = new Map(nodes.map((node) => [node.address, node]));
    this.#dropped = nodes.map(() => new Set());
    this.#changedMs = nodes.map(() => 0);
    run.world.checks = [...run.world.checks, this];
  }

  noticed({ n, replica }: SimNode, notice: Notice): void {
    if ((notice.type !== "member" && notice.type !== "silence") || replica === null) return;
    const { about } = notice;
    const host = this.#byAddress.get(about) as SimNode;
    const dropped = this.#dropped[n] as Set<SimNode>;
    const isDropped = !replica.membership.isPeer(about) || replica.silenceOf(about) !== null;
    if (isDropped === dropped.has(host)) return;
    if (isDropped) dropped.add(host);
    else dropped.delete(host);
    this.changes++;
    this.#changedMs[n] = this.#fleet.nowMs;
    if (isDropped && this.#reaches(n, host) && !this.#troubled.includes(host.n))
      this.#wronglyMissing++;
  }

  crash(nodes: readonly number[], forMs: number): Outcome {
    const { run, nowMs: atMs } = this.#fleet;
    for (const node of nodes) run.faults.carryOut({ kind: "crash", atMs, node, disk: "kept" });
    return this.observe(forMs);
  }

  cut(apart: readonly number[], forMs: number): Outcome {
    const { run, nodes, nowMs: atMs } = this.#fleet;
    this.#apart = new Set(apart);
    const groups = [apart, nodes.map(({ n }) => n).filter((n) => !this.#apart.has(n))];
    run.faults.carryOut({ kind: "partition", atMs, groups, oneway: false, untilMs: null });
    return this.observe(forMs);
  }

  heal(forMs: number): Outcome {
    this.#apart = new Set();
    this.#fleet.run.faults.carryOut({ kind: "heal", atMs: this.#fleet.nowMs });
    return this.observe(forMs);
  }

  /** Lets the time pass. A node that is right, wrong again and then right counts from the second time. */
  observe(forMs: number): Outcome {
    const { nowMs: fromMs, nodes } = this.#fleet;
    this.#wronglyMissing = 0;
    this.#fleet.runUntil(fromMs + forMs);
    const timesMs = nodes
      .filter(({ live }) => live)
      .map(({ n }) => (this.#isRight(n) ? (this.#changedMs[n] as number) - fromMs : Infinity))
      .map((ms) => Math.max(0, Math.round(ms)))
      .sort((a, b) => a - b || 0);
    return {
      halfMs: timesMs[timesMs.length >> 1] as number,
      allMs: timesMs.at(-1) as number,
      wronglyMissing: this.#wronglyMissing,
    };
  }

  #isRight(n: number): boolean {
    const dropped = this.#dropped[n] as Set<SimNode>;
    return this.#fleet.nodes.every((host) => dropped.has(host) !== this.#reaches(n, host));
  }

  #reaches(n: number, host: SimNode): boolean {
    return host.live && this.#apart.has(n) === this.#apart.has(host.n);
  }
}
