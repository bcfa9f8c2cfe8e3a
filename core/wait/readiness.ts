/**
 * Decides whether a node has joined its cluster and may serve clients: it knows a peer and holds what its peers held
 * when it arrived, or it is meant to be the first node. So that nodes never wait for each other forever, a node that is
 * alone and was not refused by any seed starts by itself after a while.
 */
import type { Address } from "../base/ids.ts";

/** A reason for not being ready begins with one of these if it resolves without an operator. */
export const transientStates = {
  joining: "the node has not joined yet",
  catchingUp: "the node is catching up",
  stopping: "the node is being stopped",
} as const;

/** The facts that readiness is decided from. */
export interface Surroundings {
  /** How many other members are alive. */
  readonly peers: number;
  /** The addresses through which the node may join, without its own. */
  readonly seeds: readonly Address[];
  /**
   * Whether the node's bootstrap list contains its own address. All nodes then share the list, and one must start
   * first.
   */
  readonly namesItself: boolean;
  /** Whether the node's database was empty at startup. */
  readonly beganEmpty: boolean;
  /** Whether the cluster was restored from a snapshot. Nodes from before the reseed may still be up. */
  readonly isReseeded: boolean;
  /** Whether clients have written to this node. */
  readonly written: boolean;
  /** `told`: peers that have reported what they hold. `missing` of `total` versions are still to be fetched. */
  readonly told: number;
  readonly missing: number;
  readonly total: number;
}

/** If every seed refuses the connection, a node that may be the first starts after this long. */
const firstAfterMs = 2000;
/** If no seed answers, as in a partition, a node with data starts serving it after this long. */
const aloneWithDataMs = 5000;
/** If no seed answers, an empty node that is in its own bootstrap list starts as the first node after this long. */
const aloneInListMs = 10_000;
/**
 * The same wait for an empty node that lists only other nodes. It is the longest, since the node was meant to join
 * them.
 */
const aloneOutsideMs = 30_000;
/** Wait for reports from this many peers, if there are as many: a single one may be new and just as empty. */
const peersHeard = 3;
/** How long to wait for the other reports after the first. */
export const othersHaveMs = 5000;
/** Stop waiting after this long without progress: the peers report nothing, or do not send what they reported. */
export const stuckMs = 60_000;

/** Why a seed was not reached. `closed`: nobody listens there. `silent`: there was no answer. */
export type Unreached =
  | { readonly kind: "closed" | "silent" }
  | { readonly kind: "refused" | "otherCluster"; readonly why: string };

export class Readiness {
  readonly #beganMs: number;
  readonly #unreached = new Map<Address, Unreached>();
  /** Whether the node has joined. It then stays ready, whatever happens to its peers. */
  #settled = false;
  /** Whether the node started alone and empty. It is then ready unless a peer appears that holds more. */
  #first = false;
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

  /** Records why a seed could not be reached. */
  unreached(seed: Address, why: Unreached): void {
    this.#unreached.set(seed, why);
  }

  /** Why the node is not ready; null if it is. @param activity a number that changes while data arrives from peers */
  look(nowMs: number, around: Surroundings, activity: number): string | null {
    if (this.#first && around.written) this.#settled = true;
    if (this.#settled) return null;
    // Missing versions count even without peers: the one that was sending them may have just gone.
    if (around.peers > 0 || around.missing > 0)
      return this.#checkWithPeers(nowMs, around, activity);
    return this.#checkAlone(nowMs, around);
  }

  #checkAlone(nowMs: number, around: Surroundings): string | null {
    if (this.#first) return null;
    const { seeds, beganEmpty, namesItself, isReseeded } = around;
    for (const seed of seeds) {
      const unreached = this.#unreached.get(seed);
      if (unreached === undefined || !("why" in unreached)) continue;
      if (unreached.kind === "otherCluster" && isReseeded && !beganEmpty) continue;
      return `the node cannot join through ${seed}: ${unreached.why}`;
    }
    const waitedMs = nowMs - this.#beganMs;
    const mayBegin = namesItself || !beganEmpty;
    const gone = seeds.every((seed) => this.#unreached.get(seed)?.kind === "closed");
    const patienceMs = !beganEmpty ? aloneWithDataMs : namesItself ? aloneInListMs : aloneOutsideMs;
    const begins =
      seeds.length === 0 ||
      waitedMs >= patienceMs ||
      (mayBegin && gone && waitedMs >= firstAfterMs);
    if (!begins) {
      const leftSec = Math.ceil((patienceMs - waitedMs) / 1000);
      return `${transientStates.joining}: none of its ${seeds.length} bootstrap nodes has answered; it will start alone in ${leftSec} s`;
    }
    if (beganEmpty) this.#first = true;
    else this.#settled = true;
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
    if ((heard && missing === 0) || nowMs - this.#progressMs >= stuckMs) {
      this.gaveUp = missing;
      this.hasCaughtUp = heard && missing === 0;
      this.#settled = true;
      return null;
    }
    if (missing > 0) {
      const held = total - missing;
      return `${transientStates.catchingUp}: it has ${held} of ${total} versions that it lacked when it joined; ${missing} are missing`;
    }
    if (this.#first) return null;
    return `${transientStates.joining}: ${told} of ${wanted} peers have reported their versions`;
  }
}
