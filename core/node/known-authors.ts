/** Finds the member behind an author id, for the machines that decide how long to wait for its versions. */
import type { ActorId } from "../base/ids.ts";
import type { Collector } from "../collect/collector.ts";
import type { Membership } from "../swim/membership.ts";
import type { Authors } from "../sync/stalls.ts";
import type { Now } from "./event.ts";
import { nodePrefixOf } from "./region.ts";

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

  awaitsMember(now: Now): boolean {
    return this.collector?.awaitsMember(now) ?? true;
  }
}
