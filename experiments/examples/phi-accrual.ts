/**
 * The φ accrual failure detector (Hayashibara, Défago, Yared and Katayama, SRDS 2004). Each member pings the next few in
 * the order of addresses, takes their answers as heartbeats, and suspects one whose silence has become too unlikely.
 */
import type { Detector, DetectorNode } from "patina/sim";

/** Three watchers give a suspicion the two confirmations that shorten its timeout. */
const params = { threshold: 8, watched: 3 };
const windowLength = 100;
const ticksPerPeriod = 4;

/** −log10 of the chance of so long a silence, if the gaps between heartbeats are normally distributed. */
export function phi(
  silenceMs: number,
  gapsMs: readonly number[],
  leastDeviationMs: number,
): number {
  const mean = gapsMs.reduce((sum, ms) => sum + ms, 0) / gapsMs.length;
  const variance = gapsMs.reduce((sum, ms) => sum + (ms - mean) ** 2, 0) / gapsMs.length;
  const z = (silenceMs - mean) / Math.max(Math.sqrt(variance), leastDeviationMs);
  if (z <= 0) return 0;
  // The tail is the density times Mills' ratio, here by a bound that is within 1 % from z = 3.
  const ratio = 2 / (z + Math.sqrt(z * z + 4));
  return (z * z) / 2 / Math.LN10 - Math.log10(ratio / Math.sqrt(2 * Math.PI));
}

function detector(node: DetectorNode<typeof params>): Detector {
  const { periodMs } = node;
  const watches = new Map<string, { heardMs: number; gapsMs: number[]; isAsked: boolean }>();
  let ticks = node.rng.below(ticksPerPeriod);

  function pingSuccessors(): void {
    const { peers } = node;
    const first = Math.max(
      0,
      peers.findIndex((peer) => peer > node.address),
    );
    const next = [...peers.slice(first), ...peers.slice(0, first)].slice(0, node.params.watched);
    for (const peer of next) {
      if (watches.has(peer)) continue;
      watches.set(peer, { heardMs: node.monotonicMs, gapsMs: [], isAsked: false });
    }
    for (const [peer, watch] of watches) {
      watch.isAsked = next.includes(peer) || node.stateOf(peer) === "suspect";
      if (watch.isAsked) node.ping(peer);
      else watches.delete(peer);
    }
  }

  return {
    tickMs: periodMs / ticksPerPeriod,
    tick() {
      if (ticks++ % ticksPerPeriod === 0) pingSuccessors();
      for (const [peer, { heardMs, gapsMs, isAsked }] of watches) {
        if (!isAsked) continue;
        // Without a least deviation, a steady network would make the slightest delay look like a crash.
        const level = phi(
          node.monotonicMs - heardMs,
          gapsMs.length > 0 ? gapsMs : [periodMs],
          periodMs / 10,
        );
        if (level > node.params.threshold) node.suspect(peer);
      }
    },
    heard(from, kind) {
      const watch = watches.get(from);
      if (kind !== "ack" || watch?.isAsked !== true) return;
      // The first answer ends no gap, so it counts as punctual.
      watch.gapsMs.push(watch.gapsMs.length > 0 ? node.monotonicMs - watch.heardMs : periodMs);
      if (watch.gapsMs.length > windowLength) watch.gapsMs.shift();
      watch.heardMs = node.monotonicMs;
      watch.isAsked = false;
    },
  };
}

export default { params, detector };
