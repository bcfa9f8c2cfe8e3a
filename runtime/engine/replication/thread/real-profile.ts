/**
 * Builds a real node's replica settings from a profile (a named set of timeouts, shared with the simulator) and its configuration.
 */
import { profileConfig, type ReplicaConfig } from "../../../../core/node/config.ts";
import type { DetectorSetup } from "../../../../core/swim/detector.ts";
import { maxInboxBytes } from "../../../../core/sync/inbox.ts";
import type { NetOptions } from "../net-messages.ts";

/** @param signed whether versions are signed, in which case members are not trusted */
export function realProfile(
  {
    profile,
    broadcast,
    batchMs,
    silentAfterMs,
  }: Pick<NetOptions["gossip"], "profile" | "broadcast" | "batchMs" | "silentAfterMs">,
  { forgetAfterMinutes, forgetStoppedAfterMinutes, bufferBytes = Infinity }: NetOptions["db"],
  signed: boolean,
  detector?: DetectorSetup,
): ReplicaConfig {
  const config = profileConfig(profile);
  const recentBytes = Math.min(config.gossip.recentBytes, bufferBytes / 2);
  const gossip = { ...config.gossip, recentBytes, mode: broadcast };
  return {
    ...config,
    swim: {
      ...config.swim,
      ...(detector && { detector }),
      ...(silentAfterMs !== undefined && { silentAfterMs }),
    },
    gossip: batchMs === undefined ? gossip : { ...gossip, batchMs },
    sync: {
      ...config.sync,
      exchangesRows: !signed,
      inboxBytes: Math.min(maxInboxBytes, bufferBytes),
    },
    collect: {
      forgetAfterMs: forgetAfterMinutes * 60_000,
      forgetStoppedAfterMs: (forgetStoppedAfterMinutes ?? forgetAfterMinutes) * 60_000,
      witnesses: signed ? 2 : 1,
    },
  };
}
