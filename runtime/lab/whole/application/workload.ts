/** A workload of the simulator's built-in test application: client programs, and a judge that checks what they see. */
import type { HostFault } from "../../../../sim/scenario/host-faults.ts";
import type { HostedNode } from "../nodes/hosted-node.ts";
import type { Task } from "./operator.ts";
import type { Stage } from "./stage.ts";

export interface Workload<Report = never> {
  /** The statements that create its tables, whose names no other workload uses. */
  readonly tables: readonly string[];
  /** One transaction of the first node, before any other has joined. */
  readonly founding?: readonly string[];
  /** One transaction, which all nodes have before the run's time begins. */
  readonly setup?: readonly string[];
  /**
   * The files that run on every host, from each boot, by name. They use `program.ts`. The package keeps all of them
   * in one folder, so their file names must differ.
   */
  readonly programs: Readonly<Record<string, URL>>;
  judge(stage: Stage): Judge<Report>;
}

/** Where and when a program has reported something. */
export interface Origin {
  readonly node: HostedNode;
  /** The node's boot count when the program was started. */
  readonly boot: number;
  /** The run's time, which no host's clock affects. */
  readonly atMs: number;
}

/** Checks the programs' reports, knowing the faults. It runs on the outside thread, which drives the simulation. */
export interface Judge<Report = never> {
  /** Called when the cluster has been founded, before the run's time begins. */
  prepare?(): Promise<void>;
  /** Called before a host's programs start, or start again. A new host has joined by then. */
  booted?(node: HostedNode): void;
  heard?(report: Report, from: Origin): void;
  /** Called once a second. */
  round?(): void;
  /** Whether the programs must go on after `durationMs`, because the judge cannot yet tell whether a check has failed. */
  readonly isUndecided?: boolean;
  /** The workload's own tasks for the simulated operator, as named in `workloadTasks`. */
  readonly tasks?: Readonly<Record<string, Task>>;
  /** Called for each of the `applicationEvents` that is no operator's task. */
  begin?(event: HostFault, node: HostedNode, lifted: AbortSignal): void;
  /** Called when the programs have been stopped, and the nodes have settled or failed to. */
  finish?(): Promise<void>;
}
