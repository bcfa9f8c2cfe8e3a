/**
 * The versions that this node has acknowledged, and that its network thread may not know yet. The writer answers a
 * client before it reports the version to that thread, from which the status takes its heads and its state hash.
 */
import type { NodeService } from "../engine/service/node-service.ts";

/** The report of a large version may be stuck behind the writer's next transaction, which can take any time. */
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
