/**
 * A peer that confirms a client's write must also hold what the transaction may have read (WT12). This file tracks which of those
 * versions each peer has confirmed. The first question to a peer names every actor. Later ones name only the actors that have
 * written since.
 */
import type { Address } from "../base/ids.ts";
import type { Replica } from "../node/replica.ts";
import type { VersionTracker } from "../sync/version-tracker.ts";
import type { Head } from "../wire/migration-messages.ts";

/** A logical point in time: how many versions of cluster-wide (shared) and of regional tables this node held then. */
export interface Position {
  readonly shared: number;
  readonly regional: number;
}

/** A peer that restarts may have lost its disk, so what it has confirmed counts only for one run. */
interface Confirmed extends Position {
  readonly run: string;
}

const beginning: Position = { shared: 0, regional: 0 };
/** The most peers remembered. Overflow policy: all are discarded, and their next questions name every actor. */
const maxPeers = 4096;

export class SeenVersions {
  readonly #replica: Replica;
  readonly #confirmed = new Map<Address, Confirmed>();
  /** The version tracker that the regional positions count in. A node that changes its region gets another. */
  #regional: VersionTracker | undefined;

  constructor(replica: Replica) {
    this.#replica = replica;
  }

  get position(): Position {
    const { ledger: tracker, regional } = this.#replica;
    return { shared: tracker.heldVersions, regional: regional?.tracker.heldVersions ?? 0 };
  }

  unconfirmedBy(peer: Address): Head[] {
    const { ledger: tracker, regional, membership } = this.#replica;
    if (regional?.tracker !== this.#regional) this.#confirmed.clear();
    this.#regional = regional?.tracker;
    const confirmed = this.#positionOf(peer);
    const heads = headsSince(tracker, confirmed.shared);
    if (regional === null || membership.regionOf(peer) !== membership.identity.region) return heads;
    return [...heads, ...headsSince(regional.tracker, confirmed.regional)];
  }

  /** @param run what `runOf` gave when the peer was asked */
  confirm(peer: Address, run: string, position: Position): void {
    if (this.#confirmed.size >= maxPeers) this.#confirmed.clear();
    this.#confirmed.set(peer, { ...position, run });
  }

  runOf(peer: Address): string {
    const member = this.#replica.membership.memberOf(peer);
    return `${member?.nodeId} ${member?.epoch}`;
  }

  #positionOf(peer: Address): Position {
    const confirmed = this.#confirmed.get(peer);
    return confirmed?.run === this.runOf(peer) ? confirmed : beginning;
  }
}

function headsSince(tracker: VersionTracker, position: number): Head[] {
  if (position === tracker.heldVersions) return [];
  return tracker
    .actors()
    .filter(({ lastHeldAt }) => lastHeldAt > position)
    .map(({ actor, held }) => ({ actor, version: held.max ?? 0 }));
}
