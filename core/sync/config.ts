/** The settings of anti-entropy and its profiles. Nodes with different settings work together. */

export interface SyncConfig {
  /** While versions arrive, a digest is sent to a random member at this interval. */
  readonly digestIntervalMs: number;
  /** While nothing changes, the interval grows by half each time, up to this maximum. */
  readonly digestIntervalMaxMs: number;
  /** How many digests per second the whole cluster sends to members believed to be down, to detect a healed partition. */
  readonly downDigestsPerSec: number;
  /** Versions that a periodic comparison finds missing may be on their way by broadcast: wait this long for them. */
  readonly graceMs: number;
  /** If more versions than this are missing, they are not just in flight, and are requested at once. */
  readonly graceVersions: number;
  /** A gap left by versions that overtook others is asked for after this long. */
  readonly gapDelayMs: number;
  /**
   * A question that is still unanswered this long after its peer was heard is asked again; doubled each time.
   * Default: `gapDelayMs`.
   */
  readonly askAgainMs?: number;
  /** A request times out if the peer sends no data for this long. */
  readonly answerTimeoutMs: number;
  /** The most peers to pull from at the same time. */
  readonly maxPulls: number;
  /** The most concurrent requests to one peer. Two are enough to hide the round trip. */
  readonly requestsPerPeer: number;
  /** The initial number of versions per request. It grows while answers are small. */
  readonly sliceVersions: number;
  readonly sliceVersionsMax: number;
  /**
   * Maximum payload bytes in answer to one request. Times `maxPulls` and `requestsPerPeer`, it bounds the bytes in
   * flight.
   */
  readonly windowBytes: number;
  /** The payload bytes in one message of an answer: few enough that a stream is not blocked for long. */
  readonly frameBytes: number;
  /** The most payload bytes that wait for the store. Default: 16 MiB. */
  readonly inboxBytes?: number;
  /** How many members get a hint (a notice that this node has new versions) after a pull has brought some. */
  readonly hintFanout: number;
  /** The minimum time between two rounds of hints. */
  readonly hintIntervalMs: number;
  /**
   * When a partition ends, about this many nodes of each side fetch from the other side at once, and broadcast what they
   * get. Each of them may send every version to every region. 0 or absent: each node fetches for itself.
   */
  readonly healingFetchers?: number;
  /** A failing store is asked again after this long, doubled up to the maximum. */
  readonly storeRetryMs: number;
  readonly storeRetryMaxMs: number;
  /** Markers (stand-ins for overwritten versions) that cannot be stored for this long are dropped and asked for again. */
  readonly markerTimeoutMs: number;
  /** Minimum time between two repairs of diverged rows started by this node; doubled while they fix nothing. */
  readonly repairIntervalMs: number;
  readonly repairIntervalMaxMs: number;
  /** Whether repair exchanges differing rows. Off if versions are signed, since nothing proves who wrote a row. */
  readonly exchangesRows: boolean;
}

export const lanSync: SyncConfig = {
  digestIntervalMs: 1000,
  digestIntervalMaxMs: 15_000,
  downDigestsPerSec: 4,
  graceMs: 250,
  graceVersions: 64,
  gapDelayMs: 250,
  askAgainMs: 250,
  answerTimeoutMs: 5000,
  maxPulls: 3,
  requestsPerPeer: 2,
  sliceVersions: 256,
  sliceVersionsMax: 65_536,
  windowBytes: 512 * 1024,
  frameBytes: 64 * 1024,
  hintFanout: 2,
  hintIntervalMs: 50,
  healingFetchers: 8,
  storeRetryMs: 100,
  storeRetryMaxMs: 10_000,
  markerTimeoutMs: 30_000,
  repairIntervalMs: 1000,
  repairIntervalMaxMs: 60_000,
  exchangesRows: true,
};

/** The profile for wide-area networks, with round trips of up to about 300 ms. */
const wanSync: SyncConfig = {
  ...lanSync,
  digestIntervalMs: 2000,
  graceMs: 1000,
  gapDelayMs: 1000,
  askAgainMs: 1000,
  answerTimeoutMs: 15_000,
  hintIntervalMs: 200,
};

export const syncProfiles = { lan: lanSync, wan: wanSync, fast: lanSync } as const;
