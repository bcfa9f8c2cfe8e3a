/**
 * Records the claims (votes) by which a cluster has allotted ranges of sequence numbers. Each number is allotted once, so two
 * nodes that know different claims to one number now belong to separate clusters, whatever past they share (LN08).
 */

import { getOrAdd } from "../base/get-or-add.ts";
import { type Interval, IntervalSet } from "../base/interval-set.ts";

export type Claim = readonly [low: number, high: number, id: number];

/** All claims must fit into a connection's handshake. Overflow policy: the lowest are dropped, which are the oldest as a rule. */
export const maxClaims = 64;

/** The claims of all lists, ascending. Adjacent ones with the same id become one. */
export function unionOfClaims(...lists: (readonly Claim[] | undefined)[]): Claim[] {
  return [...numbersById(lists.flatMap((list) => list ?? []))]
    .flatMap(([id, numbers]) => numbers.ranges().map(([low, high]): Claim => [low, high, id]))
    .sort((a, b) => a[0] - b[0] || a[2] - b[2])
    .slice(-maxClaims);
}

/** Whether each list has a claim that the other lacks, to the same number. After a merge, nodes know both claims. */
export function claimsConflict(one: readonly Claim[] = [], other: readonly Claim[] = []): boolean {
  const numbers = IntervalSet.of(unknownTo(other, one));
  return unknownTo(one, other).some((range) => numbers.hasAny(...range));
}

function unknownTo(known: readonly Claim[], claims: readonly Claim[]): Interval[] {
  const numbers = numbersById(known);
  return claims.flatMap(([low, high, id]) => numbers.get(id)?.gaps(low, high) ?? [[low, high]]);
}

function numbersById(claims: readonly Claim[]): Map<number, IntervalSet> {
  const numbers = new Map<number, IntervalSet>();
  for (const [low, high, id] of claims) {
    getOrAdd(numbers, id, () => new IntervalSet()).add(low, high);
  }
  return numbers;
}
