/** How long one node may hold up a migration, and with it the writes that the migration blocks (TU05). */
import { unreachable } from "../base/assert.ts";
import type { Stall } from "../stall/stall.ts";
import type { MemberStatus } from "../members/member-view.ts";

/** How often a request is repeated. */
export const renewMs = 1000;

export function mayAnswer({ state }: MemberStatus): boolean {
  return state === "up" || state === "silent";
}

/** How long to wait for any answer from a member. */
export function answerMs(isKnownSilent: boolean): number {
  return isKnownSilent ? 500 : 5000;
}

/** The wait for the exchange of versions. It is below the default `statement_timeout`, so that an error can name the member. */
export function catchUpMs(blocksWrites: boolean, isKnownBehind = false): number {
  if (isKnownBehind) return 1000;
  return blocksWrites ? 10_000 : 45_000;
}

export function isOverlong(nowMs: number, stall: Stall, blocksWrites: boolean): boolean {
  return nowMs - stall.sinceMs >= stallMs(stall.cause, blocksWrites);
}

/** Counted from the start of the stall, so a member that is known to be stuck costs no time at all. */
function stallMs(cause: Stall["cause"], blocksWrites: boolean): number {
  switch (cause) {
    case "failing":
    case "hung":
      return 0;
    case "busy":
      return 5000;
    case "merging":
    case "migrating":
      return catchUpMs(blocksWrites);
    case "overloaded":
      return Infinity;
    default:
      return unreachable(cause);
  }
}
