/**
 * Detects that a peer's database was replaced during a pull, by comparing its successive listings of the versions that it holds. A
 * peer may send a marker (an empty changeset) for an overwritten version; its next listing then names the overwriting versions
 * (SY30). If the peer has restarted with an empty or older database, that listing omits them, and this node would miss writes.
 */
import type { Ranges } from "./marker-pool.ts";

export class EarlierListings {
  /** The listed versions that this node lacked. */
  readonly #listed: Ranges = new Map();
  #epoch: number | undefined;

  /**
   * Adds a listing.
   * @param epoch the peer's epoch, which rises when it restarts, as far as this node knows. The listing may come before the news
   *   of a restart
   * @param isWhole false if part of the listing may be missing
   * @returns false if the earlier listings may be another database's
   */
  add(offered: Ranges, epoch: number | undefined, isWhole: boolean): boolean {
    const hasRestarted = this.#epoch !== undefined && epoch !== this.#epoch;
    const isSame = !hasRestarted && !(isWhole && this.#hasLost(offered));
    this.#epoch = epoch;
    if (!isSame) this.#listed.clear();
    for (const [tracker, versions] of offered) {
      const known = this.#listed.get(tracker);
      if (known === undefined) this.#listed.set(tracker, versions.clone());
      else known.addAll(versions);
    }
    return isSame;
  }

  /** Whether the peer no longer offers a version that this node still lacks. A database never loses one. */
  #hasLost(offered: Ranges): boolean {
    for (const [tracker, versions] of this.#listed) {
      const lacking = versions.ranges().flatMap((range) => tracker.lacking(...range));
      if (lacking.some((range) => offered.get(tracker)?.hasAll(...range) !== true)) return true;
    }
    return false;
  }
}
