/** Checks of workloads that add unique values and read them back as a list: broadcast, set and log. */
import { brief, type Operation, type Verdict, violation } from "../history/operation.ts";
import { holds, succeeded } from "./workload.ts";

export function byValue(operations: readonly Operation[], op: string): Map<unknown, Operation> {
  return new Map(operations.filter((one) => one.op === op).map((one) => [one.value, one]));
}

/** Checks that reads return only values that `op` may have added, each once. */
export function checkElements(operations: readonly Operation[], op: string): Verdict {
  // Of several adds of one value, the first that may have taken effect counts.
  const possible = operations.filter(({ outcome }) => outcome !== "fail").reverse();
  const adds = byValue([...operations, ...possible], op);
  for (const read of succeeded(operations, "read")) {
    const seen = new Set<unknown>();
    for (const value of read.result) {
      const add = adds.get(value);
      const has = (): string => `a read returned ${brief(value)}`;
      if (add === undefined || add.start > read.end)
        return violation("phantom", `${has()}, which is not the value of any earlier ${op}`, [
          read,
        ]);
      if (add.outcome === "fail")
        return violation("refused", `${has()}, whose ${op} was refused`, [add, read]);
      if (seen.has(value)) return violation("duplicate", `${has()} twice`, [add, read]);
      seen.add(value);
    }
  }
  return holds;
}

/** Checks that the last reads have the same values, among them those of the `kept` calls. */
export function checkComplete(kept: readonly Operation[], last: readonly Operation[]): Verdict {
  const readers = new Map<unknown, Operation>();
  for (const read of last) for (const value of read.result) readers.set(value, read);
  for (const read of last) {
    const values = new Set<unknown>(read.result);
    const lacks = (value: unknown) => `in the end, node ${read.node} lacks ${brief(value)}, which`;
    const lost = kept.find(({ value }) => !values.has(value));
    if (lost !== undefined)
      return violation("lost", `${lacks(lost.value)} node ${lost.node} acknowledged`, [lost, read]);
    for (const [value, other] of readers) {
      if (values.has(value)) continue;
      return violation("diverged", `${lacks(value)} node ${other.node} has`, [other, read]);
    }
  }
  return holds;
}
