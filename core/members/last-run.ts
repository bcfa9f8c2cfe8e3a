/**
 * The members of a node's last run that it has not seen since it started. Without them, a node that restarts in a
 * partition would mistake its side for the whole cluster.
 */
import type { NodeId } from "../base/ids.ts";
import type { Membership } from "../swim/membership.ts";
import type { MemberRecords } from "./member-records.ts";
import { type Absence, type FormerMember, releaseOf } from "./record.ts";

export class LastRun {
  readonly #membership: Membership;
  readonly #records: MemberRecords;
  /** Emptied once none of them is missed any more. */
  #former: readonly FormerMember[];

  /** @param former as in the replica's `start` event */
  constructor(membership: Membership, records: MemberRecords, former: readonly FormerMember[]) {
    this.#membership = membership;
    this.#records = records;
    this.#former = former;
  }

  unmet(nowMs: number): readonly Absence[] {
    const records = this.#records;
    if (this.#former.length === 0 || !records.hasStarted) return [];
    records.followMoves();
    const isMissed = ({ isFormer, sinceMs }: Absence): boolean =>
      isFormer === true && nowMs - sinceMs < records.patience.decisionMs;
    const unmet = this.#hasWitness() ? [] : records.absences().filter(isMissed).toArray();
    if (unmet.length === 0) this.#former = [];
    return unmet;
  }

  /** The `former` members of the next run. */
  toSave(nowMs: number): readonly FormerMember[] {
    if (!this.#records.hasStarted) return this.#former;
    const unmet = this.unmet(nowMs).map((one) => ({
      ...one,
      nodeId: one.nodeId as NodeId,
      epoch: 0,
    }));
    const { address: self } = this.#membership.identity;
    const listed = this.#membership
      .members()
      .filter(({ address, state }) => address !== self && state !== "left");
    return [...unmet, ...listed].map(({ address, name, region, nodeId, epoch, ...rest }) => ({
      address,
      name,
      region,
      nodeId,
      epoch: unmet.length > 0 ? 0 : epoch,
      ...releaseOf(rest),
    }));
  }

  /** Whether a member has been running since before this node stopped. Then those not listed have left meanwhile. */
  #hasWitness(): boolean {
    if (this.#membership.joining) return false;
    return this.#former.some(({ address, nodeId, epoch }) => {
      const member = this.#membership.memberOf(address);
      return member?.state === "alive" && member.nodeId === nodeId && member.epoch === epoch;
    });
  }
}
