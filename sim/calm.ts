/**
 * Whether the cluster has settled: equal data and ledgers on all nodes, and accurate member lists. A ledger may list a
 * partial version whose other chunks were lost with a disk, provided that all ledgers do.
 */
import { membershipProblems } from "./check/membership.ts";
import { regionalProblem } from "./check/regional.ts";
import type { SimWorld } from "./world.ts";

export function isCalm({ agreement, nodes }: SimWorld): boolean {
  if (agreement.sinceUs < 0 || nodes.some((node) => node.leaving)) return false;
  let books: Readonly<{ hi: number; lo: number }> | null = null;
  for (const node of nodes) {
    if (node.replica === null) continue;
    const { ledger } = node.replica;
    if (books === null) books = { ...ledger.hash };
    else if (books.hi !== ledger.hash.hi || books.lo !== ledger.hash.lo) return false;
  }
  if (regionalProblem(nodes) !== null) return false;
  return membershipProblems(nodes, 1).length === 0;
}
