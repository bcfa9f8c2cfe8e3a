/**
 * The interface through which a run drives whole nodes (the real node's code on virtual time). `runtime/lab/whole` implements it,
 * and it reaches the run with the store factory, since a caller provides that anyway.
 */
import type { Rng } from "../../core/base/rng.ts";
import type { Faults } from "../faults/faults.ts";
import type { Check, CheckName } from "../host/check.ts";
import type { SimModule } from "../module/api.ts";
import type { ProgramStage } from "../module/programs.ts";
import type { CallLog } from "../module/call-log.ts";
import { ScenarioError } from "../scenario/json-reader.ts";
import type { StoreFactory } from "../store/store-factory.ts";
import type { SimWorld } from "../world/world.ts";

export interface WholeRun extends Check {
  /** The tables that the nodes have besides the scenario's. */
  readonly tables: readonly string[];
  /** Records the calls of its programs and workloads. */
  readonly calls: CallLog;
  /** Whether the clients and the judges (the workloads' checkers) have finished. */
  readonly isOver: boolean;
  /** Whether the nodes that should be ready are, and hold the same versions. */
  readonly isSettled: boolean;
  /** How many acknowledged writes are missing at the end. */
  readonly lost: number;
  readonly lostWithDisk: number;
  /** Forms a cluster of the world's nodes. That happens before the run's time begins. */
  found(setup: SimModule["setup"]): void;
  /** Starts the client programs. @param stage what the module's programs need of the run, if there is a module */
  beginPrograms(stage?: ProgramStage): void;
  /** Call when the run's guard has aborted it. @returns the name of the program that was running, if any */
  aborted(): string | null;
  /** Ends all processes. The files stay until the stores are cleared. */
  halt(): void;
}

export interface WholeStores extends StoreFactory {
  /** Makes the world create whole nodes, by setting `world.makeNode`. @param checks the enabled checks; all by default */
  host(
    world: SimWorld,
    faults: Faults,
    rng: Rng,
    checks?: readonly CheckName[],
    module?: SimModule,
  ): WholeRun;
}

/** @throws ScenarioError */
export function wholeStoresOf(stores: StoreFactory | undefined): WholeStores {
  if (stores !== undefined && "host" in stores) return stores as WholeStores;
  throw new ScenarioError("wholeNodes", "such nodes run only in patina sim and patina/testing");
}

/** Whole nodes cannot start with the scenario's names, settings or schema, whatever the seed. */
export class StartError extends ScenarioError {}
