/** A replica's members, as borrowing and claiming need them. */
import type { Address } from "../base/ids.ts";
import type { Replica } from "../node/replica.ts";
import { lastAddressOf, placeholderOf } from "../swim/whereabouts.ts";
import type { MemberView } from "./peers.ts";

/** The latest ends keep their members from entering the roster through another node's. Others are struck a step later. */
const latestEnds = 256;

/** @param away see `AllocatorOutput.away` */
export function membersInView(
  replica: Replica,
  away: readonly Address[],
): Required<Pick<MemberView, "members" | "up" | "stalled" | "down" | "left" | "forgotten">> {
  const { membership, records } = replica;
  const members = membership.members();
  const self = membership.identity.address;
  const others = members.filter(({ address }) => address !== self && !records.hasEnded(address));
  const inState = (...states: string[]): Address[] =>
    others.filter(({ state }) => states.includes(state)).map(({ address }) => address);
  const running = inState("alive", "suspect");
  const latest = records.ends
    .list()
    .slice(-latestEnds)
    .flatMap(({ address, name }) => [address, placeholderOf(lastAddressOf(address), name)]);
  return {
    members,
    up: running.filter((address) => !replica.stallOf(address)),
    stalled: running.filter((address) => replica.stallOf(address)),
    down: inState("down"),
    left: inState("left"),
    forgotten: [...new Set([...latest, ...away])].filter((address) => records.hasEnded(address)),
  };
}
