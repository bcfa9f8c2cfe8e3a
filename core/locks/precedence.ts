/** Which of two requests for the same lock, of different nodes, goes first (LK01, LK05). */
import { unreachable } from "../base/assert.ts";
import type { Address } from "../base/ids.ts";
import type { LockAsk } from "../wire/lock-messages.ts";
import type { LockRequest } from "./request.ts";

/** A rank is a request's Lamport timestamp. Ranks are equal only on different nodes, whose addresses then decide. */
export function isEarlier(
  rank: number,
  node: Address,
  otherRank: number,
  otherNode: Address,
): boolean {
  return rank === otherRank ? node < otherNode : rank < otherRank;
}

/**
 * Whether this node's request refuses a conflicting one of `asker`. `stance` says whether that one holds the locks already, queues
 * for them, or wants them at once. `since` is null unless the asker is a holder that has been paused.
 */
export function keepsOut(
  own: Pick<LockRequest, "phase" | "rank" | "isCutOff" | "wasPausedFor">,
  self: Address,
  { rank, stance, since }: Pick<LockAsk, "rank" | "stance" | "since">,
  asker: Address,
): boolean {
  const isFirst = isEarlier(own.rank, self, rank, asker);
  if (stance === "holds" || stance === "holdsCutOff") {
    if (own.phase !== "held") return false;
    // The asker has probably taken over during the pause. Its answer will show that, and both need not lose.
    if (since === null && own.wasPausedFor(asker)) return false;
    // The later holder has taken over from one that seemed dead, unless it was cut off itself.
    return own.isCutOff === (stance === "holdsCutOff") ? !isFirst : !own.isCutOff;
  }
  switch (own.phase) {
    case "held":
      return true;
    case "asking":
      return isFirst;
    case "blocked":
      return isFirst && stance === "queues";
    case "behind":
    case "over":
      return false;
    default:
      return unreachable(own.phase);
  }
}
