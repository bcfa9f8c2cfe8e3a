/**
 * Finds overwritten values that a row still stores. Concurrent inserts of a key give its row several generations. An update goes
 * to only one of them (CR38), so the others keep the values that it has overwritten. A purge replaces these hidden cells with the
 * value that the row shows (CR41).
 */
import { compareHlc, type Hlc } from "../clock/hlc.ts";
import { overwriteCounter } from "./copy-timestamp.ts";
import { sameState } from "./custom-policy.ts";
import { compareOrigins, type Origin } from "./origin.ts";
import { type Row, siblingsOf } from "./row.ts";
import { generationsOf } from "./slots.ts";
import type { TableRules } from "./table-rules.ts";
import type { Value } from "./value.ts";

/** The generations that need the value which the row shows in one data column. */
export interface Overwrite {
  readonly rules: TableRules;
  readonly row: Row;
  readonly column: number;
  readonly generations: readonly Row[];
  /** The overwrite's timestamp, which must beat the hidden cells but no client's write. Null if there is no such timestamp yet. */
  readonly timestamp: Hlc | null;
}

/** The overwrites that erase the row's hidden cells, once all members have them. Counters are skipped: every generation counts. */
export function overwritesOf(
  rules: TableRules,
  row: Row,
  isStable: (origin: Origin) => boolean,
  wallMs: number,
): Overwrite[] {
  const all = generationsOf(row);
  if (all.length < 2) return [];
  return rules.dataColumns.flatMap((schema, column) => {
    if (schema.policy === "counter") return [];
    const hiddenIn = (generation: Row): Origin[] =>
      siblingsOf(generation, column)
        .filter(({ total }) => !sameState(schema, total, row.values[column] as Value))
        .map(({ origin }) => origin);
    const generations = all.filter((generation) => hiddenIn(generation).some(isStable));
    if (generations.length === 0) return [];
    const shown = row.origins[column] as Origin;
    const earlier = generations
      .flatMap(hiddenIn)
      .filter((origin) => compareOrigins(origin, shown) < 0);
    const timestamps = earlier.map(({ hlc }) => hlc);
    // If the policy compares values, the new value shows wherever it is applied. So a canary table must hold it back with the
    // shown write.
    if (schema.policy !== "lww" || schema.customPolicy !== undefined)
      timestamps.push({ ms: shown.hlc.ms - 1, counter: 0 });
    const timestamp = timestampBetween(
      timestamps.sort(compareHlc).at(-1) ?? shown.hlc,
      shown.hlc,
      wallMs,
    );
    return { rules, row, column, generations, timestamp };
  });
}

/** A timestamp that is not above the shown one beats only writes that are hidden anyway. */
function timestampBetween(hidden: Hlc, shown: Hlc, wallMs: number): Hlc | null {
  const next =
    hidden.counter < overwriteCounter
      ? { ms: hidden.ms, counter: hidden.counter + 1 }
      : { ms: hidden.ms + 1, counter: 0 };
  if (next.ms < shown.ms) return { ms: next.ms, counter: overwriteCounter };
  // Nothing lies between equal timestamps. Clients can still get the next one until its time has passed.
  return compareHlc(next, shown) <= 0 || next.ms < wallMs ? next : null;
}
