/** Decides whom a node asks about the writes of a lock's former holder, and when it gives those writes up for lost (AG31). */
import type { ActorId } from "../base/ids.ts";
import type { MemberState } from "../node/event.ts";
import { isOfRegion, markOf, nodePrefixOf } from "../node/region.ts";

/** Time for a host to restart. Until then its writes may still arrive. */
export const lostAfterMs = 5 * 60_000;
/** Asking this many members is enough: anti-entropy would have brought a version from any other member to one of them. */
const maxAsked = 8;

export interface Peer {
  readonly addr: string;
  readonly actorId: string;
  readonly region: string;
  readonly state: MemberState;
  readonly rttMs: number | null;
  readonly silence?: unknown;
}

export interface Fleet<Member extends Peer> {
  /** This node's region. */
  readonly region: string;
  /** This node is among them. */
  readonly members: readonly Member[];
  /** The members that are away, and have neither left for good nor been forgotten. */
  readonly absent: readonly { readonly address: string; readonly awayMs: number }[];
}

export const isRunning = ({ state }: Peer): boolean => state === "alive" || state === "suspect";

/** The member that writes as this actor. One that has moved is listed under both addresses. */
export function memberOf<Member extends Peer>(
  actor: ActorId,
  members: readonly Member[],
): Member | undefined {
  const found = members.filter(({ actorId }) => nodePrefixOf(actorId) === nodePrefixOf(actor));
  return found.find(isRunning) ?? found[0];
}

/** A test that is false for the actors of other regions' regional tables, whose versions never come here. */
export function receivedIn(region: string, members: readonly Peer[]): (actor: ActorId) => boolean {
  const regions = new Set(members.map((member) => member.region));
  regions.delete(region);
  const marks = [...regions].map(markOf);
  return (actor) => !marks.some((mark) => isOfRegion(actor, mark));
}

/** The members to ask in place of the actor: this node, and the nearest others that get the actor's versions. */
export function membersToAsk<Member extends Peer>(
  actor: ActorId,
  { region, members }: Pick<Fleet<Member>, "region" | "members">,
): Member[] {
  const [writer, isRegional] = [memberOf(actor, members), isOfRegion(actor, markOf(region))];
  const distance = ({ rttMs }: Peer): number => rttMs ?? Number.MAX_SAFE_INTEGER;
  return members
    .filter((one) => one.state === "alive" && !one.silence && one !== writer)
    .filter((one) => !isRegional || one.region === region)
    .toSorted((a, b) => distance(a) - distance(b))
    .slice(0, maxAsked);
}

/** Whether the actor's host may still bring its versions. */
export function mayReturn(actor: ActorId, { members, absent }: Fleet<Peer>): boolean {
  const writer = memberOf(actor, members);
  if (writer !== undefined && isRunning(writer)) return true;
  // After a restart this node does not know the actors of absent members, so any of them may be the actor.
  const mayBeActor = (address: string): boolean =>
    writer === undefined ? !members.some(({ addr }) => addr === address) : address === writer.addr;
  return absent.some(({ address, awayMs }) => awayMs < lostAfterMs && mayBeActor(address));
}

/**
 * The version to wait for, if the actor's host will not return.
 * @param heads what each asked member holds of the actor; null if it has not answered, and so may hold more
 */
export function survivingVersion(version: number, heads: readonly (number | null)[]): number {
  return Math.min(version, Math.max(0, ...heads.map((head) => head ?? version)));
}
