/** Resolves two writes of one cell at the same causal length, by the column's merge policy. */
import { unreachable } from "../base/assert.ts";
import { compareOrigins, type Origin } from "./origin.ts";
import type { MergePolicy } from "./schema.ts";
import { integerValue, type Value } from "./value.ts";
import { compareValues } from "./value-order.ts";

/**
 * True when the incoming write replaces the held one. Equal writes do not win, so that a duplicate changes nothing.
 * - `lww`: the larger (timestamp, actor).
 * - `max`, `min`: the larger or smaller value; NULL, which is no value yet, loses to any; among equal values the larger
 *   (timestamp, actor), so that metadata agree as well.
 * - `counter`: the base value merges like `lww`; increments are kept separately, see `Counter`.
 */
export function wins(
  policy: MergePolicy,
  value: Value,
  origin: Origin,
  heldValue: Value,
  heldOrigin: Origin,
): boolean {
  switch (policy) {
    case "lww":
    case "counter":
      return compareOrigins(origin, heldOrigin) > 0;
    case "max":
    case "min": {
      const order = extremeOrder(policy, value, heldValue);
      return order !== 0 ? order > 0 : compareOrigins(origin, heldOrigin) > 0;
    }
    default:
      return unreachable(policy);
  }
}

/** Above 0 if `value` is larger (`max`) or smaller (`min`) than `held`. NULL loses to every other value. */
export function extremeOrder(policy: "max" | "min", value: Value, held: Value): number {
  if (value === null || held === null) return Number(value !== null) - Number(held !== null);
  const order = compareValues(value, held);
  return policy === "max" ? order : -order;
}

/** What one actor has added to a counter cell since its row was inserted. */
export interface Tally {
  /** The version of the latest addition; it replaces older ones of the same actor. */
  origin: Origin;
  total: Value;
}

/** A counter cell: its base (from the default, an insert or a reset) and what each actor has added. */
export interface Counter {
  base: Value;
  /** What each actor has added, sorted by actor. */
  readonly tallies: Tally[];
  /** The cell has a custom policy instead: `tallies` are its concurrent writes, oldest first, and `base` is their join. */
  readonly isJoined?: true;
}

const minInt64 = -(2n ** 63n);
const maxInt64 = 2n ** 63n - 1n;

/** A counter holds only INTEGERs. */
export function isCount(value: Value): value is number | bigint {
  return typeof value === "bigint" || (typeof value === "number" && Number.isInteger(value));
}

/** Whether an operation (`Op`) that gives a counter this value resets it. Unlike SQL, an `Op` has no explicit reset (CR30). */
export function isStartValue(old: Value, value: Value, byDefault: Value): boolean {
  return value === 0 || value === byDefault || (value === 1 && isCount(old) && old > 1);
}

/**
 * Converts `value` to an INTEGER like `CAST(… AS INTEGER)`. Current nodes write only integers to counters, but earlier
 * releases wrote other values too.
 */
export function countOf(value: Value): number | bigint {
  if (isCount(value)) return value;
  if (value === null) return 0;
  if (value instanceof Uint8Array) return countOf(String.fromCharCode(...value.subarray(0, 1024)));
  if (typeof value === "string") {
    // Twenty digits already exceed 64 bits.
    const [, sign = "", digits = ""] = /^[ \t\n\v\f\r]*([+-]?)0*(\d{0,20})/.exec(value) ?? [];
    return inside(BigInt(digits) * (sign === "-" ? -1n : 1n));
  }
  const real = typeof value === "number" ? value : value.real;
  if (!Number.isFinite(real)) return inside(real > 0 ? maxInt64 : minInt64);
  return inside(BigInt(Math.trunc(real)));
}

function inside(n: bigint): number | bigint {
  return integerValue(clamp(n)) as number | bigint;
}

/** The value that a counter cell shows: the exact sum, clamped to 64 bits. */
export function counterValue(counter: {
  readonly base: Value;
  readonly tallies: readonly Pick<Tally, "total">[];
}): Value {
  let sum: Value = countOf(counter.base);
  let exact = true;
  for (const { total } of counter.tallies) {
    if (exact && typeof sum === "number" && typeof total === "number") {
      const next: number = sum + total;
      if (Number.isSafeInteger(next)) {
        sum = next;
        continue;
      }
    }
    exact = false;
    sum = BigInt(sum as number | bigint) + BigInt(total as number | bigint);
  }
  if (exact && typeof sum === "number") return sum;
  return integerValue(clamp(BigInt(sum as number | bigint)));
}

/** Like `counterValue`, but not clamped: concurrent increments may add up to more than 64 bits hold. */
export function exactCount({ base, tallies }: Counter): bigint {
  return tallies.reduce(
    (sum, { total }) => sum + BigInt(total as number | bigint),
    BigInt(countOf(base)),
  );
}

function clamp(n: bigint): bigint {
  if (n < minInt64) return minInt64;
  return n > maxInt64 ? maxInt64 : n;
}
