/**
 * Decides when to write a trace's `collect` line (tombstones may be purged) and `outdated` line (the node needs a snapshot). The
 * replica repeats these effects, but a trace shows each once.
 */
import type { PurgeState } from "../node/purge-state.ts";
import type { OutdatedReason } from "./trace-event.ts";

/** Create one instance each time a node starts. */
export class RareEvents {
  #freeEra: number;
  #isOutdated = false;

  /** @param collection the store's purge state when the node starts */
  constructor({ era, free }: PurgeState) {
    this.#freeEra = free ? era : 0;
  }

  /** Call when the store has saved a purge state. @returns the event, if more tombstones may now be purged */
  kept({ era, free }: PurgeState): { readonly k: "collect"; readonly era: number } | null {
    if (!free || era === this.#freeEra) return null;
    this.#freeEra = era;
    return { k: "collect", era };
  }

  /**
   * Call when the replica asks for a snapshot.
   * @returns the event to write, but only on the first call
   */
  outdated(why: OutdatedReason): { readonly k: "outdated"; readonly why: OutdatedReason } | null {
    if (this.#isOutdated) return null;
    this.#isOutdated = true;
    return { k: "outdated", why };
  }
}
