/**
 * Whether a node has come into its cluster, so that programs may be sent to it: it knows somebody and
 * holds what its peers held when it came, or it is meant to be first. Nobody waits for ever for others
 * that wait too: who is alone, and was turned away by nobody, begins after a while by itself.
 */
import type { Address } from "../../core/base/ids.ts";
import { explainRefusal } from "./other-cluster.ts";

/** What is so at a moment. */
export interface Surroundings {
  /** Others that are alive. */
  readonly peers: number;
  /** Addresses through which it may join, itself left out. */
  readonly seeds: readonly Address[];
  /** Its own address is among those in its configuration: all nodes have the same list, and one begins. */
  readonly namesItself: boolean;
  /** It held nothing when it was started. */
  readonly beganEmpty: boolean;
  /** Its cluster was brought back to a snapshot: nodes of before that may still be up. */
  readonly isReseeded: boolean;
  /** Clients have written here. */
  readonly written: boolean;
  /** Peers that have told what they hold; how many versions of that are missing, of how many. */
  readonly told: number;
  readonly missing: number;
  readonly total: number;
}

/** All seeds say that nobody listens there: whoever may be first is. */
const firstAfterMs = 2000;
/** Nobody answers, which may be a cut: a node with data serves what it has… */
const aloneWithDataMs = 5000;
/** …one without waits for longer, if its list says that it may be the first… */
const aloneInListMs = 10_000;
/** …and longest where it names others alone: it was meant to find them. */
const aloneOutsideMs = 30_000;
/** So many peers are heard, if there are as many: one alone may have come just now, and be as empty. */
const peersHeard = 3;
/** After the first has told, the others have so long. */
const othersHaveMs = 5000;
/** Peers that tell nothing, or do not give what they told of, are not waited for any longer. */
const stuckMs = 60_000;

const nobodyListens = "nobody listens there";

export class Readiness {
  readonly #beganMs: number;
  readonly #unreached = new Map<Address, string>();
  /** It has come in: whatever happens to the others, it serves. */
  #settled = false;
  /** It began by itself, empty: it is ready as long as nobody comes who holds more. */
  #first = false;
  #toldMs: number | null = null;
  #progress = "";
  #progressMs: number;
  /** What it began without, for the log; 0: nothing. */
  gaveUp = 0;

  constructor(nowMs: number) {
    this.#beganMs = nowMs;
    this.#progressMs = nowMs;
  }

  get settled(): boolean {
    return this.#settled;
  }

  /** One through whom it would join was not reached. */
  unreached(seed: Address, why: string): void {
    this.#unreached.set(seed, why);
  }

  /** Why it is not ready; null: it is. @param activity changes while anything comes from peers. */
  look(nowMs: number, around: Surroundings, activity: number): string | null {
    if (this.#first && around.written) this.#settled = true;
    if (this.#settled) return null;
    // Whoever was to bring the rest may be gone just now.
    if (around.peers > 0 || around.missing > 0) return this.#amongOthers(nowMs, around, activity);
    return this.#alone(nowMs, around);
  }

  #alone(nowMs: number, around: Surroundings): string | null {
    if (this.#first) return null;
    const { seeds, beganEmpty, namesItself, isReseeded } = around;
    const refusal = seeds.find((seed) => {
      const why = this.#unreached.get(seed) ?? "";
      return isRefusal(why) && !(isReseeded && !beganEmpty && isOfOtherCluster(why));
    });
    if (refusal !== undefined) {
      const why = explainRefusal(this.#unreached.get(refusal) ?? "");
      return `no node lets it join: ${refusal}: ${why}`;
    }
    const waitedMs = nowMs - this.#beganMs;
    const mayBegin = namesItself || !beganEmpty;
    const gone = seeds.every((seed) => this.#unreached.get(seed) === nobodyListens);
    const patienceMs = !beganEmpty ? aloneWithDataMs : namesItself ? aloneInListMs : aloneOutsideMs;
    const begins =
      seeds.length === 0 ||
      waitedMs >= patienceMs ||
      (mayBegin && gone && waitedMs >= firstAfterMs);
    if (!begins) {
      const leftSec = Math.ceil((patienceMs - waitedMs) / 1000);
      return `the node has not joined yet: none of ${seeds.length} nodes to join through has answered; it begins alone in ${leftSec} s`;
    }
    if (beganEmpty) this.#first = true;
    else this.#settled = true;
    return null;
  }

  #amongOthers(nowMs: number, around: Surroundings, activity: number): string | null {
    const { peers, told, missing, total } = around;
    const progress = `${told} ${missing} ${activity}`;
    if (progress !== this.#progress) {
      this.#progress = progress;
      this.#progressMs = nowMs;
    }
    if (told > 0) this.#toldMs ??= nowMs;
    const wanted = Math.min(peers, peersHeard);
    const heard = told >= wanted || (this.#toldMs !== null && nowMs - this.#toldMs >= othersHaveMs);
    if ((heard && missing === 0) || nowMs - this.#progressMs >= stuckMs) {
      this.gaveUp = missing;
      this.#settled = true;
      return null;
    }
    if (missing > 0) {
      const held = total - missing;
      return `the node catches up: it holds ${held} of ${total} versions that it lacked when it joined, ${missing} are missing`;
    }
    if (this.#first) return null;
    return `the node has not joined yet: ${told} of ${wanted} peers have told what they hold`;
  }
}

function isOfOtherCluster(why: string): boolean {
  return why.includes("it belongs to the cluster with id");
}

/** Whether somebody was there who wanted nothing to do with this node, or this node with it. */
export function isRefusal(why: string): boolean {
  if (why.includes("this very node")) return false;
  return /^(it turned this node away|turned away|its certificate|the authority's|it has no cert|it belongs to|it speaks|it calls itself)/.test(
    why,
  );
}
