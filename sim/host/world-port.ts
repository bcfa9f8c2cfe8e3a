/** The interface through which a simulated node queries the world and reports to it. */
import type { Address } from "../../core/base/ids.ts";
import type { Notice, Plane, StoreRequest, StoreResponse } from "../../core/node/event.ts";
import type { Chunk, Store, StoreSummary } from "../../core/node/store.ts";
import type { OutdatedReason } from "../../core/trace/trace-event.ts";
import type { Check } from "./check.ts";
import type { Kernel } from "../kernel/kernel.ts";
import type { Network } from "../network/network.ts";
import type { Packet } from "../network/packet.ts";
import type { Host } from "./host.ts";
import type { Scenario } from "../scenario/scenario.ts";
import type { SimNode } from "./node.ts";
import type { SendEffect } from "./sender.ts";
import type { Task, TaskFailure } from "./task.ts";

/** The part of the simulated world that every kind of host uses. */
export interface HostWorld {
  readonly kernel: Kernel;
  readonly network: Network;
  /** By node: until when its process is busy. One flat array, because every message reads an entry. */
  readonly busyUntilUs: number[];
  /** The boot number of a node, −1 while it is down. Needed only with finite processors. */
  bootOf?(node: number): number;
  addressOf(node: number): Address;
  /** The node that receives a message to this address, chosen at random if several share it; −1 if there is none. */
  receiverOf(address: Address, from: Host): number;
  /** Called when a node sends a message, even if its I/O is blocked. */
  sending?(node: Host, effect: SendEffect): void;
  /** Called when a node starts handling a message. */
  received(packet: Packet): void;
  /** A reliable message was sent to an address that no node has. */
  nobodyAt(node: Host, to: Address, plane: Plane): void;
}

export interface World extends HostWorld {
  /** Takes the packets of snapshots, if the scenario gives these a size. */
  readonly transfers: { takes(node: SimNode, packet: Packet): boolean } | null;
  /** Takes the packets of state machines that run beside the replica. */
  readonly services?: World["transfers"];
  readonly checks: readonly Check[];
  /** Whether there may be clients, who can wait for peers and ask whether a node is ready. */
  readonly hasClients: boolean;
  readonly scenario?: Pick<Scenario, "seeds" | "nodes" | "fleet">;
  /** Calls `work` in an event of its own. */
  after(us: number, work: () => void): void;
  /** The number of the node at this address; −1 if there is none. */
  numberOf(address: Address): number;
  /** A node has switched to a new actor. */
  renamed(node: SimNode): void;
  /** A node has rewritten a version of its former actor under its current actor. */
  writtenAgain(node: SimNode, chunks: readonly Chunk[], summary: StoreSummary): void;
  /** Brings what only `former` has into the snapshot that replaces it. */
  carryOver(node: SimNode, former: Store, snapshot: Store, wallMs: number): void;
  /** A transaction is durable; `chunks` is empty when it changed nothing. */
  committed(node: SimNode, task: Task, chunks: readonly Chunk[], summary: StoreSummary): void;
  /** The node has changed the schema of the cluster. */
  altered(node: SimNode, chunks: readonly Chunk[], summary: StoreSummary): void;
  /** The node has moved to another region and dropped the former region's rows. */
  moved(node: SimNode, summary: StoreSummary): void;
  writeFailed(node: SimNode, task: Task, failure?: TaskFailure): void;
  stored(node: SimNode, request: StoreRequest, response: StoreResponse): void;
  noticed(node: SimNode, notice: Notice): void;
  /** Called when a purge has left a node behind. `peer` has a snapshot for it, as do all `peers`. */
  outdated(node: SimNode, peer: Address, why: OutdatedReason, peers?: readonly Address[]): void;
  checkpointed(node: SimNode): void;
  /** Called when a handler threw, which is always a bug. */
  broke(node: SimNode, error: unknown): void;
}
