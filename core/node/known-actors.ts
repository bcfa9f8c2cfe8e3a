/** Finds the member behind an actor id, for the machines that decide how long to wait for its versions. */
import type { ActorId, Address } from "../base/ids.ts";
import type { Purger } from "../purge/purger.ts";
import type { Membership } from "../swim/membership.ts";
import type { Actors } from "../sync/stalls.ts";
import type { Now } from "./event.ts";
import { nodePrefixOf } from "./region.ts";
import type { ActorVersions } from "../sync/actor-versions.ts";

export class KnownActors implements Actors {
  /** Null while the replica is being put together. */
  purger: Purger | null = null;
  readonly #membership: Membership;
  /** The answers since the members last changed. Few actors are asked about, but often. */
  readonly #found = new Map<ActorId, ReturnType<Actors["memberOf"]>>();

  constructor(membership: Membership) {
    this.#membership = membership;
  }

  membersChanged(): void {
    if (this.#found.size > 0) this.#found.clear();
  }

  memberOf(actor: ActorId): ReturnType<Actors["memberOf"]> {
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

  /** How many of an actor's versions are known to be missing. The rest of one that was lost with it will never come. */
  behind(now: Now, versions: ActorVersions): number {
    const { actor, behind, held, partialCount, staged } = versions;
    if (partialCount === 0 || staged?.isEmpty === false) return behind;
    const isGone = (this.memberOf(actor)?.state ?? "left") === "left" && !this.awaitsMember(now);
    return isGone ? (held.max ?? 0) - held.count : behind;
  }

  awaitsMember(now: Now): boolean {
    return this.purger?.awaitsMember(now) ?? true;
  }
}
