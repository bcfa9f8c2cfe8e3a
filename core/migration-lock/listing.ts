/** Chooses the versions that a member lists when it grants a lock, so that the asker also gets absent actors' last writes (TU02). */
import { unreachable } from "../base/assert.ts";
import type { Address } from "../base/ids.ts";
import type { Head } from "../wire/migration-messages.ts";
import type { OwnHeads, MigrationView } from "./port.ts";

/** When a member must list its whole version vector. `different`: if its digest of absent actors' versions is not the asker's. */
export type Listing =
  | { readonly when: "never" }
  | { readonly when: "different"; readonly digest: number }
  | { readonly when: "always" };

/** Encodes a listing as the digest that a request carries. */
export function digestOf(listing: Listing): number {
  switch (listing.when) {
    case "never":
      return 0;
    case "different":
      return listing.digest;
    case "always":
      // A member's own digest is at most 2 ** 32, so it differs from this one.
      return 2 ** 33;
    default:
      return unreachable(listing);
  }
}

/** What the asker must hold before this member's answer counts. */
export function headsFor(
  view: MigrationView,
  asker: Address,
  { shared, regional }: OwnHeads,
  digest: number,
): Head[] {
  const own = regional !== null && view.isInRegion(asker) ? [shared, regional] : [shared];
  // This node may be the only one that a dead member's last writes have reached.
  const mayHoldMore = digest !== 0 && digest !== view.absentDigest();
  return [...own, ...(mayHoldMore ? view.heads() : [])];
}
