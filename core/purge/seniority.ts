/**
 * Decides whether a member's later purge round really leaves this node behind. Nodes that began empty and cannot reach the cluster
 * look like a new cluster to themselves, and may finish rounds of their own. Those say nothing about this node's data, so this
 * node overrules them, and they are rebuilt instead.
 */
import type { Address } from "../base/ids.ts";
import { sharesHistory } from "../sync/receipts.ts";
import type { VersionTracker } from "../sync/version-tracker.ts";
import { VersionSet } from "../sync/version-set.ts";
import type { RoundHistory, Standing } from "../wire/purge-messages.ts";

/** Histories that began within this time of each other count as equally old, since clocks differ. */
const sameAgeMs = 1000;

/** `unexplained`: the member has yet to send the history of its round. */
export type Decision = "believed" | "unexplained" | "overruled";

export class Seniority {
  readonly #tracker: VersionTracker;
  /** The rounds that this node does not believe, by member. Entries go when membership discards the member. */
  readonly #disputed = new Map<Address, { readonly round: number; readonly decision: Decision }>();
  /** When this node first knew another member. */
  #metMs = Infinity;

  constructor(tracker: VersionTracker) {
    this.#tracker = tracker;
  }

  met(wallMs: number): void {
    this.#metMs = Math.min(this.#metMs, wallMs);
  }

  disputes(member: Address): boolean {
    return this.#disputed.has(member);
  }

  /** The member's round that this node has overruled; 0: none. */
  overruled(member: Address): number {
    const disputed = this.#disputed.get(member);
    return disputed?.decision === "overruled" ? disputed.round : 0;
  }

  /** Ends the dispute if the member is no longer in that round. */
  heard(member: Address, told: Standing): void {
    if (this.#disputed.get(member)?.round !== latestOf(told)) this.discard(member);
  }

  discard(member: Address): void {
    this.#disputed.delete(member);
  }

  /** Judges a member's report of a round that this node has missed. @param beganMs when this node's history began */
  judge(member: Address, told: Standing, beganMs: number): Decision {
    // The versions of an overruled round may arrive with a rebuilt node, a moment before their receipts.
    const isSettled = this.overruled(member) === latestOf(told);
    const decision = isSettled ? "overruled" : this.#decisionOn(member, told, beganMs);
    if (decision === "believed") this.discard(member);
    else this.#disputed.set(member, { round: latestOf(told), decision });
    return decision;
  }

  #decisionOn(member: Address, { history }: Standing, beganMs: number): Decision {
    if (this.#tracker.heldVersions === 0) return "believed";
    if (history === undefined) return this.#disputed.get(member)?.decision ?? "unexplained";
    return this.#isSeniorTo(history, beganMs) ? "overruled" : "believed";
  }

  #isSeniorTo({ beganMs: theirsMs, stable }: RoundHistory, beganMs: number): boolean {
    if (theirsMs - beganMs <= sameAgeMs) return false;
    const held = VersionSet.heldIn(this.#tracker.holdings());
    if (sharesHistory(held, VersionSet.of(stable))) return false;
    // A node that has always been alone may only have started early, or have a slow clock.
    const versions = stable.reduce((sum, { from, to }) => sum + to - from + 1, 0);
    return this.#metMs < theirsMs || this.#tracker.heldVersions > versions;
  }
}

/** The latest round that a node has agreed to. */
export function latestOf({ era, agreed }: Pick<Standing, "era" | "agreed">): number {
  return Math.max(era, agreed);
}
