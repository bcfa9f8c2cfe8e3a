/** The protocol's settings for real machines: a profile, adjusted for costs that the simulator does not model. */
import { profileConfig, type ReplicaConfig } from "../../../../core/node/config.ts";
import { maxInboxBytes } from "../../../../core/sync/inbox.ts";
import type { NetOptions } from "../net-messages.ts";

/**
 * On real machines an announcement costs a packet and its acknowledgement, and unbatched they outnumber the pushes. The
 * price of batching: a broken branch of the tree is noticed this much later.
 */
const announceDelayMs = 500;

/**
 * On busy machines some links look slow by a few scheduler slices. The tree is changed only for a larger gain, because
 * each change costs duplicates until it has settled.
 */
const noticeableMs = 50;

/** Extra links to the nearest peers gain less than `noticeableMs`, and each one needs announcements. */
const nearLinks = 0;

/** @param signed whether versions are signed, in which case members are not trusted */
export function realProfile(
  { profile, broadcast, batchMs }: Pick<NetOptions["gossip"], "profile" | "broadcast" | "batchMs">,
  { forgetAfterMinutes, forgetStoppedAfterMinutes, bufferBytes = Infinity }: NetOptions["db"],
  signed: boolean,
): ReplicaConfig {
  const config = profileConfig(profile);
  const ihaveDelayMs = Math.max(config.gossip.ihaveDelayMs, announceDelayMs);
  const shortcutMs = Math.max(config.gossip.shortcutMs, noticeableMs);
  const recentBytes = Math.min(config.gossip.recentBytes, bufferBytes / 2);
  const gossip = {
    ...config.gossip,
    recentBytes,
    mode: broadcast,
    ihaveDelayMs,
    shortcutMs,
    nearLinks,
  };
  return {
    ...config,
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
