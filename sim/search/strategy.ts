/** The interface of a strategy, which guides the simulator's search for failing runs. */
import type { Rng } from "../../core/base/rng.ts";
import type { Tactician } from "../faults/tactic.ts";

/** Something that runs have reached: a combination of the nodes' states, or a node's reaction to a message. */
export interface Situation {
  /** The run that reached it soonest, and when. */
  readonly seed: string;
  readonly atMs: number;
  /** How many runs have reached it. */
  readonly runs: number;
  /** How many runs have branched from it. */
  readonly branches: number;
}

/** Chooses the faults of a `swarm` nemesis within each run, and where each run of a sweep begins. */
export interface Strategy extends Tactician {
  /** The situation from which the next run branches; null for a new seed. Without this method, all runs are independent. */
  choose?(situations: readonly Situation[], rng: Rng): Situation | null;
}
