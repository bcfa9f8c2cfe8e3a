/** All tuning parameters of a replica. A profile fits a kind of network; single values may be overridden. */
import { type GossipConfig, gossipProfiles } from "../gossip/config.ts";
import { type SwimConfig, swimProfiles } from "../swim/config.ts";
import { type SyncConfig, syncProfiles } from "../sync/config.ts";

export interface PurgeConfig {
  /**
   * A member that is down for longer than this no longer blocks purging, and is rebuilt when it comes
   * back. 0: this node takes no part in purges.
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

/** All settings of membership, broadcast, anti-entropy and the purging of tombstones. Start from `profileConfig`. */
export interface ReplicaConfig {
  readonly swim: SwimConfig;
  readonly gossip: GossipConfig;
  readonly sync: SyncConfig;
  readonly collect: PurgeConfig;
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
