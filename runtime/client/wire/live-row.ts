/** The rows of a live query, and their changes. */

/** `cells`: the row as a JSON list (`value-text.ts`), which most front ends pass on as it is. */
export interface LiveRow {
  /** The row's number, which stays the same as long as the row is in the result. */
  readonly row: number;
  readonly cells: string;
}

export interface LiveChange extends LiveRow {
  /** For a delete, `cells` holds the row's last values. */
  readonly type: "insert" | "update" | "delete";
  /** The change number, which increases by one with each change. */
  readonly change: number;
  /**
   * Null unless the subscription is `ordered`. Otherwise the row's position, from 0, after the changes up to this one;
   * for a delete, its former position. An update may move a row without changing its cells.
   */
  readonly place: number | null;
}
