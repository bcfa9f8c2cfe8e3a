/**
 * Keeps the simulated machines in step with the "world" (the main simulator, which has the faults, checks and trace), and passes
 * work between them. The machines have their own event queue, because their cluster is formed before the run's time begins.
 */
import type { SimWorld } from "../../../../sim/world/world.ts";
import type { Simulation } from "../../os/simulation.ts";

/** A run changes its phase at multiples of this, without an event that the machines could wait for. */
const stepUs = 50_000;

export class Bridge {
  readonly world: SimWorld;
  readonly simulation: Simulation;
  /** The machines' time at which the run began; null before. */
  #originUs: number | null = null;
  #isWorldDue = false;

  constructor(world: SimWorld, simulation: Simulation) {
    this.world = world;
    this.simulation = simulation;
  }

  get hasBegun(): boolean {
    return this.#originUs !== null;
  }

  /** The run's time, as the machines have reached it. */
  get nowMs(): number {
    return this.#nowUs / 1000;
  }

  begin(): void {
    this.#originUs = this.simulation.scheduler.nowUs;
    this.world.after(0, () => this.#advance());
  }

  /** Has `work` done in an event of the world, at the machines' present time. */
  inWorld(work: () => void): void {
    this.#isWorldDue = true;
    this.world.kernel.callAt(this.#nowUs, work);
  }

  /** Starts `work` on the outside thread, which runs the clients and checkers that drive the simulated machines. */
  outside(work: () => unknown): void {
    this.simulation.outside.post(work);
  }

  note(n: number, client: string, text: string): void {
    const { trace, kernel } = this.world;
    this.inWorld(() => trace.write({ t: kernel.nowUs, k: "note", n, client, text }));
  }

  get #nowUs(): number {
    return this.#originUs === null ? 0 : this.simulation.scheduler.nowUs - this.#originUs;
  }

  #advance(): void {
    const { nowUs, nextUs } = this.world.kernel;
    const afterStepUs = Math.ceil(nowUs / stepUs) * stepUs + 1;
    const untilUs = (this.#originUs as number) + Math.min(nextUs, afterStepUs);
    this.#isWorldDue = false;
    this.simulation.run(untilUs, () => this.#isWorldDue);
    this.inWorld(() => this.#advance());
  }
}
