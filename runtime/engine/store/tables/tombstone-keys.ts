/**
 * The keys of the rows of one table that may have a tombstone, or whose several generations have changed, so that a purge
 * need not read all clocks to find a few. The list is in memory only. It begins with a purge's scan of the table, and
 * is given up when it grows too long.
 */
import type { Value } from "../../../../core/crdt/value.ts";
import type { RowKey } from "../clocks/clock-index.ts";

export interface TombstoneKeys {
  /** The last log id when the list began. It has the tombstones of all later versions. */
  readonly after: number;
  /** Whether a scan has found that no tombstone of an earlier version is left. */
  isComplete: boolean;
  readonly keys: Map<RowKey, readonly Value[]>;
}
