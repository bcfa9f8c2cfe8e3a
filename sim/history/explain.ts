/**
 * Finds the few calls that make a history not linearizable, for the checker's report. Deleting the others would not be sound: a
 * read is wrong in any history that lacks its write. Instead the others lose their results, and may or may not take effect within
 * their times. That only allows more orders, so the calls that remain conflict whatever the others did.
 */
import { countBefore } from "../../core/base/bisect.ts";
import type { Interval } from "./model.ts";
import {
  brief,
  isEqual,
  type Operation,
  operationText,
  type Verdict,
  violation,
} from "./operation.ts";

const maxNamed = 12;

/**
 * @param stuckAt the time that the search did not get past
 * @param isWrong whether a history is proved not linearizable
 * @param given each call as the user wrote it
 * @param failed the calls that were reported to have had no effect
 */
export function explain(
  calls: readonly Interval[],
  stuckAt: number,
  isWrong: (calls: readonly Interval[]) => boolean,
  given: (call: Interval) => Operation,
  failed: readonly Operation[],
): Verdict {
  const answered = calls.filter(({ outcome }) => outcome === "ok").sort((a, b) => a.end - b.end);
  const weakened = calls.map(
    (call): Interval => ({ ...call, outcome: "unknown", result: undefined }),
  );
  const conflict = (some: readonly Interval[]): boolean => {
    const [kept, until] = [new Set(some), some.at(-1)?.end ?? -Infinity];
    const mixed = calls.map((call, i) => (kept.has(call) ? call : (weakened[i] as Interval)));
    return isWrong(mixed.filter(({ start }) => start <= until));
  };
  const passed = Math.min(
    countBefore(answered, ({ end }) => end < stuckAt),
    answered.length - 1,
  );
  const length = least(passed + 1, answered.length, (n) => conflict(answered.slice(0, n)));
  // The shortest conflicting prefix has `length` calls. Each round keeps the first call of its shortest tail that conflicts.
  const last = answered[length - 1] as Interval;
  const needed: Interval[] = [];
  let rest = answered.slice(0, length - 1);
  while (rest.length > 0 && needed.length < maxNamed) {
    const tail = (n: number) => rest.slice(rest.length - n);
    rest = tail(least(0, rest.length, (n) => conflict([...needed, ...tail(n), last])));
    needed.push(...rest.splice(0, 1));
  }
  const isFew = needed.length < maxNamed;
  const culprit = isFew || length < answered.length ? last : (answered[passed] as Interval);
  const name = (call: Interval): string => `call ${call.id} (${operationText(given(call))})`;
  const say = (reason: string, others: readonly Interval[], ...more: Operation[]): Verdict =>
    violation(`impossible ${culprit.op}`, `not linearizable: ${reason}`, [
      ...others.map(given),
      ...more,
      given(culprit),
    ]);
  if (!isFew) {
    const near = answered.filter((call) => call !== culprit && call.end <= culprit.end);
    const shown = near.slice(-5);
    return say(
      `no order gets past ${name(culprit)}; the conflict could not be narrowed to a few calls, so these are only the last ${shown.length + 1} of ${near.length + 1}`,
      shown,
    );
  }
  const [other] = needed;
  const source = sourceOf(culprit, calls);
  const refused = sourceOf(
    culprit,
    failed.filter(({ key }) => isEqual(key, culprit.key)),
  );
  if (other === undefined && source === undefined && refused !== undefined)
    return say(
      `${name(culprit)} shows the value of call ${refused.id}, which failed; a call that may still take effect must report an unknown outcome`,
      [],
      refused,
    );
  if (other === undefined)
    return say(
      `${name(culprit)} is impossible, whichever of the calls that began before it ended took effect`,
      [],
    );
  const isAfter = needed.length === 1 && other.end < culprit.start;
  const reason = isAfter
    ? `${name(culprit)} is impossible after ${name(other)}, which ended before it began`
    : `no order of calls ${needed.map(({ id }) => id).join(", ")} and ${culprit.id} fits their results and times`;
  if (source === undefined || needed.includes(source))
    return say(`${reason}, whatever the other calls did`, needed);
  return say(
    `${reason}, whatever the other calls did; ${brief(culprit.result)} was written by call ${source.id}`,
    [...needed, source],
  );
}

/** The last call that wrote the value which another returned. A reader looks for it, though the proof may not need it. */
function sourceOf<Call extends Operation>(
  reader: Interval,
  calls: readonly Call[],
): Call | undefined {
  if ((reader.result ?? null) === null || (reader.value ?? null) !== null) return undefined;
  return calls.findLast(({ op, value, result, start }) => {
    const isWrite = ["write", "cas", "enqueue"].includes(op) && result !== false;
    return (
      isWrite && start <= reader.end && isEqual(op === "cas" ? value?.[1] : value, reader.result)
    );
  });
}

/** The least number from `from` on that passes a test, which `to` is known to pass. It is usually near `from`. */
function least(from: number, to: number, passes: (n: number) => boolean): number {
  let [low, high] = [from, to];
  for (let stride = 0; low < high; stride = 2 * stride + 1) {
    const n = Math.min(low + stride, (low + high) >> 1);
    if (passes(n)) high = n;
    else low = n + 1;
  }
  return high;
}
