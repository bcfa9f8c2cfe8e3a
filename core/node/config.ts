/** All tuning parameters of a replica. A profile fits a kind of network; single values may be overridden. */
import type { Optional } from "../base/optional.ts";
import { type GossipConfig, gossipProfiles } from "../gossip/config.ts";
import { type SwimConfig, swimProfiles } from "../swim/config.ts";
import { type SyncConfig, syncProfiles } from "../sync/config.ts";

export interface CollectConfig {
  /**
   * A member that is down for longer than this no longer blocks tombstone collection, and is rebuilt when it comes
   * back. 0: this node takes no part in collection.
   */
  readonly forgetAfterMs: number;
  /** Like `forgetAfterMs`, for a member that was shut down; the shorter of the two applies. Default: 15 minutes. */
  readonly forgetStoppedAfterMs?: number;
  /**
   * How many members must confirm that this node was left behind, if there are that many. More than 1 if members may
   * lie.
   */
  readonly witnesses: number;
}

/** The name of a set of protocol timings; see `profileConfig`. */
export type Profile = "lan" | "wan" | "fast";

/** All settings of membership, broadcast, anti-entropy and the collection of tombstones. */
export interface ReplicaConfig {
  readonly swim: SwimConfig;
  readonly gossip: GossipConfig;
  readonly sync: SyncConfig;
  readonly collect: CollectConfig;
}

/** The settings that a program gives to a `Replica`. Start from `defaultConfig` or `profileConfig`. */
export interface GivenConfig {
  readonly swim: Optional<SwimConfig, "lastWordMs">;
  readonly gossip: GossipConfig;
  readonly sync: Optional<SyncConfig, "exchangesRows">;
  /** If omitted, this node takes no part in collection, so it never has to be rebuilt by its host. */
  readonly collect?: CollectConfig;
}

export function completeConfig({ swim, gossip, sync, collect }: GivenConfig): ReplicaConfig {
  // Reuse the parts that need no defaults, so that the replicas of a simulation keep sharing them.
  return {
    swim: swim.lastWordMs === undefined ? { ...swim, lastWordMs: 0 } : (swim as SwimConfig),
    gossip,
    sync:
      sync.exchangesRows === undefined ? { ...sync, exchangesRows: true } : (sync as SyncConfig),
    collect: collect ?? { forgetAfterMs: 0, witnesses: 1 },
  };
}

const weekMs = 7 * 24 * 3_600_000;

/**
 * Returns the settings of a profile. `lan`: round trips of milliseconds. `wan`: up to some 300 ms. `fast`: a LAN that
 * finds crashes sooner.
 */
export function profileConfig(profile: Profile): ReplicaConfig {
  return {
    swim: swimProfiles[profile],
    gossip: gossipProfiles[profile],
    sync: syncProfiles[profile],
    collect: { forgetAfterMs: weekMs, forgetStoppedAfterMs: weekMs, witnesses: 1 },
  };
}

/** The settings of the `lan` profile. */
export const defaultConfig: ReplicaConfig = profileConfig("lan");
