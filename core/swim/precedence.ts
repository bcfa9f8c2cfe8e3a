/** Decides which of two membership updates (claims) about one member wins (SWIM, section 4.2, with *left* added). */
import type { MemberState } from "../node/event.ts";

/** At the same incarnation, the higher rank wins. */
const ranks: Readonly<Record<MemberState, number>> = {
  alive: 0,
  suspect: 1,
  // The suspicion was not refuted in time.
  down: 2,
  // A member's own statement that it left outranks what others observed.
  left: 3,
};

/**
 * Whether the claim (`state`, `incarnation`) replaces the one that is held. Only the subject raises its incarnation, so a
 * claim at a higher one is newer than everything that was said at lower ones.
 */
export function beats(
  state: MemberState,
  incarnation: number,
  heldState: MemberState,
  heldIncarnation: number,
): boolean {
  if (incarnation !== heldIncarnation) return incarnation > heldIncarnation;
  return ranks[state] > ranks[heldState];
}
