/** A workload of the built-in application: programs that use the nodes as any client would, and a judge of what they see. */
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
  /** That of the node when the program was started. */
  readonly boot: number;
  /** The run's time, which no host's clock affects. */
  readonly atMs: number;
}

/** It knows the programs' reports and the faults. Its methods are called on the outside thread. */
export interface Judge<Report = never> {
  /** Called when the cluster has been founded, before the run's time begins. */
  prepare?(): Promise<void>;
  /** Called before a host's programs start, or start again. A new host has joined by then. */
  booted?(node: HostedNode): void;
  heard?(report: Report, from: Origin): void;
  /** Called once a second. */
  round?(): void;
  /** Whether the programs must go on after `durationMs`, because a verdict is not yet known. */
  readonly isUndecided?: boolean;
  /** Those that `workloadTasks` names. */
  readonly tasks?: Readonly<Record<string, Task>>;
  /** Called for each of the `applicationEvents` that is no operator's task. */
  begin?(event: HostFault, node: HostedNode, lifted: AbortSignal): void;
  /** Called when the programs have been stopped, and the nodes have settled or failed to. */
  finish?(): Promise<void>;
}
