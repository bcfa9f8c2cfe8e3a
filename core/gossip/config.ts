/** The settings of broadcast and its profiles. */
import type { Spreading, SpreadingParts } from "./spreading.ts";

export interface GossipConfig {
  /** For simulations: creates a custom replacement for flood or tree. */
  readonly spreading?: (parts: SpreadingParts) => Spreading;
  /** `flood`: two rounds of pushes to a few members. `tree`: computed routes. Nodes in different modes work together. */
  readonly mode: "flood" | "tree";
  /** Rate limit for pushes and announcements. A burst may be one second's worth. */
  readonly bytesPerSec: number;
  /** Under load, a node forwards and stores new versions together, at this interval. 0 or absent: each at once. */
  readonly batchMs?: number;
  /** Flood: the second round of pushes comes after this long. */
  readonly repeatDelayMs: number;
  /** Flood: the number of members pushed to in the second round. */
  readonly repeatFanout: number;
  /** Tree: rings over all members; each gives two neighbours. Their union is an expander (Law, Siu, INFOCOM 2003). */
  readonly rings: number;
  /** Tree: rings over the members of one's own region, when there are several regions. */
  readonly regionRings: number;
  /** Tree: announcements to neighbours are batched for this long (±50 %), so that only one end of a link announces. */
  readonly ihaveDelayMs: number;
  /** Tree: minimum wait for an announced message before asking for it; longer if messages usually take longer. */
  readonly graftDelayMs: number;
  /** Tree: the wait before asking the next node that announced it. */
  readonly graftRetryMs: number;
  /** Tree: 0 turns off the spare copy of each push that every other region gets (`spare-copies.ts`). */
  readonly expressPerRegion: number;
  /** Tree: spare copies are sent if the measured round trip to some region is at least this long. With 0, they always are. */
  readonly expressRttMs: number;
  /** Limits on the messages kept to answer grafts (requests for a missed message): count, bytes and age. */
  readonly recentMessages: number;
  readonly recentBytes: number;
  readonly recentMs: number;
}

export const lanGossip: GossipConfig = {
  mode: "tree",
  bytesPerSec: 64 * 1024 * 1024,
  batchMs: 15,
  repeatDelayMs: 100,
  repeatFanout: 2,
  rings: 3,
  regionRings: 2,
  // An announcement costs a packet and its acknowledgement, and unbatched they would outnumber the pushes.
  ihaveDelayMs: 500,
  graftDelayMs: 50,
  graftRetryMs: 100,
  expressPerRegion: 2,
  // A retransmission reaches nearer regions soon enough.
  expressRttMs: 20,
  recentMessages: 4096,
  recentBytes: 8 * 1024 * 1024,
  recentMs: 10_000,
};

/** The profile for wide-area networks, with round trips of up to about 300 ms. */
const wanGossip: GossipConfig = {
  ...lanGossip,
  bytesPerSec: 16 * 1024 * 1024,
  repeatDelayMs: 300,
  expressRttMs: 0,
  // A retransmission over the longest paths takes about 300 ms, and delays the messages behind it as long.
  graftDelayMs: 400,
  graftRetryMs: 300,
  recentMs: 30_000,
};

export const gossipProfiles = { lan: lanGossip, wan: wanGossip, fast: lanGossip } as const;
