/** Reports on how well a failure detector did. They hold whole numbers, so that sums over many runs do not depend on the order. */

/** What a failure detector found and what it cost, in one run or in all runs of a sweep. */
export interface DetectionReport {
  /** The crashes that some live node could have detected. */
  readonly crashes: number;
  /** The crashes after which no node declared the member down before it restarted, or the run ended. */
  readonly missed: number;
  /** The longest time that the member of a missed crash was down; 0 if none was missed. */
  readonly longestMissedMs: number;
  /** From a crash until the first node suspects the member. */
  readonly suspected: DetectionTimes;
  /** From a crash until the first node declares the member down. */
  readonly declared: DetectionTimes;
  /** From a crash until all nodes that have been up since then have declared it. */
  readonly knownToAll: DetectionTimes;
  /** How often a running, reachable member was suspected. A suspicion counts once, however far it spreads. */
  readonly falseSuspicions: number;
  /** How often a running, reachable member was declared down. A declaration counts once, however far it spreads. */
  readonly falseDeaths: number;
  /** How often a living member was declared down because it or its accuser was paused or cut off. */
  readonly unreachableDeaths: number;
  /** All membership traffic, the detector's own messages included. */
  readonly bytes: number;
  /** The length of the run, times the number of nodes at its start. */
  readonly nodeMs: number;
}

/** The times that one stage of detection took, over the crashes that reached it. */
export interface DetectionTimes {
  readonly count: number;
  readonly totalMs: number;
  readonly meanMs: number | null;
  readonly maxMs: number | null;
}

export const noTimes: DetectionTimes = { count: 0, totalMs: 0, meanMs: null, maxMs: null };

export function addTimes(a: DetectionTimes, b: Omit<DetectionTimes, "meanMs">): DetectionTimes {
  if (b.maxMs === null) return a;
  const count = a.count + b.count;
  const totalMs = a.totalMs + b.totalMs;
  return {
    count,
    totalMs,
    meanMs: Math.round(totalMs / count),
    maxMs: Math.max(a.maxMs ?? 0, b.maxMs),
  };
}

export function addDetection(
  a: DetectionReport | undefined,
  b: DetectionReport | undefined,
): DetectionReport | undefined {
  if (a === undefined || b === undefined) return a ?? b;
  return {
    crashes: a.crashes + b.crashes,
    missed: a.missed + b.missed,
    longestMissedMs: Math.max(a.longestMissedMs, b.longestMissedMs),
    suspected: addTimes(a.suspected, b.suspected),
    declared: addTimes(a.declared, b.declared),
    knownToAll: addTimes(a.knownToAll, b.knownToAll),
    falseSuspicions: a.falseSuspicions + b.falseSuspicions,
    falseDeaths: a.falseDeaths + b.falseDeaths,
    unreachableDeaths: a.unreachableDeaths + b.unreachableDeaths,
    bytes: a.bytes + b.bytes,
    nodeMs: a.nodeMs + b.nodeMs,
  };
}
