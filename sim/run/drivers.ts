/** Drives the first phase of a run: workloads, planned faults and the nemesis. */
import { getOrAdd } from "../../core/base/get-or-add.ts";
import type { Rng } from "../../core/base/rng.ts";
import type { TableSchema } from "../../core/crdt/schema.ts";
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
  readonly #rng: Rng;
  readonly #pools = new Map<Workload, readonly SimNode[]>();
  #poolsFor = 0;
  #edits = 0;
  readonly #nextEditId = (): number => ++this.#edits;

  constructor(world: SimWorld, faults: Faults, rng: Rng) {
    this.#world = world;
    this.#faults = faults;
    this.#rng = rng;
    const { scenario } = world;
    this.#tables = tablesOf(scenario.schema);
    scenario.faults.forEach((fault, i) => {
      if (fault.kind !== "random") return;
      this.#nemeses.set(i, new Nemesis(fault, world, faults, rng.fork(`nemesis/${i}`)));
    });
  }

  /** Schedules the scenario's faults, workloads and purging in the kernel. */
  plan(): void {
    const { scenario, kernel } = this.#world;
    scenario.faults.forEach((fault, i) => {
      if (fault.kind !== "random") kernel.callAt(fault.atMs * 1000, () => this.#faultDue(fault));
      else this.#planNemesis(this.#nemeses.get(i) as Nemesis, fault.fromMs);
    });
    this.#planPurge();
    scenario.workload.forEach((work, i) => {
      if (work.kind === "random") this.#planRandomWork(work, this.#rng.fork(`workload/${i}`));
      else kernel.callAt(work.atMs * 1000, () => this.#submitPlanned(work));
    });
  }

  /** Each round signals every running node to purge tombstones. */
  #planPurge(): void {
    const everyMs = this.#world.scenario.collect?.everyMs ?? 0;
    if (everyMs <= 0) return;
    this.#world.after(everyMs * 1000, () => {
      if (this.stopped) return;
      for (const node of this.#world.nodes) {
        if (node.replica !== null && node.runState === "running") node.signal({ type: "collect" });
      }
      this.#planPurge();
    });
  }

  stop(): void {
    this.stopped = true;
    for (const nemesis of this.#nemeses.values()) nemesis.finish();
  }

  #faultDue(fault: Fault): void {
    const { kernel, scenario } = this.#world;
    const isLate = kernel.nowUs <= (scenario.lateUntilMs ?? 0) * 1000;
    if (!this.stopped || isLate) this.#faults.carryOut(fault);
  }

  #planNemesis(nemesis: Nemesis, atMs: number): void {
    const { toMs, everyMs } = nemesis.plan;
    const { kernel } = this.#world;
    kernel.callAt(atMs * 1000, () => {
      if (this.stopped) return;
      const nowMs = kernel.nowUs / 1000;
      if (nowMs >= toMs) return nemesis.finish();
      nemesis.act();
      this.#planNemesis(nemesis, Math.min(nowMs + everyMs, toMs));
    });
  }

  #submitPlanned(work: Exclude<Workload, RandomWorkload>): void {
    const task: Task =
      work.kind === "ops"
        ? { type: "ops", ops: expandOps(work.ops), planned: true }
        : { type: "sql", statements: work.statements };
    this.#submit(this.#world.nodes[work.node] as SimNode, task);
  }

  #planRandomWork(work: RandomWorkload, rng: Rng): void {
    const { kernel } = this.#world;
    const due = (): void => {
      if (this.stopped) return;
      const nextUs = kernel.nowUs + randomGapUs(work, rng);
      if (nextUs <= work.toMs * 1000) kernel.callAt(nextUs, due);
      this.#submitRandom(work, rng);
    };
    kernel.callAt(work.fromMs * 1000 + randomGapUs(work, rng), due);
  }

  #submitRandom(work: RandomWorkload, rng: Rng): void {
    const table = this.#tables.find(({ name }) => name === work.table) as TableSchema;
    const draw = rng.unit();
    const ops = randomOps(work, table, rng);
    const node = pickReadyNode(this.#poolOf(work), draw);
    if (node === undefined) return;
    const edited = withEdits(ops, table, node.store, rng, this.#nextEditId);
    this.#submit(node, { type: "ops", ops: edited, planned: false });
  }

  /** The nodes that a workload may write on. Cached until a node is added. */
  #poolOf(work: RandomWorkload): readonly SimNode[] {
    const { nodes } = this.#world;
    const numbers = work.nodes;
    if (numbers === null) return nodes;
    if (this.#poolsFor !== nodes.length) {
      this.#poolsFor = nodes.length;
      this.#pools.clear();
    }
    return getOrAdd(this.#pools, work, () => numbers.flatMap((n) => nodes[n] ?? []));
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
  return node.runState === "running" && node.live;
}
