/** Selects the members that a wait must ask. */
import { hashText } from "../base/hash.ts";
import type { ActorId, Address } from "../base/ids.ts";
import type { Replica } from "../node/replica.ts";

export type PeersWanted = number | "all" | "decided";

/** The members that get this author's versions, this node among them. */
export function audienceOf(replica: Replica, actor: ActorId, wanted: PeersWanted): Address[] {
  const { region } = replica.membership.identity;
  const isRegional = replica.regional?.ledger.get(actor) !== undefined;
  return replica.membership
    .members()
    .filter((member) => {
      if (isRegional && member.region !== region) return false;
      // A member that is cut off may be writing the same rows.
      return member.state === "down" ? wanted === "decided" : member.state !== "left";
    })
    .map(({ address }) => address);
}

/** A digest of the addresses, equal on two nodes if they would ask the same members. */
export function digestOf(addresses: readonly Address[]): number {
  return hashText(addresses.toSorted().join(" ")).hi >>> 0;
}
