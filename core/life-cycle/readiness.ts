/**
 * Decides when a node with a complete database has rejoined its cluster after a start: it holds what its peers held when
 * it came back. If it is alone and no bootstrap node has refused it, it serves what it has.
 */
import type { Address } from "../base/ids.ts";

/** A reason for not being ready begins with one of these if it resolves without an operator. */
export const transientStates = {
  joining: "the node has not joined yet",
  catchingUp: "the node is catching up",
  stopping: "the node is being stopped",
} as const;

export interface Surroundings {
  /** How many other members are alive. */
  readonly peers: number;
  /** The addresses through which the node may join, without its own. */
  readonly bootstrapNodes: readonly Address[];
  /** Whether the cluster was restored from a snapshot. Nodes from before the reseed may still be up. */
  readonly isReseeded: boolean;
  /** `told`: peers that have reported what they hold. `missing` of `total` versions are still to be fetched. */
  readonly told: number;
  readonly missing: number;
  readonly total: number;
  readonly staged?: number;
}

/** If every bootstrap node refuses the connection, a node that may be the first starts after this long. */
export const firstAfterMs = 2000;
/** If no bootstrap node answers, as in a partition, a node with data starts serving it after this long. */
const aloneWithDataMs = 5000;
/** Wait for reports from this many peers, if there are as many: a single one may be new and just as empty. */
const peersHeard = 3;
/** How long to wait for the other reports after the first. */
export const othersHaveMs = 5000;
/** Stop waiting after this long without progress: the peers report nothing, or do not send what they reported. */
export const stuckMs = 60_000;

/** Why a bootstrap node was not reached. `closed`: nobody listens there. `silent`: there was no answer. */
export type Unreached =
  | { readonly kind: "closed" | "silent" }
  | { readonly kind: "refused" | "otherCluster"; readonly why: string };

/** @param staged how many of the missing versions have arrived, and wait for the others */
export function catchingUp(missing: number, total: number, staged = 0): string {
  const left = staged === 0 ? missing : Math.max(1, missing - staged);
  return `${transientStates.catchingUp}: it has fetched ${total - left} of ${total} versions; ${left} are missing`;
}

export class Readiness {
  readonly #beganMs: number;
  readonly #unreached = new Map<Address, Unreached>();
  /** Whether the node has joined. */
  #settled = false;
  #firstReportMs: number | null = null;
  #progress = "";
  #progressMs: number;
  /** How many versions were still missing when the node stopped waiting, for the log. */
  gaveUp = 0;
  /** Whether the node became ready by receiving all that its peers reported, rather than by timing out. */
  hasCaughtUp = false;

  constructor(nowMs: number) {
    this.#beganMs = nowMs;
    this.#progressMs = nowMs;
  }

  get settled(): boolean {
    return this.#settled;
  }

  unreached(bootstrapNode: Address, why: Unreached): void {
    this.#unreached.set(bootstrapNode, why);
  }

  /** Call while a peer is alive: earlier failures say nothing about the next ones. */
  reached(): void {
    this.#unreached.clear();
  }

  isClosed(address: Address): boolean {
    return this.#unreached.get(address)?.kind === "closed";
  }

  /** @param isReseeded whether to disregard peers of another cluster, which may be from before the reseed */
  refusals(peers: readonly Address[], isReseeded: boolean): string[] {
    return peers.flatMap((peer) => {
      const unreached = this.#unreached.get(peer);
      if (unreached === undefined || !("why" in unreached)) return [];
      if (unreached.kind === "otherCluster" && isReseeded) return [];
      return `the node cannot join through ${peer}: ${unreached.why}`;
    });
  }

  /** Why the node is not ready; null if it is. @param activity a number that changes while data arrives from peers */
  look(nowMs: number, around: Surroundings, activity: number): string | null {
    if (this.#settled) return null;
    // Missing versions count even without peers: the one that was sending them may have just gone.
    if (around.peers > 0 || around.missing > 0)
      return this.#checkWithPeers(nowMs, around, activity);
    return this.#checkAlone(nowMs, around);
  }

  #checkAlone(nowMs: number, around: Surroundings): string | null {
    const { bootstrapNodes, isReseeded } = around;
    const [refusal] = this.refusals(bootstrapNodes, isReseeded);
    if (refusal !== undefined) return refusal;
    const waitedMs = nowMs - this.#beganMs;
    const patienceMs = bootstrapNodes.every((bootstrapNode) => this.isClosed(bootstrapNode))
      ? firstAfterMs
      : aloneWithDataMs;
    if (bootstrapNodes.length > 0 && waitedMs < patienceMs) {
      const leftSec = Math.ceil((patienceMs - waitedMs) / 1000);
      return `${transientStates.joining}: none of its ${bootstrapNodes.length} bootstrap nodes has answered; it will start alone in ${leftSec} s`;
    }
    this.#settled = true;
    return null;
  }

  #checkWithPeers(nowMs: number, around: Surroundings, activity: number): string | null {
    const { peers, told, missing, total } = around;
    const progress = `${told} ${missing} ${activity}`;
    if (progress !== this.#progress) {
      this.#progress = progress;
      this.#progressMs = nowMs;
    }
    if (told > 0) this.#firstReportMs ??= nowMs;
    const wanted = Math.min(peers, peersHeard);
    const heard =
      told >= wanted ||
      (this.#firstReportMs !== null && nowMs - this.#firstReportMs >= othersHaveMs);
    const patienceMs = peers > 0 ? stuckMs : aloneWithDataMs;
    if ((heard && missing === 0) || nowMs - this.#progressMs >= patienceMs) {
      this.gaveUp = missing;
      this.hasCaughtUp = heard && missing === 0;
      this.#settled = true;
      return null;
    }
    if (missing > 0) return catchingUp(missing, total, around.staged);
    return `${transientStates.joining}: ${told} of ${wanted} peers have reported their versions`;
  }
}
