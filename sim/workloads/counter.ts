/** The counter workload. In the end, every node must have the sum of the acknowledged additions and some of unknown outcome. */
import { type Operation, type Verdict, violation } from "../history/operation.ts";
import { anAck, holds, succeeded, writing } from "./workload.ts";
import type { Workload, WorkloadOptions } from "./workload.ts";

/** A sum does not tell which addition is wrong, so a violation lists the additions only if there are few, as after shrinking. */
const mostNamed = 6;

export function counter({ decrements = false }: WorkloadOptions): Workload {
  return {
    replies: { add: anAck, read: ["a whole number", Number.isSafeInteger] },
    reads: [{ op: "read" }],
    isLocal: true,
    ...writing(({ rng }) => ({
      op: "add",
      value: rng.between(1, 99) * (decrements && rng.chance(0.4) ? -1 : 1),
    })),
    check: checkBounds,
    settled,
  };
}

function additions(operations: readonly Operation[]): Operation[] {
  return operations.filter(({ op, outcome }) => op === "add" && outcome !== "fail");
}

function wrongSum(kind: string, reason: string, adds: Operation[], read: Operation): Verdict {
  return violation(kind, reason, adds.length > mostNamed ? [read] : [...adds, read]);
}

/** Checks that each read lies between the sum of the negative and the sum of the positive additions that began before it ended. */
function checkBounds(operations: readonly Operation[]): Verdict {
  const adds = additions(operations);
  let [least, most, begun] = [0, 0, 0];
  for (const read of succeeded(operations, "read").sort((a, b) => a.end - b.end)) {
    for (let add = adds[begun]; add !== undefined && add.start <= read.end; add = adds[++begun]) {
      least += Math.min(0, add.value);
      most += Math.max(0, add.value);
    }
    if (read.result >= least && read.result <= most) continue;
    const reason = `a read returned ${read.result}, but the additions so far allow only ${least} to ${most}`;
    return wrongSum("phantom", reason, adds.slice(0, begun), read);
  }
  return holds;
}

function settled(operations: readonly Operation[], last: readonly Operation[]): Verdict {
  const adds = additions(operations);
  const acked = succeeded(adds, "add").reduce((sum, { value }) => sum + value, 0);
  const unknown = adds.filter(({ outcome }) => outcome === "unknown");
  const least = unknown.reduce((sum, { value }) => sum + Math.min(0, value), acked);
  // Bit i is set if least + i is a possible sum.
  const sums = unknown.reduce((bits, { value }) => bits | (bits << BigInt(Math.abs(value))), 1n);
  const [first] = last;
  for (const read of last) {
    const has = `in the end, node ${read.node} has ${read.result}`;
    if (read.result < least || ((sums >> BigInt(read.result - least)) & 1n) === 0n) {
      const more =
        unknown.length > 0 ? ", and those of unknown outcome do not explain the difference" : "";
      return wrongSum(
        "sum",
        `${has}, but the acknowledged additions make ${acked}${more}`,
        adds,
        read,
      );
    }
    if (first !== undefined && first.result !== read.result)
      return violation("diverged", `${has}, and node ${first.node} has ${first.result}`, [
        first,
        read,
      ]);
  }
  return holds;
}
