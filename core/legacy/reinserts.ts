/**
 * A purge restarts the causal lengths of its rows. So a row that one side has deleted, purged and inserted again can
 * have the causal length of the old row in the other side's snapshot. A node of the first side that has not received
 * the insert deletes the old row when it is rebuilt (`purged-deletes.ts`), and that delete ends the new row too (CT20).
 */
import { VersionSet } from "../sync/version-set.ts";
import type { RowChange } from "../wire/changes.ts";
import { allStable } from "../node/collection.ts";
import { isUnseen, RowBirths } from "./row-births.ts";
import type { Store } from "../node/store.ts";

export class Reinserts {
  /** All members of the last round hold the rows that were inserted before it. */
  readonly #sinceRound: RowBirths;
  readonly #theirs: RowBirths;

  /**
   * @param from a store that has had a round without the snapshot's side
   * @param held its shared versions, or those of its region
   * @param known the versions that the snapshot knows
   * @param theirs where the snapshot's rows came from
   */
  constructor(from: Store, held: VersionSet, known: VersionSet, theirs: RowBirths) {
    const settled = VersionSet.of([...known.ranges(), ...allStable(from.collection)]);
    this.#sinceRound = new RowBirths(from, held, settled);
    this.#theirs = theirs;
  }

  /** Whether another returning node may delete this row by mistake. @param change of a row that both sides have */
  isAtRisk(change: RowChange): boolean {
    return isUnseen(this.#sinceRound.of(change)) && !isUnseen(this.#theirs.of(change));
  }
}
