/**
 * The versions that this node has acknowledged, and that its network thread may not know yet. The writer answers a
 * client before it reports the version to that thread, from which the status takes its heads and its state hash.
 */
import type { NodeService } from "../engine/service/node-service.ts";

/** The report of a large version may be stuck behind the writer's next transaction, which can take any time. */
const maxWaitMs = 1000;

export class RecentCommits {
  /** The highest version of each author. Regional tables have an author of their own. */
  readonly #heads = new Map<string, number>();

  add(author: string, version: number): void {
    // A repeated transaction is answered with the version of its first attempt.
    if (version > (this.#heads.get(author) ?? 0)) this.#heads.set(author, version);
  }

  /** Resolves when the network thread knows all versions that were added so far, or after `maxWaitMs`. */
  async reported(node: Pick<NodeService, "waitApplied">): Promise<void> {
    const waits = Array.from(this.#heads, async ([author, version]) => {
      await node.waitApplied(author, version, maxWaitMs);
      if (this.#heads.get(author) === version) this.#heads.delete(author);
    });
    await Promise.all(waits);
  }
}
