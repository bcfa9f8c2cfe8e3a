/**
 * Decides whether the cluster has been reseeded (reset to a backup) without this node (RD16). One peer's word is enough: the
 * node's data has then been discarded, and no write that it took would ever spread.
 */
import type { Address } from "../base/ids.ts";
import { isLaterReseed } from "./reseed-ids.ts";
import type { MemberView } from "../members/member-view.ts";

export interface ReseedNotice {
  readonly peer: Address;
  readonly id: number;
}

/** `member`: the node has known the peer in its present cluster. `bootstrap`: it is alone, and looks for its cluster there or has just founded one. */
export type Relation = "member" | "bootstrap" | "stranger";

export class MissedReseed {
  /** A member's notice. The host stores it, since the reseeded nodes may be out of reach after a restart. */
  ofMember: ReseedNotice | null;
  /** A bootstrap node's notice. The bootstrap node may be listed by mistake, so this one lasts only while the node is alone. */
  #ofBootstrapNode: ReseedNotice | null = null;
  readonly #own: number | null;

  /** @param own the id of the last reseed that the node has taken part in @param saved `ofMember` in its last run */
  constructor(own: number | null, saved: ReseedNotice | null) {
    this.#own = own;
    this.ofMember = saved;
  }

  /** Why the node must not serve; null if it has missed no reseed. */
  get why(): string | null {
    const notice = this.ofMember ?? this.#ofBootstrapNode;
    if (notice === null) return null;
    const { peer, id } = notice;
    const otherwise =
      notice === this.ofMember
        ? `if only ${peer} was reseeded, by mistake, run patina members forget ${peer}, with --force if the rest are no majority`
        : `if ${peer} is in another cluster, correct gossip.bootstrap`;
    return `the node has missed a reseed that ${peer} took part in: stop it and run patina reseed --join ${id}; ${otherwise}`;
  }

  /** Call when a handshake has failed because the peer has another cluster id. */
  hear(notice: ReseedNotice, relation: Relation): void {
    if (!isLaterReseed(notice.id, this.#own)) return;
    // A stranger may be a test cluster, made from this one's backup and configuration.
    if (relation === "member") this.ofMember = notice;
    else if (relation === "bootstrap" && this.#own === null) this.#ofBootstrapNode = notice;
  }

  /** Call when the node has admitted a peer, which is therefore in its cluster. */
  admitted(peer: Address): void {
    this.#ofBootstrapNode = null;
    if (this.ofMember?.peer === peer) this.ofMember = null;
  }

  /** Drops the notice of a member that an operator has forgotten. */
  review(members: Pick<MemberView, "hasEnded">): void {
    if (this.ofMember !== null && members.hasEnded(this.ofMember.peer)) this.ofMember = null;
  }
}
