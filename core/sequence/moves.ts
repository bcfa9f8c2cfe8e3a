/**
 * Follows changes of address among the nodes that vote on claims to sequence numbers (SQ10, `DESIGN.md`). A node that moves keeps
 * its place in the roster (all voters) and among the witnesses (the voters of the last won claim).
 */
import type { Address } from "../base/ids.ts";
import {
  isPlaceholder,
  isSameMember,
  lastAddressOf,
  type Listed,
  type MemberKey,
  placeholderOf,
  Whereabouts,
} from "../swim/whereabouts.ts";
import type { Ranges } from "./ranges.ts";

/**
 * Replaces the addresses of moved nodes in `ranges`. A former address stays in the roster until a claim is won without it, because
 * all rosters must become equal, and other nodes may not know whose it was.
 * @returns the new address of each node that has moved, by its former one
 */
export function followMoves(
  ranges: Ranges,
  self: Address,
  members: readonly Listed[],
): Map<Address, Address> {
  const whereabouts = new Whereabouts(members);
  const { roster, electors, witnesses, pending, holders: before } = ranges;
  // The node may outlive all others that know whose its former address was.
  for (const [address, known] of roster.size > 0 ? before : [])
    if (address !== self && known !== null && whereabouts.of(address, known) === self)
      ranges.enrol([address]);
  const holders = new Map<Address, MemberKey | null>();
  const moves = new Map<Address, Address>();
  for (const address of new Set([self, ...roster, ...electors, ...witnesses, ...pending])) {
    const listed = whereabouts.holders.get(address);
    const isHeld = listed !== undefined && whereabouts.of(address, listed) === address;
    const holder = isHeld ? { name: listed.name, nodeId: listed.nodeId } : undefined;
    const known = before.has(address) ? before.get(address) : (listed ?? namedIn(address, members));
    if (known === undefined) continue;
    const to = known === null ? address : whereabouts.of(address, known);
    const stays = known === null || to === address || haveBothVoted(ranges, address, to);
    holders.set(address, holder ?? (stays ? known : null));
    if (stays) continue;
    moves.set(address, to);
    holders.set(to, { name: known.name, nodeId: known.nodeId });
  }
  ranges.holders = holders;
  ranges.isUnsaved ||= [...holders].some(([at, one]) => one?.nodeId !== before.get(at)?.nodeId);
  if (moves.size === 0) return moves;
  ranges.enrol([...moves].flatMap(([from, to]) => (roster.has(from) ? to : [])));
  // The new holder of an address may have voted before this node heard of it.
  const reused = [...electors, ...pending].filter((one) => moves.has(one) && holders.get(one));
  ranges.electors = afterMoves(electors, moves);
  ranges.witnesses = afterMoves(witnesses, moves);
  ranges.changeVoters((voters) => afterMoves(voters, moves));
  ranges.pending = [...new Set([...afterMoves(pending, moves), ...reused])];
  ranges.isUnsaved = true;
  return moves;
}

function afterMoves(
  addresses: readonly Address[],
  moves: ReadonlyMap<Address, Address>,
): Address[] {
  return [...new Set(addresses.map((one) => moves.get(one) ?? one))];
}

/** Finds by name the member behind a placeholder address. A placeholder from another node's roster carries no node id. */
function namedIn(address: Address, members: readonly Listed[]): Listed | undefined {
  if (!isPlaceholder(address)) return undefined;
  return members.find(({ name }) => placeholderOf(lastAddressOf(address), name) === address);
}

/** Whether a node and a copy of it have both voted. They then count as two witnesses, not as one node that has moved. */
function haveBothVoted({ electors, holders }: Ranges, a: Address, b: Address): boolean {
  const [one, other] = [a, b].map((at) => (electors.includes(at) ? holders.get(at) : null));
  return one != null && other != null && isSameMember(one, other);
}
