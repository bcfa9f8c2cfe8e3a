/**
 * Hands a stopping node's versions over to its peers (RD10). A peer's report of the versions it holds counts only if the peer had
 * not begun to stop, so that it will itself hand over whatever it confirms.
 */
import type { Address } from "../base/ids.ts";
import type { Replica } from "../node/replica.ts";
import type { PeerHoldings } from "../sync/peer-holdings.ts";
import type { VersionSet } from "../sync/version-set.ts";
import { type Group, groupsOf, isIn, stayingIn, unsharedIn } from "./copies.ts";
import { addressesOf, isRunning } from "../members/member-view.ts";

export interface HandedOver {
  /** How many versions no staying member has confirmed since the node began to stop. */
  readonly unconfirmed: number;
  /** How many of those no other member is known to hold at all, although there are others. */
  readonly abandoned: number;
}

/**
 * How long a hand-over lasts at most: while peers answer; if none does; and if other members have confirmed everything
 * earlier. Kubernetes kills a process after 30 s, and systemd after 90.
 */
export const handOverMs = { answered: 15_000, unanswered: 5000, shared: 1000 };

export class Departure {
  /** Null while the hand-over goes on. */
  result: HandedOver | null = null;
  /** The members that could take what is left. */
  takers: readonly Address[] = [];
  readonly #replica: Replica;
  readonly #beganMs: number;
  /** What the node held when it began to stop. Versions that arrive later are their senders' concern. */
  readonly #owed = new Map<PeerHoldings, VersionSet>();

  constructor(nowMs: number, replica: Replica) {
    this.#replica = replica;
    this.#beganMs = nowMs;
    for (const { holdings } of groupsOf(replica)) {
      holdings.discardReports();
      this.#owed.set(holdings, holdings.held());
    }
  }

  /** Updates `takers`, and sets `result` once the hand-over is over. @param shared what others held when the last run ended */
  look(nowMs: number, shared: VersionSet): void {
    const { members } = this.#replica;
    const [unmet, unlisted] = [members.unmet(nowMs), members.unlisted(nowMs)];
    if (this.result !== null) return;
    const takers = new Set<Address>();
    let [unconfirmed, abandoned, limitMs] = [0, 0, 0];
    for (const group of groupsOf(this.#replica)) {
      const rest = this.#unconfirmedIn(group);
      unconfirmed += rest.count;
      const hasOthers = group.members.length > 0 || unlisted.some((one) => isIn(group, one));
      if (rest.count === 0 || !hasOthers) continue;
      const unshared = unsharedIn(group, rest.without(shared)).count;
      abandoned += unshared;
      const staying = [...addressesOf(stayingIn(group)), ...unmet];
      // When the whole cluster stops, its nodes still exchange what they can.
      const stopping = unshared > 0 ? addressesOf(group.members.filter(isRunning)) : [];
      for (const peer of staying.length > 0 ? staying : stopping) {
        takers.add(peer);
        const silentMs = unshared > 0 ? handOverMs.unanswered : handOverMs.shared;
        const peerMs = group.holdings.reports.has(peer) ? handOverMs.answered : silentMs;
        limitMs = Math.max(limitMs, peerMs);
      }
    }
    this.takers = [...takers];
    if (nowMs - this.#beganMs >= limitMs) this.result = { unconfirmed, abandoned };
  }

  #unconfirmedIn({ holdings, actor }: Group): VersionSet {
    let rest = this.#owed.get(holdings) ?? holdings.held();
    // The replica may learn of the last commits only now.
    for (const [from, to] of holdings.tracker.get(actor)?.held.ranges() ?? [])
      rest.add({ actor, from, to });
    for (const { isLeaving, held } of holdings.reports.values())
      if (!isLeaving) rest = rest.without(held);
    return rest;
  }
}
