/** Chooses which peers a node asks for a report of the versions they hold, and when: as it joins, after writes, and as it stops. */
import type { Address } from "../base/ids.ts";
import type { Rng } from "../base/rng.ts";
import type { Replica } from "../node/replica.ts";
import type { Group } from "./copies.ts";
import { addressesOf, isRunning } from "../members/member-view.ts";

/** The pause between two rounds doubles from `least` to `most`, while there is somebody to ask. */
export const pausesMs = { urgent: { least: 20, most: 250 }, routine: { least: 1000, most: 5000 } };
const askedAtOnce = 3;
/** While some peer is already fetching from a stopping node, further peers are tried only once in this many rounds. */
const roundsPerTry = 8;

export class Inquiry {
  dueMs = 0;
  readonly #replica: Replica;
  readonly #rng: Rng;
  #pauses = pausesMs.urgent;
  #rounds = 0;
  #confirmer = 0;

  constructor(replica: Replica, rng: Rng) {
    this.#replica = replica;
    this.#rng = rng;
  }

  /** The peers to ask now: none, unless a round is due. */
  round(nowMs: number, pauses: typeof pausesMs.urgent, choose: () => Address[]): Address[] {
    if (pauses !== this.#pauses) this.dueMs = this.#rounds = 0;
    this.#pauses = pauses;
    if (nowMs < this.dueMs) return [];
    const peers = [...new Set(choose())];
    if (peers.length === 0) this.#rounds = 0;
    else {
      const pauseMs = Math.min(pauses.least * (1 << Math.min(this.#rounds++, 8)), pauses.most);
      this.dueMs = nowMs + pauseMs * this.#replica.membership.pace;
    }
    return peers;
  }

  /** Peers that may have a complete database. */
  forArrival({ holdings, members }: Group, bootstrapNodes: readonly Address[]): Address[] {
    const alive = addressesOf(members.filter(isRunning));
    const isCatchingUpWith = (peer: Address): boolean => {
      const report = holdings.reports.get(peer);
      if (report === undefined || report.isIncomplete) return false;
      return holdings.lacking(report.held) > 0;
    };
    // Peers that this node is still catching up with are not asked: a new report would only add more versions to wait for.
    const others = alive.filter((peer) => !isCatchingUpWith(peer));
    if (alive.length - others.length >= askedAtOnce) return [];
    const listed = others.filter((peer) => bootstrapNodes.includes(peer));
    const unheard = others.filter((peer) => !holdings.reports.has(peer));
    return [...this.#some(listed, 1), ...this.#some(unheard.length > 0 ? unheard : others, 2)];
  }

  /** A near peer to confirm recent writes. It stays the same while it answers, since a connection costs more. */
  forConfirmation({ holdings, members, actor }: Group): Address[] {
    const alive = addressesOf(members.filter(isRunning));
    if (alive.length === 0) return [];
    if (holdings.reports.size === 0) this.#confirmer++;
    holdings.reports.clear();
    const nearest = this.#replica.nearestFirst(actor, alive).slice(0, 2 * askedAtOnce);
    return [nearest[this.#confirmer % nearest.length] as Address];
  }

  /** Members that are down are asked too: the network may be back before membership knows. */
  forDeparture(takers: readonly Address[]): Address[] {
    const { peerHoldings, membership } = this.#replica;
    const alive = new Set(membership.aliveAddresses());
    const { up = [], away = [] } = Object.groupBy(takers, (at) => (alive.has(at) ? "up" : "away"));
    // Each peer that is asked fetches all that it lacks, over the same link.
    const fetching = up.filter((peer) => peerHoldings.reports.has(peer));
    if (fetching.length > 0 && this.#rounds % roundsPerTry !== 0)
      return this.#some(fetching, askedAtOnce);
    const breadth = fetching.length > 0 ? 1 : askedAtOnce * (this.#rounds + 1);
    return [...this.#some(up, breadth), ...this.#some(away, askedAtOnce)];
  }

  #some(peers: readonly Address[], count: number): Address[] {
    const left = [...peers];
    const length = Math.min(count, left.length);
    return Array.from({ length }, () => left.splice(this.#rng.below(left.length), 1)[0] as Address);
  }
}
