/** Runs the schedule of a regression with its mend, and without. */
import { createRng } from "../../../sim/kernel/rng.ts";
import type { Scenario } from "../../../sim/scenario/scenario.ts";
import { loadSwitchable, type Switchable } from "../../search/mutants/switchable.ts";
import type { Regression } from "./regression.ts";
import type { Outcome, outcomeOf } from "./simulator.ts";

export type Simulator = Switchable<{ readonly outcomeOf: typeof outcomeOf }>;

export function loadSimulator(regressions: readonly Regression[]): Promise<Simulator> {
  return loadSwitchable(
    "test/seeds/replay/simulator.ts",
    regressions.map(({ mutant }) => mutant),
  );
}

export class Replay {
  readonly #simulator: Simulator;
  readonly #regression: Regression;

  constructor(simulator: Simulator, regression: Regression) {
    this.#simulator = simulator;
    this.#regression = regression;
  }

  /** @throws Error if the run fails, with the scenario as its cause */
  mended(scenario: Scenario): Outcome {
    const outcome = this.#simulator.module.outcomeOf(scenario);
    const failure = this.#failureOf(outcome);
    if (failure === null) return outcome;
    throw new Error(`the run fails without a mutant: ${failure}`, {
      cause: JSON.stringify(scenario),
    });
  }

  undone(scenario: Scenario): Outcome {
    const simulator = this.#simulator;
    return simulator.withMutant(this.#regression.mutant.name, () =>
      simulator.module.outcomeOf(scenario),
    );
  }

  /** Whether the situation occurs. @throws Error if it seems to, but the run also fails with the mend */
  needsMend(scenario: Scenario): boolean {
    const { symptom } = this.#regression;
    const undone = this.undone(scenario);
    if (symptom === "another trace") return this.mended(scenario).traceHash !== undone.traceHash;
    const failure = this.#failureOf(undone);
    if (failure === null || !symptom.test(failure)) return false;
    this.mended(scenario);
    return true;
  }

  /**
   * The scenario if the situation occurs in it, or else a variant with other network delays in which it does. Almost
   * any change to the protocol shifts the timing of a run. Another seed would also change what the operators do.
   */
  find(scenario: Scenario, variants: number): Scenario | null {
    if (this.needsMend(scenario)) return scenario;
    this.mended(scenario);
    for (let n = 1; n <= variants; n++) {
      const variant = retimed(scenario, n);
      if (this.needsMend(variant)) return variant;
    }
    return null;
  }

  #failureOf({ failure, rebuilt, convergedAfterMs }: Outcome): string | null {
    const { atMost = {} } = this.#regression;
    if (failure !== null) return failure;
    if (rebuilt.length > (atMost.rebuilds ?? Infinity))
      return `nodes are rebuilt ${rebuilt.length} times`;
    const isSlow = (convergedAfterMs ?? 0) > (atMost.convergedAfterMs ?? Infinity);
    return isSlow ? `converges only after ${convergedAfterMs} ms` : null;
  }
}

/** Makes the network up to a third faster or slower. */
export function retimed(scenario: Scenario, n: number): Scenario {
  const { network } = scenario;
  if (!("min" in network.latencyMs)) return { ...scenario, salt: n };
  const factor = (2 + 2 * createRng(String(n)).unit()) / 3;
  const scaled = (ms: number): number => Math.round(ms * factor * 100) / 100;
  const latencyMs = { min: scaled(network.latencyMs.min), max: scaled(network.latencyMs.max) };
  return { ...scenario, network: { ...network, latencyMs } };
}
