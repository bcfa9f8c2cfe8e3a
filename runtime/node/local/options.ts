/** What a `LocalNode` is given. */
import type { LiveRoom, ReaderRoom } from "../../engine/config/memory.ts";
import type { NodeConfig } from "../../engine/config/node-config.ts";
import type { Logger } from "../../engine/observe/logger.ts";
import type {
  MainCalls,
  NetFailure,
  NetOptions,
  PeerSnapshot,
} from "../../engine/replication/net-messages.ts";

export interface LocalNodeOptions {
  readonly net: Omit<NetOptions, "clientSocket">;
  readonly log: Logger;
  readonly subscriptions: NodeConfig["subscriptions"];
  /** The version of Patina. */
  readonly version: string;
  /** Limits on reader processes and on open queries per reader. */
  readonly readers: ReaderRoom;
  readonly liveRoom: LiveRoom;
  /** Implements `reload`: the service itself reads no configuration files. */
  readonly reload: () => Promise<readonly string[]>;
  /** See `StoreHealthOptions`. Default: 10 s. */
  readonly hungAfterMs?: number;
  /** How many times the node was rebuilt in this process. */
  readonly rebuilds: number;
  /** Called when a peer's snapshot has arrived and the node must be rebuilt from it. */
  readonly leftBehind: (snapshot: PeerSnapshot) => void;
  /** Called when `leave` has succeeded, and the node must be stopped. */
  readonly left?: () => void;
  /** Answers hosts that want a certificate. */
  readonly joining?: MainCalls;
  /** Whether other members depend on this node alone for their certificates. */
  readonly isLastIssuer?: () => boolean;
  /** Called on a fatal failure. */
  readonly failed: (failure: { readonly why: string; readonly code: NetFailure }) => void;
}
