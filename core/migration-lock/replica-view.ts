/** A replica's members and versions, as the migration lock needs them. */
import type { OwnHeads, MigrationView } from "./port.ts";
import type { Replica } from "../node/replica.ts";
import type { LifeCycle } from "../life-cycle/life-cycle.ts";
import type { ActorId, Address } from "../base/ids.ts";
import type { Now } from "../node/event.ts";
import type { Head } from "../wire/migration-messages.ts";
import { hashText } from "../base/hash.ts";
import type { Stall } from "../stall/stall.ts";
import type { MemberStatus } from "../members/member-view.ts";
import { electorOf } from "../members/record.ts";

export class ReplicaView implements MigrationView {
  protected readonly replica: Replica;
  readonly #lifeCycle: Pick<LifeCycle, "state">;

  constructor(replica: Replica, lifeCycle: Pick<LifeCycle, "state">) {
    this.replica = replica;
    this.#lifeCycle = lifeCycle;
  }

  get self(): Address {
    return this.replica.membership.identity.address;
  }

  get elector(): number {
    return electorOf(this.replica.membership.identity) as number;
  }

  get isReady(): boolean {
    return this.#lifeCycle.state.phase === "ready";
  }

  get isOutdated(): boolean {
    return this.replica.outdated;
  }

  ownHeads(committed: readonly Head[] = []): OwnHeads {
    const replica = this.replica;
    const headOf = (actor: ActorId): Head => {
      const known = committed.find((head) => head.actor === actor)?.version ?? 0;
      return { actor, version: Math.max(known, replica.booksOf(actor)?.held.max ?? 0) };
    };
    const { actor, regional } = replica;
    return { shared: headOf(actor), regional: regional && headOf(regional.actor) };
  }

  members(now: Now): MemberStatus[] {
    return this.replica.members.statuses(now.monoMs);
  }

  holds(head: Head): boolean {
    return this.replica.holds(head);
  }

  stallOf(member: Address): Stall | null {
    return this.replica.stallOf(member);
  }

  heads(): Head[] {
    return this.replica.ledger
      .actors()
      .map(({ actor, held }) => ({ actor, version: held.max ?? 0 }))
      .filter(({ version }) => version > 0);
  }

  absentDigest(): number {
    const { members } = this.replica;
    const present = members.running().filter((one) => members.stateOf(one) === "up");
    const spokenFor = new Set(present.map(({ actor }) => actor));
    const others = this.heads().filter(({ actor }) => !spokenFor.has(actor));
    return 1 + (hashText(JSON.stringify(others)).hi >>> 0);
  }

  isInRegion(member: Address): boolean {
    const { membership } = this.replica;
    return membership.regionOf(member) === membership.identity.region;
  }
}
