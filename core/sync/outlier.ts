/**
 * Detects that in a divergence it is this node's data that is wrong: for some time, two peers with the same versions have agreed
 * with each other but not with this node, and no peer has agreed with it. By then exchanging rows should have fixed the
 * difference.
 */
import type { Address } from "../base/ids.ts";
import type { Now } from "../node/event.ts";
import { equalHashes, type WireHash } from "../wire/wire-hash.ts";

/** How long row repair may try to fix a difference before this node counts as the outlier. */
const repairMs = 15_000;
/** The most peers whose digests are remembered. Overflow policy: all are discarded, and counted again. */
const maxPeers = 64;

export class Outlier {
  /** Digests of the peers' rows, all for the same versions. */
  readonly #states = new Map<Address, WireHash>();
  /** The hash of the set of versions that `#states` refers to. */
  #holdings: WireHash = { hi: 0, lo: 0 };
  /** Since when two peers agree with each other and not with this node. */
  #sinceMs = Infinity;

  /** Records that a peer with the same versions has the same rows. */
  agrees(): void {
    this.#states.clear();
    this.#sinceMs = Infinity;
  }

  /** Records that a peer with the same versions has different rows. @returns whether this node is the outlier */
  differs(now: Now, peer: Address, { hi, lo }: WireHash, state: WireHash): boolean {
    if (!equalHashes(this.#holdings, { hi, lo }) || this.#states.size >= maxPeers) {
      this.#states.clear();
      this.#holdings = { hi, lo };
    }
    this.#states.set(peer, state);
    const isShared = [...this.#states].some(([other, told]) => {
      return other !== peer && equalHashes(told, state);
    });
    if (!isShared) return false;
    this.#sinceMs = Math.min(this.#sinceMs, now.monoMs);
    return now.monoMs - this.#sinceMs >= repairMs;
  }
}
