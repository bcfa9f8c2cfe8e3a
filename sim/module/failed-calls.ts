/** Detects when so many of a simulated run's calls failed that its properties held for lack of anything to check. */
import { groupBy } from "../history/operation.ts";
import { finalName } from "../workloads/final-client.ts";
import type { Call, Failure } from "./api.ts";

const leastShare = 0.1;
/** A workload's clients keep asking nodes that cannot serve them, so a low share alone means little. */
const enoughForWorkload = 20;
/** Fewer calls of one op may all fail by chance. */
const leastOfOp = 10;
const casHint = " (if the protocol has no cas, give its workload the option cas: false)";

/** Describes the calls that failed; null if enough succeeded. */
export function failedCalls(history: readonly Call[], hasWorkload: boolean): string | null {
  const calls = hasWorkload ? history.filter(({ client }) => client !== finalName) : history;
  const ok = calls.filter(isOk).length;
  // A lost race and a redirect are the answers of a system that works.
  const asked = calls.filter(
    (call) => call.answer?.status !== 409 && failureOf(call)?.redirect === undefined,
  );
  const isFew = ok < leastShare * asked.length && !(hasWorkload && ok >= enoughForWorkload);
  if (calls.length > 0 && (ok === 0 || isFew)) return describe(calls, "calls");
  for (const [op, some] of groupBy(calls, (call) => call.data?.op ?? call.op)) {
    const least = some[0]?.op === "execute" ? 1 : leastOfOp;
    if (some.length >= least && !some.some(isOk)) {
      const hint = hasWorkload && some[0]?.data?.op === "cas" ? casHint : "";
      return describe(some, `calls of ${op}`) + hint;
    }
  }
  return null;
}

function isOk({ answer }: Call): boolean {
  return answer?.ok === true;
}

function failureOf({ answer }: Call): Failure | null {
  return answer?.ok === false ? answer : null;
}

function describe(calls: readonly Call[], what: string): string {
  const failed = calls.filter((call) => !isOk(call));
  // A redirect only leads to the node at which the call fails.
  const direct = failed.filter((call) => failureOf(call)?.redirect === undefined);
  const errors = groupBy(
    direct.length > 0 ? direct : failed,
    (call) => failureOf(call)?.error ?? "no answer",
  );
  const [commonest] = [...errors].sort(([, a], [, b]) => b.length - a.length);
  return `${failed.length} of ${calls.length} ${what} failed, most often with ${commonest?.[0]}`;
}
