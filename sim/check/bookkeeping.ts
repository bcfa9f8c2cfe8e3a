/** Checks, at every sample, that the replica's in-memory record of the versions that it holds agrees with the store. */
import type { ActorHoldings } from "../../core/node/store.ts";
import type { SimNode } from "../host/node.ts";
import { sortedHoldings } from "./sorted-holdings.ts";
import { NodeByNode } from "./node-by-node.ts";

export class Bookkeeping extends NodeByNode {
  protected override judge(node: SimNode): void {
    if (node.store === null || node.replica === null) return;
    const stored = describe(node.store.holdings());
    const { ledger: tracker, regional } = node.replica;
    const booked = describe([...tracker.holdings(), ...(regional?.tracker.holdings() ?? [])]);
    if (stored === booked) return;
    this.context.report(
      "bookkeeping",
      node.n,
      `the store holds ${stored}; the books say ${booked}`,
    );
  }
}

function describe(holdings: readonly ActorHoldings[]): string {
  return sortedHoldings(holdings)
    .map(({ actor, head, gaps, partial }) => {
      const holes = gaps.map(([from, to]) => ` without ${from}-${to}`).join("");
      const parts = partial.map(
        ({ version, count, have }) => ` part of ${version}: ${JSON.stringify(have)}/${count}`,
      );
      return `${actor.slice(0, 8)}:${head}${holes}${parts.join("")}`;
    })
    .join(", ");
}
