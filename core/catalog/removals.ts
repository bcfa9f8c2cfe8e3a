/**
 * Distinguishes the two kinds of row in `catalog_removals`. Deregistering a service writes a marked row, which the owner (the node
 * that registered the service) obeys. The catalog's triggers leave an unmarked row after any DELETE. That may be a mistake, so the
 * owner writes its rows again (CA03).
 */

export const removalMark = "deregister:";
/** Replaces the registration of a row that is about to be reaped. */
export const reapedMark = "-";
/** No registration begins like this, so the owner treats the row as a removal that has nothing left to do. */
const deletionMark = "deleted:";

/** Converts a stored row to the id of the removal, as `keeper.ts` sees it. @param stored the row's column `registration` */
export const removalOf = (stored: string): string =>
  stored.startsWith(removalMark) && !stored.startsWith(removalMark + deletionMark)
    ? stored.slice(removalMark.length)
    : deletionMark + stored;

/** The inverse of `removalOf`. */
export const storedRemoval = (removal: string): string =>
  removal.startsWith(deletionMark) ? removal.slice(deletionMark.length) : removalMark + removal;
