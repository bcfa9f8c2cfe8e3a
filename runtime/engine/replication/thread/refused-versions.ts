/**
 * Counts the received versions that the store failed to write, so that the node's status shows them as missing. The replica does
 * not remember them until it next asks a peer, so its version tracker alone would not count them.
 */
import type { ActorId } from "../../../../core/base/ids.ts";
import type { Chunk } from "../../../../core/node/store.ts";

/** Peers are asked every few seconds. If none has resent a version for this long, none has it any more. */
const expiryMs = 120_000;

interface Refused {
  /** The highest refused version. An actor's numbers have no holes, so all lower ones exist too. */
  head: number;
  sinceMs: number;
}

export class RefusedVersions {
  readonly #refused = new Map<ActorId, Refused>();

  refused(nowMs: number, chunks: readonly Chunk[]): void {
    for (const { actor, version } of chunks) {
      const known = this.#refused.get(actor);
      this.#refused.set(actor, { head: Math.max(version, known?.head ?? 0), sinceMs: nowMs });
    }
  }

  /**
   * How many refused versions lie above those held. A later successful write says nothing about them: a small version
   * may fit where a large one did not.
   * @param headOf the highest version held of an actor, or 0
   */
  above(nowMs: number, headOf: (actor: ActorId) => number): number {
    let count = 0;
    for (const [actor, { head, sinceMs }] of this.#refused) {
      const lacking = head - headOf(actor);
      if (lacking <= 0 || nowMs - sinceMs >= expiryMs) this.#refused.delete(actor);
      else count += lacking;
    }
    return count;
  }
}
