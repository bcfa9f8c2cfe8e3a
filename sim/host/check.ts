/**
 * A check watches a run from outside, with knowledge that no node has, and reports violated invariants. All its methods
 * are called between events, never inside a handler.
 */
import type { Notice, StoreRequest, StoreResponse } from "../../core/node/event.ts";
import type { Chunk, Op, Store } from "../../core/node/store.ts";
import type { CarriedOver } from "../../core/rejoin/unseen.ts";
import type { WaitResult } from "../../core/wait/port.ts";
import type { WaitRequest } from "../../core/wait/waits.ts";
import type { SimNode } from "./node.ts";
import type { SendEffect } from "./sender.ts";
import type { Kernel } from "../kernel/kernel.ts";
import type { Packet } from "../network/packet.ts";
import type { DiskFate } from "../scenario/scenario.ts";
import type { History } from "./history.ts";

export const builtInChecks = [
  "converge",
  "equal-tables",
  "no-lost-write",
  "whole-versions",
  "causal-order",
  "bookkeeping",
  "version-reuse",
  "membership",
  "member-history",
  "false-deaths",
  "no-crash",
  "bounds",
  "quiescence",
  "waits",
  "snapshots",
  "catalog",
  "pacing",
  "fleet",
  "region-detours",
  "write-order",
  "silences",
  "progress",
  "discovery",
  "problems",
  "migrations",
  "agreed-keys",
  "locks",
  "session-locks",
  "expressions",
  "operations",
  "final-rows",
  "live-queries",
  "idempotency",
  "forgery",
  "omissions",
  "access",
  "erasure",
  "complete-copy",
  "revert",
] as const;

export type BuiltInCheck = (typeof builtInChecks)[number];

/** `module`: a module's code threw, or misused the simulator. */
export type CheckName =
  | BuiltInCheck
  | "module"
  | `${"always" | "eventually" | "finally" | "program"}:${string}`;

export interface CheckContext {
  readonly kernel: Kernel;
  /** Every node that has existed in the run, by number. */
  readonly nodes: readonly SimNode[];
  readonly history: History;
  /** Whether stored data was corrupted without the version tracker knowing, so that rows may differ from their versions. */
  readonly rotted: boolean;
  /** Whether a hostile peer has been active, so that membership rumors may be forged. */
  readonly hostile: boolean;
  /** Whether the run has a module, whose clients may wait and ask whether nodes are ready. */
  readonly hasClients?: boolean;
  /** The groups of live nodes that can reach each other, if permanent faults block messages. */
  readonly sides?: readonly (readonly SimNode[])[] | null;
  /** Whether a fault blocks some of the traffic between the two nodes. */
  apart(a: number, b: number): boolean;
  /** Only the first report per check and node is kept. `node` is null for the run as a whole. */
  report(check: CheckName, node: number | null, detail: string): void;
}

export interface Check {
  /**
   * @param again whether this rewrites a version of the node's former actor
   * @param ops what the client asked for, unless it wrote SQL
   */
  committed?(node: SimNode, chunks: readonly Chunk[], again?: boolean, ops?: readonly Op[]): void;
  stored?(node: SimNode, request: StoreRequest, response: StoreResponse): void;
  noticed?(node: SimNode, notice: Notice): void;
  sending?(node: SimNode, effect: SendEffect): void;
  /** A message that a node is about to handle. */
  received?(packet: Packet): void;
  /**
   * Called when a node's process ends, while its store is still open.
   * @param isRebuild whether a snapshot replaces its replicated tables
   */
  dying?(node: SimNode, fate: DiskFate | "left", isRebuild?: boolean): void;
  /** Called before a node's database is replaced by a copy of that of `source`. */
  adopting?(node: SimNode, source: SimNode): void;
  /** Called before a node carries its writes over to a snapshot. @returns what to call afterwards */
  rebuilding?(node: SimNode, former: Store, snapshot: Store): (carried: CarriedOver) => void;
  booted?(node: SimNode): void;
  /** Called when the data of the whole node with this number has changed. */
  changed?(n: number): void;
  /** Called when a node has become ready by catching up with its peers. Only in runs with a module. */
  caughtUp?(node: SimNode): void;
  /**
   * Called when a client's wait begins.
   * @returns a function to call when the wait ends, unless the process ends first
   */
  waiting?(node: SimNode, request: WaitRequest): (result: WaitResult) => void;
  /** Called when a node has received all parts of a snapshot. Only with `collect.snapshotBytes`. */
  downloaded?(node: SimNode, parts: readonly Uint8Array[], original: Uint8Array): void;
  checkpointed?(node: SimNode): void;
  /** Called periodically during the run. */
  sample?(): void;
  /**
   * Called at the end: all but the permanent faults are lifted, and the cluster has settled or
   * timed out.
   */
  atEnd?(): void;
}
