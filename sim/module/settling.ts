/**
 * Tracks since when a module's `eventually` properties have held on every live node. For a custom protocol, this replaces Patina's
 * convergence.
 */
import type { Failed, Properties } from "./properties.ts";
import type { SimWorld } from "../world/world.ts";
import type { WorkloadRun } from "./workload-run.ts";

/** How long the properties must hold, after the faults are over, before the run ends. */
const steadyUs = 5_000_000;

export class Settling {
  /** Since when all properties have held; −1 while one of them does not. */
  sinceUs = -1;
  readonly #world: SimWorld;
  readonly #properties: Properties;
  readonly #workload: WorkloadRun | null;
  /** The latest failure. Its node is checked first, so that one evaluation is usually enough. */
  #failed: Failed | null = null;

  constructor(world: SimWorld, properties: Properties, workload: WorkloadRun | null) {
    this.#workload = workload;
    this.#world = world;
    this.#properties = properties;
  }

  /** Whether the module defines what it means to have settled. */
  get isDefined(): boolean {
    return this.#properties.hasEventually;
  }

  look(): void {
    const { nodes, kernel } = this.#world;
    const count = this.isDefined ? nodes.length : 0;
    const first = this.#failed?.n ?? 0;
    for (let i = 0; i < count; i++) {
      const failed = this.#properties.unsettled((first + i) % count);
      if (failed === null) continue;
      this.#failed = failed;
      this.sinceUs = -1;
      return;
    }
    if (this.sinceUs < 0) this.sinceUs = kernel.nowUs;
  }

  /** Call now and then once the faults are over. @returns whether the run may end */
  isOver(deadlineUs: number): boolean {
    const { kernel, scenario } = this.#world;
    this.look();
    if (this.#workload?.isDone === false) return false;
    if (this.#workload !== null && !this.isDefined) return true;
    if (this.sinceUs >= 0 && this.sinceUs <= deadlineUs) {
      return kernel.nowUs >= Math.max(this.sinceUs, scenario.durationMs * 1000) + steadyUs;
    }
    if (kernel.nowUs < deadlineUs) return false;
    if (this.sinceUs >= 0 && this.#failed !== null) {
      // The property holds at this instant, so the final check would miss the failure.
      const { name, n, detail } = this.#failed;
      this.#world.report(`eventually:${name}`, n, `held only now and then: ${detail}`);
      this.sinceUs = -1;
    }
    return true;
  }
}
