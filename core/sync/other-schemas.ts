/** Tracks the peers whose digests show a different schema from this node's. */
import type { Address } from "../base/ids.ts";
import type { Effect } from "../node/event.ts";
import { notify } from "../node/notify.ts";
import { equalHashes, hexOfHash, type WireHash } from "../wire/wire-hash.ts";

/** The most peers tracked. Overflow policy: further peers are not reported until some of these have the same schema. */
const maxPeers = 64;

export class OtherSchemas {
  readonly #peers = new Map<Address, WireHash>();

  /** Compares a peer's schema hash, and emits a notice if a difference began, changed or ended. */
  heard(peer: Address, theirs: WireHash, own: WireHash, out: Effect[]): void {
    const before = this.#peers.get(peer);
    if (equalHashes(theirs, own)) {
      if (before === undefined) return;
      this.#peers.delete(peer);
      notify({ type: "schema", peer, hash: null }, out);
      return;
    }
    if (before !== undefined && equalHashes(before, theirs)) return;
    if (before === undefined && this.#peers.size >= maxPeers) return;
    this.#peers.set(peer, { hi: theirs.hi, lo: theirs.lo });
    const hash = hexOfHash(theirs);
    notify({ type: "schema", peer, hash }, out);
  }

  discard(peer: Address): void {
    this.#peers.delete(peer);
  }
}
