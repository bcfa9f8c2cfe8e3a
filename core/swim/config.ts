/**
 * The settings of membership and its three profiles. All members of a cluster must use the same profile: with different
 * periods they would judge each other by different timeouts.
 */
import type { DetectorSetup } from "./detector.ts";

export interface SwimConfig {
  readonly profile: "lan" | "wan" | "fast";
  /** Each member sends one ping per period (SWIM, section 3). */
  readonly periodMs: number;
  /** Without an answer after this long, the node asks others to ping, and pings over the reliable path. */
  readonly probeTimeoutMs: number;
  /** A helper that has no answer for this long sends a nack; timeout + nack must stay below the period. */
  readonly nackTimeoutMs: number;
  /** How many helpers are asked after a failed direct ping (SWIM's k). */
  readonly indirectProbes: number;
  /** The minimum time between two rounds of gossip. */
  readonly gossipIntervalMs: number;
  /** The number of members per round of gossip. */
  readonly gossipFanout: number;
  /** After a quiet period, the unused allowance lets the first round go to this many members at once. */
  readonly gossipBurst: number;
  /** λ: a rumor is sent at most λ·⌈log10(n+1)⌉ times by each member. */
  readonly retransmitFactor: number;
  /** The minimum suspicion timeout is this factor · max(1, log10 n) · period, for n members. */
  readonly suspicionFactor: number;
  /** The maximum suspicion timeout, for a suspicion that no member confirms, is this factor times the minimum. */
  readonly suspicionMaxFactor: number;
  /** How many independent confirmations reduce the suspicion timeout to its minimum (Lifeguard's k). */
  readonly suspicionConfirmations: number;
  /** How long suspects get final pings before they are declared down. Set to 0, as in SWIM, only to measure the benefit. */
  readonly lastWordMs: number;
  /** Highest local health score; timeouts are multiplied by score + 1. */
  readonly localHealthMax: number;
  /** Lifeguard's buddy system: the next message to a suspect tells it so. Turned off only to measure the benefit. */
  readonly tellAccused: boolean;
  /** Whether a reported death is checked before it is believed. Turning it off gives plain SWIM, for comparison. */
  readonly weighDeaths: boolean;
  /** Whether a late timer means that this process was frozen. Turning it off gives plain SWIM, for comparison. */
  readonly noticeStalls: boolean;
  /** How many times slower membership may run while timers or answers are late. 1 never slows it. */
  readonly paceMax: number;
  /** After a longer pause than this, the fast failure detector (`core/watch`) calls a member silent. 0 turns that detector off. */
  readonly silentAfterMs: number;
  /** The largest datagram that is known to get through. */
  readonly datagramBytes: number;
  /** Minimum time between two exchanges of member list digests started by one member. */
  readonly exchangeIntervalMs: number;
  /** A list that changed this recently is expected to differ from others, as rumors are still spreading. */
  readonly settleMs: number;
  /** How many pings per second the whole cluster sends to members that are down. */
  readonly reconnectsPerSec: number;
  readonly downRetentionMs: number;
  readonly leftRetentionMs: number;
  /**
   * The size limit of the member list. Beyond it, the members gone longest are discarded first; then newcomers are
   * refused.
   */
  readonly maxMembers: number;
  /** Bootstrap nodes that do not answer are asked again after this long, doubled up to `joinRetryMaxMs`. */
  readonly joinRetryMs: number;
  readonly joinRetryMaxMs: number;
  /** A member's budget for replies to joiners. Beyond it they get a sample and find the rest through digests. */
  readonly joinReplyBytesPerSec: number;
  /** How long a leaving node keeps announcing that it leaves. */
  readonly leaveLingerMs: number;
  /** A custom failure detector that replaces SWIM's probe cycle. */
  readonly detector?: DetectorSetup;
}

const hourMs = 3_600_000;

export const lanProfile: SwimConfig = {
  profile: "lan",
  periodMs: 1000,
  probeTimeoutMs: 500,
  nackTimeoutMs: 100,
  indirectProbes: 3,
  gossipIntervalMs: 200,
  gossipFanout: 3,
  gossipBurst: 9,
  retransmitFactor: 4,
  suspicionFactor: 4,
  suspicionMaxFactor: 6,
  suspicionConfirmations: 2,
  lastWordMs: 150,
  localHealthMax: 7,
  tellAccused: true,
  weighDeaths: true,
  noticeStalls: true,
  paceMax: 8,
  silentAfterMs: 1000,
  datagramBytes: 1200,
  exchangeIntervalMs: 500,
  settleMs: 250,
  reconnectsPerSec: 8,
  downRetentionMs: 24 * hourMs,
  leftRetentionMs: hourMs,
  maxMembers: 65_536,
  joinRetryMs: 500,
  joinRetryMaxMs: 2000,
  joinReplyBytesPerSec: 8 * 1024 * 1024,
  leaveLingerMs: 1000,
};

/** The profile for round trips of up to about 300 ms, and paths that occasionally stall for a second. */
export const wanProfile: SwimConfig = {
  ...lanProfile,
  profile: "wan",
  periodMs: 5000,
  probeTimeoutMs: 3000,
  nackTimeoutMs: 1200,
  lastWordMs: 1000,
  gossipIntervalMs: 500,
  gossipFanout: 4,
  gossipBurst: 12,
  exchangeIntervalMs: 1000,
  settleMs: 1000,
  joinRetryMs: 2000,
  joinRetryMaxMs: 8000,
  leaveLingerMs: 2500,
};

/** Finds a crash within 5 s at 100 members, at two and a half times the idle traffic. */
export const fastProfile: SwimConfig = {
  ...lanProfile,
  profile: "fast",
  periodMs: 400,
  probeTimeoutMs: 200,
  nackTimeoutMs: 40,
  lastWordMs: 100,
  gossipIntervalMs: 100,
  exchangeIntervalMs: 250,
  settleMs: 125,
  leaveLingerMs: 500,
};

export const swimProfiles = { lan: lanProfile, wan: wanProfile, fast: fastProfile } as const;
