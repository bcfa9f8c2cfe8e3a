/**
 * What a `Process` of a custom protocol needs of its host, which is either the simulator (`node.ts`) or a real node
 * (`runtime/lab/real`).
 */
import type { WallClock } from "../host/wall-clock.ts";
import type { SimTrace } from "../measure/trace.ts";
import type { Scenario } from "../scenario/scenario.ts";
import type { SimWorld } from "../world/world.ts";
import type { KeyValueDisk } from "./disk.ts";
import type { Outbox } from "./outbox.ts";

/** The cluster, and whoever watches it. */
export interface ClusterPort
  extends Pick<
    SimWorld,
    "kernel" | "after" | "numberOf" | "addressOf" | "stepped" | "disturbed" | "broken" | "report"
  > {
  readonly scenario: Pick<Scenario, "nodes" | "params">;
  readonly nodes: { readonly length: number };
  readonly trace: Pick<SimTrace, "local" | "write">;
}

/** The machine on which the process runs. */
export interface MachinePort {
  readonly n: number;
  readonly name: string;
  readonly region: string;
  /** Differs for each process of the node. */
  readonly boot: number;
  readonly clock: ClockPort;
  readonly ownDisk: Pick<KeyValueDisk, "get" | "keys" | "write" | "issue">;
  readonly outbox: Pick<Outbox, "add" | "isWaiting">;
  /** Blocks the process until its writes are safe. @param isLate whether the handler has sent something before */
  sync(isLate: boolean): void;
}

export type ClockPort = Pick<WallClock, "read" | "monotonicMs">;
