/** The settings and callbacks with which `agent.ts` creates a `LocalNode`, the node's service on the main thread. */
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
  /** The release of Patina, such as 0.6.0. */
  readonly version: string;
  /** Limits on reader processes and on open queries per reader. */
  readonly readers: ReaderRoom;
  readonly liveRoom: LiveRoom;
  /** Implements `reload`: the service itself reads no configuration files. */
  readonly reload: () => Promise<readonly string[]>;
  /** A writer that has work but uses no processor time for this long counts as hung. Default: 10 s. */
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
  readonly failed: (failure: { readonly why: string; readonly code: NetFailure }) => void;
}
