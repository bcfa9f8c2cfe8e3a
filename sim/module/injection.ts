/** Injects the faults that a user's test module asks for during a simulated run. */
import type { Rng } from "../../core/base/rng.ts";
import type { Faults } from "../faults/faults.ts";
import { checkPatinasFault } from "../protocol/fit.ts";
import { OwnNode } from "../protocol/node.ts";
import { readNumber } from "../scenario/json-reader.ts";
import { readFaultNow } from "../scenario/parse-faults.ts";
import { type Fault, maxDurationMs } from "../scenario/scenario.ts";
import type { SimWorld } from "../world/world.ts";
import type { FaultInput, Observer } from "./api.ts";
import { type Seen, SimView, withNodeNumbers } from "./views.ts";
import { checkFaultFits } from "../scenario/whole-nodes.ts";

/** @throws ScenarioError */
export function readInjected(given: FaultInput, { scenario, nodes, kernel }: SimWorld): Fault {
  const fault = readFaultNow(withNodeNumbers(given), kernel.nowUs / 1000, scenario, nodes.length);
  checkFaultFits(fault, "fault", scenario);
  if (nodes[0] instanceof OwnNode) nodes[0].checkFault(fault, "fault");
  else checkPatinasFault(fault, "fault");
  return fault;
}

/** The `sim` of a filter or of `observe`. */
export class ObserverView extends SimView implements Observer {
  readonly #world: SimWorld;
  readonly #faults: Faults;
  readonly #isInHandler: boolean;

  /** @param isInHandler whether its user runs within a node's handler, so that a fault must wait for the next event */
  constructor(seen: Seen, rng: Rng, faults: Faults, isInHandler: boolean) {
    super(seen, rng);
    this.#world = seen.world;
    this.#faults = faults;
    this.#isInHandler = isInHandler;
  }

  fault(given: FaultInput, forMs?: number): void {
    const world = this.#world;
    if (this.nowMs >= world.scenario.durationMs) return;
    const fault = readInjected(given, world);
    if (forMs !== undefined)
      readNumber(forMs, "fault", 0, maxDurationMs, "a number of milliseconds");
    const begin = (): void => {
      const id = this.#faults.inject(fault);
      if (id !== null && forMs !== undefined)
        world.after(forMs * 1000, () => this.#faults.lift(id));
    };
    if (this.#isInHandler) world.after(0, begin);
    else begin();
  }
}
