/**
 * Whether a node reaches a majority of its cluster (MR06). Any code that decides for the whole cluster checks this. The majority
 * is the one that a migration needs, so it follows the electors while hosts come and go (TU14).
 */
import type { Address } from "../base/ids.ts";
import type { Replica } from "../node/replica.ts";
import type { Rolls } from "../wire/migration-messages.ts";
import { isMajorityAmong, winsTieAmong } from "./majority.ts";
import type { MemberStatus } from "../members/member-view.ts";
import { electorOf } from "../members/record.ts";

export class Reach {
  readonly #replica: Replica;
  readonly #rolls: () => Rolls;

  constructor(replica: Replica, rolls: () => Rolls) {
    this.#replica = replica;
    this.#rolls = rolls;
  }

  /** The other members that are neither down, stopped nor silent. */
  running(nowMs: number): Address[] {
    return this.#replica.members
      .statuses(nowMs)
      .flatMap(({ address, state }) => (state === "up" ? [address] : []));
  }

  /**
   * Without asking anybody: null if the node seems to reach a majority, and otherwise for how long it has not, at least.
   * A node that is cut off alone needs long to declare half of the members down, but soon notices that it hears none.
   */
  lostForMs(nowMs: number): number | null {
    const unheardMs = this.#replica.membership.unheardMs(nowMs);
    const peers = unheardMs > 0 ? new Set<Address>() : undefined;
    if (this.hasMajority(nowMs, peers)) return null;
    return Number.isFinite(unheardMs) ? unheardMs : 0;
  }

  /**
   * @param peers those that count beside this node; by default, the running ones
   * @param breaksTie whether exactly half will do if it has the member with the first name (MR07)
   */
  hasMajority(nowMs: number, peers?: ReadonlySet<Address>, breaksTie = false): boolean {
    const { members, membership, records } = this.#replica;
    if (!records.hasStarted) return false;
    const others = members.statuses(nowMs);
    // It has bootstrap nodes but no record of any member, so the cluster may be of any size.
    if (others.length === 0 && membership.joining) return false;
    const self = membership.identity;
    const own: MemberStatus = {
      address: self.address,
      name: self.name,
      state: "up",
      elector: electorOf(self),
    };
    const present = others.filter(({ address, state }) => peers?.has(address) ?? state === "up");
    const isMajority = breaksTie ? winsTieAmong : isMajorityAmong;
    return isMajority(this.#rolls(), [own, ...others], [own, ...present]);
  }
}
