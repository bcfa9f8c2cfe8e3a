/**
 * Watches a replica join its cluster: whether it is ready to serve, and whether it is also current, meaning that it
 * knows what was decided while it was down.
 */
import type { Address } from "../base/ids.ts";
import type { Replica } from "../node/replica.ts";
import { othersHaveMs, Readiness, stuckMs, type Surroundings } from "./readiness.ts";

export interface JoinWatchOptions extends Pick<Surroundings, "isReseeded"> {
  readonly replica: Replica;
  /** A number that changes while data arrives from peers. */
  readonly activity: () => number;
}

/** How long to wait for reports of regional versions. A peer without regional tables never sends one. */
const regionHasMs = 5000;

export class JoinWatch {
  readonly readiness: Readiness;
  /** The addresses through which the node may join, without its own. */
  bootstrapNodes: readonly Address[] = [];
  readonly #options: JoinWatchOptions;
  readonly #beganMs: number;
  /** Set if the node became ready before it had seen all members of its last run: how many peers had reported versions by then. */
  #toldApart: number | null = null;
  #metAllMs: number | null = null;
  #isCurrent = false;
  #isOver = false;

  constructor(nowMs: number, options: JoinWatchOptions) {
    this.#options = options;
    this.#beganMs = nowMs;
    this.readiness = new Readiness(nowMs);
  }

  /** Whether the node is permanently ready and current. Until then the host calls `look` often. */
  get isOver(): boolean {
    return this.#isOver;
  }

  /** Checks readiness. Returns why the node is not ready, or null if it is. */
  look(nowMs: number): string | null {
    if (this.#isOver) return null;
    const around = this.#surroundings(nowMs);
    const why = this.readiness.look(nowMs, around, this.#options.activity());
    this.#isCurrent = this.#hasMetAll(nowMs, why === null, around) && why === null;
    if (this.#isCurrent && this.readiness.settled) this.end();
    return why;
  }

  /** Treats the node as ready and current from now on. */
  end(): void {
    const { catchUp, regional } = this.#options.replica;
    this.#isOver = this.#isCurrent = true;
    catchUp.end();
    regional?.catchUp.end();
  }

  isCurrent(nowMs: number): boolean {
    this.look(nowMs);
    return this.#isCurrent;
  }

  /** Why these peers turn the node away. */
  refusals(peers: readonly Address[]): string[] {
    return this.readiness.refusals(peers, this.#options.isReseeded);
  }

  /**
   * Whether the node has seen all its former members. A node that became ready without some of them catches up once
   * more after seeing them.
   */
  #hasMetAll(nowMs: number, isReady: boolean, { told, missing }: Surroundings): boolean {
    if (this.#options.replica.members.unmet(nowMs).length > 0) {
      if (isReady) this.#toldApart = told;
      return false;
    }
    if (this.#toldApart === null) return true;
    const sinceMs = nowMs - (this.#metAllMs ??= nowMs);
    const hasHeard = told > this.#toldApart || sinceMs >= othersHaveMs;
    return (hasHeard && missing === 0) || sinceMs >= stuckMs;
  }

  #surroundings(nowMs: number): Surroundings {
    const { replica, isReseeded } = this.#options;
    const { catchUp, membership, regional } = replica;
    // Versions that only a stalled or revoked peer holds may never come.
    const canSend = (peer: Address): boolean =>
      !replica.stallOf(peer) && !replica.members.hasEnded(peer);
    const isRegionSilent = regional !== null && regional.peers > 0 && regional.catchUp.peers === 0;
    return {
      peers: membership.aliveCount,
      bootstrapNodes: this.bootstrapNodes,
      isReseeded,
      told: isRegionSilent && nowMs - this.#beganMs < regionHasMs ? 0 : catchUp.peers,
      missing: catchUp.missing(canSend) + (regional?.catchUp.missing(canSend) ?? 0),
      staged: replica.ledger.stagedVersions + (regional?.tracker.stagedVersions ?? 0),
      total: catchUp.total + (regional?.catchUp.total ?? 0),
    };
  }
}
