/** A fault-injection tactic that makes two nodes (the rivals) broadcast at once, so that a third gets their messages interleaved. */
import type { Arena, Tactic } from "../faults/tactic.ts";
import { pick } from "../kernel/rng.ts";
import { isBroadcast } from "./steps.ts";

/** Once both rivals are broadcasting, their messages are held back only for this long. */
const raceMs = 30;

/**
 * Holds one node's broadcast until another node has broadcast the same kind of message. Each receiver then gets both, in either
 * order.
 */
export function rivals({ rng, lateKinds }: Arena): Tactic {
  const [chance, longestMs] = [pick(rng, [0.05, 0.3]), pick(rng, [300, 1000])];
  let [heldNode, heldUntilMs, metMs] = [-1, 0, -Infinity];
  return (moment) => {
    const { step, nowMs, isFresh } = moment;
    const { on, n, name, peer } = step;
    if (on === "receive" && peer !== heldNode && lateKinds("release", n).includes(name)) {
      metMs = nowMs;
      return { action: "release", message: name, longestMs: 0, latestMs: pick(rng, [0, 1, 10]) };
    }
    if (!isBroadcast(moment)) return null;
    // The rivals' next steps are interleaved too.
    const isRace = nowMs - metMs <= raceMs;
    if (!isRace && nowMs < heldUntilMs) return null;
    if (rng.unit() >= (isRace || isFresh ? 0.5 : chance)) return null;
    [heldNode, heldUntilMs] = [n, nowMs + (isRace ? raceMs : longestMs)];
    return { action: "hold", message: name, longestMs: heldUntilMs - nowMs };
  };
}
