/** Finds the member behind an author id, for the machines that decide how long to wait for its versions. */
import type { ActorId, Address } from "../base/ids.ts";
import type { Collector } from "../collect/collector.ts";
import type { Membership } from "../swim/membership.ts";
import type { Authors } from "../sync/stalls.ts";
import type { Now } from "./event.ts";
import { nodePrefixOf } from "./region.ts";
import type { ActorLedger } from "../sync/actor-ledger.ts";

export class KnownAuthors implements Authors {
  /** Null while the replica is being put together. */
  collector: Collector | null = null;
  readonly #membership: Membership;
  /** The answers since the members last changed. Few authors are asked about, but often. */
  readonly #found = new Map<ActorId, ReturnType<Authors["memberOf"]>>();

  constructor(membership: Membership) {
    this.#membership = membership;
  }

  membersChanged(): void {
    if (this.#found.size > 0) this.#found.clear();
  }

  memberOf(actor: ActorId): ReturnType<Authors["memberOf"]> {
    if (!this.#found.has(actor)) {
      const self = this.#membership.identity.address;
      const prefix = nodePrefixOf(actor);
      // A node that has moved is listed under both addresses.
      const members = this.#membership
        .members()
        .filter((member) => member.address !== self && member.actor.startsWith(prefix));
      this.#found.set(actor, members.find(({ state }) => state === "alive") ?? members[0]);
    }
    return this.#found.get(actor);
  }

  epochOf(member: Address): number | undefined {
    return this.#membership.identityOf(member)?.epoch;
  }

  /** How many of an author's versions are known to be missing. The rest of one that was lost with it will never come. */
  behind(now: Now, author: ActorLedger): number {
    const { actor, behind, held, partialCount, staged } = author;
    if (partialCount === 0 || staged?.isEmpty === false) return behind;
    const isGone = (this.memberOf(actor)?.state ?? "left") === "left" && !this.awaitsMember(now);
    return isGone ? (held.max ?? 0) - held.count : behind;
  }

  awaitsMember(now: Now): boolean {
    return this.collector?.awaitsMember(now) ?? true;
  }
}
