/** Builds the configuration of the simulated replicas from a scenario's profile and settings. */
import type { GossipConfig } from "../../core/gossip/config.ts";
import { profileConfig, type ReplicaConfig } from "../../core/node/config.ts";
import type { SwimConfig } from "../../core/swim/config.ts";
import type { Directory } from "../../core/swim/directory.ts";
import type { ChunkPool } from "../../core/sync/chunk-pool.ts";
import type { Scenario } from "../scenario/scenario.ts";

/** Objects shared by all replicas of a run. */
export interface SharedByReplicas {
  readonly directory: Directory;
  readonly chunks: ChunkPool;
}

export type ReplicaProfile = Pick<
  Scenario,
  "profile" | "broadcast" | "collect" | "signed" | "settings"
> &
  Pick<GossipConfig, "spreading"> &
  Pick<SwimConfig, "detector">;

export function replicaConfig({
  profile,
  broadcast,
  collect,
  signed = false,
  settings,
  spreading,
  detector,
}: ReplicaProfile): ReplicaConfig {
  const config = profileConfig(profile);
  const { forgetAfterMs } = collect ?? config.collect;
  const swim = settings?.swim === undefined ? config.swim : { ...config.swim, ...settings.swim };
  return {
    swim: detector === undefined ? swim : { ...swim, detector },
    gossip: {
      ...config.gossip,
      ...settings?.gossip,
      mode: broadcast,
      ...(spreading && { spreading }),
    },
    sync: { ...config.sync, ...settings?.sync, exchangesRows: !signed },
    collect: { forgetAfterMs, forgetStoppedAfterMs: forgetAfterMs, witnesses: signed ? 2 : 1 },
  };
}
