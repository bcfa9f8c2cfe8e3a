/** A replica's members and versions, as the turn needs them. */
import type { OwnHeads, TurnMember, TurnView } from "./port.ts";
import type { Replica } from "../node/replica.ts";
import type { LifeCycle } from "../life/life-cycle.ts";
import type { Known } from "../members/record.ts";
import { electorOf } from "./electors.ts";
import type { ActorId, Address } from "../base/ids.ts";
import type { MemberState, Now } from "../node/event.ts";
import { shownMembers, withoutFormerAddresses } from "../swim/whereabouts.ts";
import type { Head } from "../wire/turn-messages.ts";
import { hashText } from "../base/hash.ts";
import type { Stall } from "../stall/stall.ts";

type Life = Pick<LifeCycle, "state" | "unmet">;

/** The replica starts, and goes on counting its members' absences, once its seeds are resolved. */
const startingMs = 60_000;

export class ReplicaView implements TurnView {
  readonly #replica: Replica;
  readonly #life: Life;
  readonly #startedByMs: number;

  constructor(replica: Replica, life: Life, nowMs: number) {
    this.#startedByMs = nowMs + startingMs;
    this.#replica = replica;
    this.#life = life;
  }

  get self(): Address {
    return this.#replica.membership.identity.address;
  }

  get elector(): number {
    return electorOf(this.#replica.membership.identity) as number;
  }

  get isReady(): boolean {
    return this.#life.state.phase === "ready";
  }

  get isOutdated(): boolean {
    return this.#replica.outdated;
  }

  ownHeads(committed: readonly Head[] = []): OwnHeads {
    const replica = this.#replica;
    const headOf = (actor: ActorId): Head => {
      const known = committed.find((head) => head.actor === actor)?.version ?? 0;
      return { actor, version: Math.max(known, replica.booksOf(actor)?.held.max ?? 0) };
    };
    const { actor, regional } = replica;
    return { shared: headOf(actor), regional: regional && headOf(regional.author) };
  }

  members(now: Pick<Now, "monoMs">): TurnMember[] {
    const replica = this.#replica;
    const listed = replica.membership.members();
    const found = new Map<Address, TurnMember>();
    const add = (known: Known & { state: MemberState }, more: Partial<TurnMember> = {}): void => {
      const { address, name = address } = known;
      if (address === this.self || replica.retired.has(address)) return;
      const state = this.#stateOf(address, known.state);
      found.set(address, { address, name, state, elector: electorOf(known), ...more });
    };
    // The member list is empty after a restart, and forgets those that have been away for long.
    for (const address of this.#life.unmet(now.monoMs))
      add({ address, nodeId: null, state: "down" });
    for (const one of replica.records.absentMembers(now.monoMs))
      if (one.hasMoved !== true)
        add(one, { isRecalled: one.awayMs >= now.monoMs - this.#startedByMs });
    for (const { address } of listed) found.delete(address);
    for (const member of shownMembers(withoutFormerAddresses(listed)))
      add(member, { isSuspect: member.state === "suspect" });
    return [...found.values()];
  }

  #stateOf(address: Address, state: MemberState): TurnMember["state"] {
    if (state === "down") return "down";
    if (state === "left") return "stopped";
    return this.#replica.silenceOf(address) === null ? "up" : "silent";
  }

  holds(head: Head): boolean {
    return this.#replica.holds(head);
  }

  stallOf(member: Address): Stall | null {
    return this.#replica.stallOf(member);
  }

  heads(): Head[] {
    return this.#replica.ledger
      .actors()
      .map(({ actor, held }) => ({ actor, version: held.max ?? 0 }))
      .filter(({ version }) => version > 0);
  }

  absentDigest(): number {
    const present = this.#replica.membership
      .members()
      .filter(({ address, state }) => this.#stateOf(address, state) === "up");
    const spokenFor = new Set(present.map(({ actor }) => actor));
    const others = this.heads().filter(({ actor }) => !spokenFor.has(actor));
    return 1 + (hashText(JSON.stringify(others)).hi >>> 0);
  }

  isInRegion(member: Address): boolean {
    const { membership } = this.#replica;
    return membership.regionOf(member) === membership.identity.region;
  }
}
