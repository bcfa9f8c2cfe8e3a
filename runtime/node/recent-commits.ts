/**
 * Tracks the versions that this node has acknowledged to clients, so that a status request can wait until it includes them. The
 * status takes its heads and state hash from the network thread, and the writer answers a client before it tells that thread.
 */
import type { NodeService } from "../engine/service/node-service.ts";

/** The wait is limited, because the report of a large version may be stuck behind the writer's next transaction for any time. */
const maxWaitMs = 1000;

export class RecentCommits {
  /** The highest version of each actor. Regional tables have an actor of their own. */
  readonly #heads = new Map<string, number>();

  add(actor: string, version: number): void {
    // A repeated transaction is answered with the version of its first attempt.
    if (version > (this.#heads.get(actor) ?? 0)) this.#heads.set(actor, version);
  }

  /** Resolves when the network thread knows all versions that were added so far, or after `maxWaitMs`. */
  async reported(node: Pick<NodeService, "waitApplied">): Promise<void> {
    const waits = Array.from(this.#heads, async ([actor, version]) => {
      await node.waitApplied(actor, version, maxWaitMs);
      if (this.#heads.get(actor) === version) this.#heads.delete(actor);
    });
    await Promise.all(waits);
  }
}
