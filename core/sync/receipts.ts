/**
 * Receipts record which versions a rebuilt node has written again under its own actor. Nodes that were away together hold the same
 * versions, and the next one to return must not write them again: their rows may have been deleted since.
 *
 * A receipt is a run of versions without content, by a synthetic actor whose id names the real actor and the first version. So it
 * spreads like any marker (the empty changeset sent for an overwritten version), also through earlier releases, and a node holds
 * it only once it holds what was written again. Marking the real versions as held would not work: a member may still have their
 * content, and its rows would then differ from those of nodes that took the marker.
 */
import { hashText } from "../base/hash.ts";
import type { ActorId } from "../base/ids.ts";
import { VersionSet } from "./version-set.ts";
import type { VersionName } from "../wire/changes.ts";
import type { Store, VersionRange } from "../node/store.ts";

/**
 * A receipt's actor id is this prefix, 7 digits of the real actor's hash, 9 of the first version, and the region
 * mark.
 */
const prefix = "ffff";
const [firstAt, markAt] = [11, 20];

function headOf(actor: ActorId): string {
  return prefix + (hashText(actor).lo >>> 4).toString(16).padStart(firstAt - prefix.length, "0");
}

export function receiptFor({ actor, from, to }: VersionRange): VersionRange {
  const first = from.toString(16).padStart(markAt - firstAt, "0");
  const id = headOf(actor) + first + actor.slice(markAt);
  return { actor: id as ActorId, from: 1, to: to - from + 1 };
}

/** Whether the actor id looks like a receipt's. A few real actors' ids do too, but their versions have content. */
export function mayBeReceipt({ actor }: Pick<VersionRange, "actor">): boolean {
  return actor.startsWith(prefix);
}

/** Maps real versions and their receipts to one canonical range, so that they can be compared. Its actor id is abbreviated. */
export function originalOf(range: VersionRange): VersionRange {
  const { actor: id, from, to } = range;
  const [head, before] = mayBeReceipt(range)
    ? [id.slice(0, firstAt), Number.parseInt(id.slice(firstAt, markAt), 16) - 1]
    : [headOf(id), 0];
  return { actor: (head + id.slice(markAt)) as ActorId, from: before + from, to: before + to };
}

/** The versions that the store holds, and those of these actors for which it holds a receipt. */
export function knownTo(store: Store, actors: readonly { readonly actor: ActorId }[]): VersionSet {
  const held = VersionSet.heldIn(store.holdings()).ranges();
  const byId = new Map(actors.map(({ actor }) => [headOf(actor) + actor.slice(markAt), actor]));
  const received = held
    .filter(mayBeReceipt)
    .map(originalOf)
    .flatMap((range) => {
      const actor = byId.get(range.actor);
      return actor === undefined ? [] : { ...range, actor };
    });
  return VersionSet.of([...held, ...received]);
}

/** Tells which versions a set has, or has a receipt for. */
export class KnownVersions {
  readonly #held: VersionSet;
  readonly #receipted: VersionSet;

  constructor(held: VersionSet) {
    this.#held = held;
    this.#receipted = VersionSet.of(held.ranges().filter(mayBeReceipt).map(originalOf));
  }

  has(name: VersionName): boolean {
    return this.#held.has(name.actor, name.version) || this.hasOnlyReceipt(name);
  }

  hasOnlyReceipt({ actor, version }: VersionName): boolean {
    if (this.#held.has(actor, version)) return false;
    return this.hasReceiptFor({ actor, from: version, to: version });
  }

  hasReceiptFor(range: VersionRange): boolean {
    return this.#receipted.hasAll(originalOf(range));
  }
}

/**
 * Whether a node that holds `held` shares its history with the members of a purge round, who all held `stable`. Versions with a
 * receipt do not count: a rebuilt node has brought them over from that history (CT14).
 */
export function sharesHistory(held: VersionSet, stable: VersionSet): boolean {
  const receipted = VersionSet.of(held.ranges().filter(mayBeReceipt).map(originalOf));
  return held
    .common(stable)
    .ranges()
    .some((range) => !receipted.hasAll(originalOf(range)));
}
