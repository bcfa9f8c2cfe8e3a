/** Drives the first phase of a run: workloads, planned faults and the nemesis. */
import type { Rng } from "../../core/base/rng.ts";
import type { TableSchema } from "../../core/crdt/schema.ts";
import { evCollect, evFault, evNemesis, evWorkload } from "../kernel/event-kinds.ts";
import type { Faults } from "../faults/faults.ts";
import type { SimNode } from "../host/node.ts";
import type { Task } from "../host/task.ts";
import { Nemesis } from "../faults/nemesis.ts";
import { tablesOf } from "../scenario/parse-schemas.ts";
import type { Fault, Workload } from "../scenario/scenario.ts";
import { expandOps, randomGapUs, randomOps, type RandomWorkload, withEdits } from "./workload.ts";
import type { SimWorld } from "../world/world.ts";

export class Drivers {
  /** Set when the first phase is over: no more workloads or faults start. */
  stopped = false;
  readonly #world: SimWorld;
  readonly #faults: Faults;
  readonly #tables: readonly TableSchema[];
  readonly #nemeses = new Map<number, Nemesis>();
  readonly #workRngs: Rng[] = [];
  readonly #pools = new Map<number, readonly SimNode[]>();
  #poolsFor = 0;
  #edits = 0;
  readonly #nextEditId = (): number => ++this.#edits;

  constructor(world: SimWorld, faults: Faults, rng: Rng) {
    this.#world = world;
    this.#faults = faults;
    const { scenario } = world;
    this.#tables = tablesOf(scenario.schema);
    scenario.faults.forEach((fault, i) => {
      if (fault.kind !== "random") return;
      this.#nemeses.set(i, new Nemesis(fault, world, faults, rng.fork(`nemesis/${i}`)));
    });
    scenario.workload.forEach((_, i) => this.#workRngs.push(rng.fork(`workload/${i}`)));
  }

  /** Schedules the scenario's faults, workloads and tombstone collection in the kernel. */
  plan(): void {
    const { scenario, kernel } = this.#world;
    scenario.faults.forEach((fault, i) => {
      if (fault.kind === "random") kernel.schedule(fault.fromMs * 1000, evNemesis, i, 0, 0, null);
      else kernel.schedule(fault.atMs * 1000, evFault, i, 0, 0, null);
    });
    this.#planCollect();
    scenario.workload.forEach((work, i) => {
      const atUs =
        work.kind === "random"
          ? work.fromMs * 1000 + randomGapUs(work, this.#workRngs[i] as Rng)
          : work.atMs * 1000;
      kernel.schedule(atUs, evWorkload, i, 0, 0, null);
    });
  }

  /** Signals every running node to collect tombstones, and schedules the next round. */
  collectDue(): void {
    if (this.stopped) return;
    for (const node of this.#world.nodes) {
      if (node.replica !== null && node.life === "running") node.signal({ type: "collect" });
    }
    this.#planCollect();
  }

  #planCollect(): void {
    const { scenario, kernel } = this.#world;
    const everyMs = scenario.collect?.everyMs ?? 0;
    if (everyMs > 0) kernel.schedule(kernel.nowUs + everyMs * 1000, evCollect, 0, 0, 0, null);
  }

  stop(): void {
    this.stopped = true;
    for (const nemesis of this.#nemeses.values()) nemesis.finish();
  }

  faultDue(index: number): void {
    const { kernel, scenario } = this.#world;
    const isLate = kernel.nowUs <= (scenario.lateUntilMs ?? 0) * 1000;
    if (!this.stopped || isLate) this.#faults.carryOut(scenario.faults[index] as Fault);
  }

  nemesisDue(index: number): void {
    if (this.stopped) return;
    const nemesis = this.#nemeses.get(index) as Nemesis;
    const { toMs, everyMs } = nemesis.plan;
    const { kernel } = this.#world;
    const nowMs = kernel.nowUs / 1000;
    if (nowMs >= toMs) {
      nemesis.finish();
      return;
    }
    nemesis.act();
    kernel.schedule(Math.min(nowMs + everyMs, toMs) * 1000, evNemesis, index, 0, 0, null);
  }

  workloadDue(index: number): void {
    const work = this.#world.scenario.workload[index] as Workload;
    if (work.kind === "random") {
      if (!this.stopped) this.#randomWork(work, index);
      return;
    }
    const task: Task =
      work.kind === "ops"
        ? { type: "ops", ops: expandOps(work.ops), planned: true }
        : { type: "sql", statements: work.statements };
    this.#submit(this.#world.nodes[work.node] as SimNode, task);
  }

  #randomWork(work: RandomWorkload, index: number): void {
    const rng = this.#workRngs[index] as Rng;
    const table = this.#tables.find(({ name }) => name === work.table) as TableSchema;
    const { kernel } = this.#world;
    const nextUs = kernel.nowUs + randomGapUs(work, rng);
    if (nextUs <= work.toMs * 1000) kernel.schedule(nextUs, evWorkload, index, 0, 0, null);
    const draw = rng.unit();
    const ops = randomOps(work, table, rng);
    const node = pickReadyNode(this.#poolOf(work, index), draw);
    if (node === undefined) return;
    const edited = withEdits(ops, table, node.store, rng, this.#nextEditId);
    this.#submit(node, { type: "ops", ops: edited, planned: false });
  }

  /** The nodes that a workload may write on. Cached until a node is added. */
  #poolOf(work: RandomWorkload, index: number): readonly SimNode[] {
    const { nodes } = this.#world;
    if (work.nodes === null) return nodes;
    if (this.#poolsFor !== nodes.length) {
      this.#poolsFor = nodes.length;
      this.#pools.clear();
    }
    let pool = this.#pools.get(index);
    if (pool === undefined) {
      pool = work.nodes.flatMap((n) => nodes[n] ?? []);
      this.#pools.set(index, pool);
    }
    return pool;
  }

  #submit(node: SimNode, task: Task): void {
    if (!node.submit(task)) this.#world.writeFailed(node, task);
  }
}

/** Picks one of the nodes that can take a transaction, using the random number `draw` (0 to 1). */
function pickReadyNode(pool: readonly SimNode[], draw: number): SimNode | undefined {
  let ready = 0;
  for (let i = 0; i < pool.length; i++) if (isReady(pool[i] as SimNode)) ready++;
  let left = Math.floor(draw * ready);
  for (let i = 0; i < pool.length; i++) {
    const node = pool[i] as SimNode;
    if (isReady(node) && left-- === 0) return node;
  }
  return undefined;
}

function isReady(node: SimNode): boolean {
  return node.life === "running" && node.live;
}
