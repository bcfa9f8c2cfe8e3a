/** The workload for an append-only log. Values are unique and reads show their order, so checking linearizability needs no search. */
import { type Operation, type Verdict, violation } from "../history/operation.ts";
import { byValue, checkComplete, checkElements } from "./elements.ts";
import { aList, holds, inversion, succeeded, writing } from "./workload.ts";
import type { Workload, WorkloadOptions } from "./workload.ts";

export function log({ staleReads = false }: WorkloadOptions): Workload {
  return {
    replies: {
      append: [
        "the value's position in the log, from 0, or nothing",
        (reply) => reply === null || (Number.isSafeInteger(reply) && (reply as number) >= 0),
      ],
      read: aList,
    },
    reads: [{ op: "read" }],
    ...writing((session) => ({ op: "append", value: session.unique() })),
    check(operations) {
      const elements = checkElements(operations, "append");
      return elements.verdict === "ok" ? checkOrder(operations, staleReads) : elements;
    },
    ...(staleReads && { settled: (all, last) => checkComplete(succeeded(all, "append"), last) }),
  };
}

/** A reply's statement that the log has `value` at `position`. */
interface Claim {
  readonly position: number;
  readonly value: number;
  readonly by: Operation;
}

function claimsOf(by: Operation): Claim[] {
  if (by.outcome !== "ok" || by.result === null) return [];
  if (by.op === "append") return [{ position: by.result, value: by.value, by }];
  return (by.result as number[]).map((value, position) => ({ position, value, by }));
}

function checkOrder(operations: readonly Operation[], staleReads: boolean): Verdict {
  const [atPosition, ofValue] = [new Map<number, Claim>(), new Map<unknown, Claim>()];
  for (const operation of operations) {
    for (const claim of claimsOf(operation)) {
      const { position, value } = claim;
      const other = ofValue.get(value) ?? atPosition.get(position);
      if (other === undefined) {
        atPosition.set(position, claim);
        ofValue.set(value, claim);
      } else if (other.value !== value || other.position !== position) {
        const reason =
          other.value === value
            ? `${value} is at both position ${other.position} and position ${position} of the log`
            : `position ${position} of the log holds both ${other.value} and ${value}`;
        return violation("conflict", reason, [other.by, operation]);
      }
    }
  }
  return checkRealTime(operations, ofValue, staleReads);
}

/** Checks real-time order: each call is ranked by its position in the log, and none may rank below one that ended before it began. */
function checkRealTime(
  operations: readonly Operation[],
  claims: ReadonlyMap<unknown, Claim>,
  staleReads: boolean,
): Verdict {
  const reads = succeeded(operations, "read");
  const longest = reads.reduce((most, { result }) => Math.max(most, result.length), 0);
  const ranks = new Map<Operation, number>();
  for (const [value, append] of byValue(operations, "append")) {
    const position = claims.get(value)?.position;
    if (position !== undefined) ranks.set(append, position);
  }
  const swapped = inversion(ranks);
  if (swapped !== null) {
    const [first, second] = swapped;
    const reason = `${second.value} was appended after ${first.value}, but comes before it in the log`;
    const witnesses = swapped.flatMap(({ value }) => claims.get(value)?.by ?? []);
    return violation("order", reason, [...swapped, ...witnesses]);
  }
  if (staleReads) return holds;
  // An acknowledged value that no read has seen comes after all that were seen. A read lies between two positions.
  for (const append of succeeded(operations, "append"))
    ranks.set(append, Math.min(longest, ranks.get(append) ?? longest));
  for (const read of reads) ranks.set(read, read.result.length - 0.5);
  const stale = inversion(ranks);
  if (stale === null) return holds;
  const [first, read] = stale;
  if (read.op === "append") {
    const whole = reads.filter(({ result }) => result.length === longest).slice(0, 1);
    const reason = `the log has ${read.value} but lacks ${first.value}, which was appended before it`;
    return violation("lost", reason, [...stale, ...whole]);
  }
  const value = first.op === "read" ? first.result.at(-1) : first.value;
  const reason = `a read lacks ${value}, which was in the log before the read began`;
  const isKept = reads.some(({ start, result }) => start > read.start && result.includes(value));
  if (!isKept) return violation("lost", reason, [first, read]);
  return violation("stale", `${reason} (the option staleReads allows that)`, [first, read]);
}
