/** Decides what happens to the transactions that were in flight when the writer process died. */
import type { PlainError, PlainResult } from "../service/result.ts";
import type { CommittedGroup } from "./messages.ts";
import type { Group, Waiting } from "./client/transaction-queue.ts";

/** Why a transaction is not run, or not retried. */
export type Refusal = Pick<PlainError, "code" | "message">;

export const refusals = {
  timedOut: {
    code: "timeout",
    message: "the transaction took longer than its timeout and was rolled back",
  },
  overloaded: {
    code: "overloaded",
    message: "too many transactions are queued; try again later",
  },
  tooLarge: {
    code: "refused",
    message:
      "the transaction needs more memory than limits.memory allows and was rolled back: split it up, or raise the limit",
  },
  withdrawn: {
    code: "refused",
    message: "the transaction was cancelled before it began; nothing was changed",
  },
  otherSchema: {
    code: "schema_changed",
    message: "the schema changed before the transaction could run; nothing was changed",
  },
  shuttingDown: { code: "shutting_down", message: "the node is stopping" },
  crashed: {
    code: "store_failed",
    message: "the writer process exited while running this transaction; see the node's log",
  },
} as const satisfies Record<string, Refusal>;

/** A transaction that is in flight during more crashes than this is taken to be their cause. */
const maxCrashes = 2;

export interface Recovered {
  readonly replies: readonly (readonly [member: Waiting, result: PlainResult])[];
  readonly refused: readonly (readonly [member: Waiting, why: Refusal])[];
  /** Transactions to retry, each in its own group. */
  readonly again: readonly Waiting[];
}

/**
 * Committed transactions get their normal answer. The others are retried if they have time left.
 * @param committed the last groups, as the database has them
 * @param wasKilled whether the process was killed on purpose
 */
export function recover(
  lost: readonly Group[],
  committed: readonly CommittedGroup[],
  wasKilled: boolean,
  nowMs: number,
): Recovered {
  const replies: (readonly [Waiting, PlainResult])[] = [];
  const refused: (readonly [Waiting, Refusal])[] = [];
  const again: Waiting[] = [];
  const attempts = lost.flatMap(({ group, members }) => {
    const results = committed.find((one) => one.group === group)?.results ?? [];
    return members.map((member, i) => [member, results[i]] as const);
  });
  attempts.forEach(([member, result]) => {
    if (member.answered) return;
    const { deadlineMs } = member.transaction;
    member.crashes++;
    if (result !== undefined) replies.push([member, result]);
    else if (member.isTooLarge === true) refused.push([member, refusals.tooLarge]);
    else if (deadlineMs !== null && deadlineMs <= nowMs) {
      refused.push([member, refusals.timedOut]);
    } else if (!wasKilled && member.crashes > maxCrashes) {
      refused.push([member, refusals.crashed]);
    } else again.push(member);
  });
  return { replies, refused, again };
}
