/**
 * A store's state hash and row count, kept as numbers and formatted as hex only on demand: a simulated node changes its state with
 * every second message, and most of these hashes are never read.
 */
import type { StoreSummary } from "../node/store.ts";
import { hashOfHex, type WireHash } from "../wire/wire-hash.ts";
import { hexOfLanes } from "./state-hash.ts";

export class StateSummary implements StoreSummary, WireHash {
  readonly hi: number;
  readonly lo: number;
  readonly rows: number;

  /** @param hi, lo the two halves of the sum over all tables, as signed 32-bit integers. */
  constructor(hi: number, lo: number, rows: number) {
    this.hi = hi;
    this.lo = lo;
    this.rows = rows;
  }

  get hash(): string {
    return hexOfLanes(this.hi, this.lo);
  }
}

/** The summary of a store that has or had regional tables. */
export class RegionalSummary extends StateSummary {
  readonly regional: StateSummary;

  constructor(hi: number, lo: number, rows: number, regional: StateSummary) {
    super(hi, lo, rows);
    this.regional = regional;
  }
}

/** The hash of any summary as numbers. */
export function hashOfSummary(summary: StoreSummary): WireHash {
  return summary instanceof StateSummary ? summary : hashOfHex(summary.hash);
}

export const emptySummary = new StateSummary(0, 0, 0);
