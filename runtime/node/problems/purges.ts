/** Reports a problem in the node's status when a purge is overdue, with a remedy that fits the cause. */
import type { PurgeDelay } from "../../../core/purge/schedule.ts";
import { type NodeProblem, problem } from "../../engine/observe/problem.ts";
import { type NamedMember, withNames } from "../purge-report.ts";

/** The remedy for each cause of a delay. Causes are matched as text, the form in which members of the last release send them too. */
const remedies: readonly (readonly [cause: RegExp, remedy: string])[] = [
  [/upgraded$/, "upgrade them, or run patina members forget NAME for a host that is gone for good"],
  [
    /is down|was stopped|contacted|no member has answered|most members|too few members/,
    "start the absent members, or run patina members forget NAME for a host that is gone for good",
  ],
  [
    /waiting to be applied/,
    "run patina quarantine and patina canary on the member that is named, or else on this node",
  ],
  [/turned off|collection disabled/, "give db.forget_after_minutes the same value on all members"],
];

export function* purgeProblems(
  delay: PurgeDelay | null,
  members: readonly NamedMember[],
): Generator<NodeProblem> {
  if (delay === null) return;
  const isRound = delay.step === "round";
  const [what, usual] = isRound
    ? ["purged", "run patina doctor on the member that is named, or else on this node"]
    : ["erased", "remove that cause; patina purge shows when the values are gone"];
  yield problem(
    "purge_blocked",
    `deleted and overwritten values cannot be ${what}: ${withNames(delay.why, members)}`,
    remedies.find(([cause]) => cause.test(delay.why))?.[1] ?? usual,
  );
}
