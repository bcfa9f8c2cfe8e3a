/** How the replicas of a scenario are tuned. */
import { profileConfig, type ReplicaConfig } from "../../core/node/config.ts";
import type { Directory } from "../../core/swim/directory.ts";
import type { ChunkPool } from "../../core/sync/chunk-pool.ts";
import type { Scenario } from "../scenario/scenario.ts";

/** Objects shared by all replicas of a run. */
export interface SharedByReplicas {
  readonly directory: Directory;
  readonly chunks: ChunkPool;
}

export type ReplicaProfile = Pick<Scenario, "profile" | "broadcast" | "collect" | "signed">;

export function replicaConfig({
  profile,
  broadcast,
  collect,
  signed = false,
}: ReplicaProfile): ReplicaConfig {
  const config = profileConfig(profile);
  const { forgetAfterMs } = collect ?? config.collect;
  return {
    ...config,
    gossip: { ...config.gossip, mode: broadcast },
    sync: { ...config.sync, exchangesRows: !signed },
    collect: { forgetAfterMs, witnesses: signed ? 2 : 1 },
  };
}
