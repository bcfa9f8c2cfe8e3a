/** The requests that members send each other during a revert, which undoes bad transactions. `engine/revert` answers them. */
import type { VersionRange } from "../../../../core/node/store.ts";
import type { VersionName } from "../../../../core/wire/changes.ts";
import { formatCount } from "../../../base/plural.ts";
import type { RevertAnswer } from "../../../client/wire/revert.ts";
import {
  fromBackup,
  type HistoryPage,
  type IncrementsJob,
  type JobReport,
} from "../../store/revert/jobs.ts";
import type { MemberReply } from "../member-questions.ts";
import { ServiceError } from "../node-service.ts";
import { errorOf } from "../result.ts";

export interface RevertQuestions {
  /** Carry out a whole revert. */
  revert: { request: RevertRequest; answer: RevertAnswer };
  revertProbe: { request: null; answer: null };
  revertSearch: { request: HistorySearch; answer: SearchResult };
  /** Fetches the next page of a search. The request is the `more` of the previous result. */
  revertPage: { request: number; answer: Pick<SearchResult, "page" | "more"> };
  /** Asks a member to undo its own increments of counters, once it has the versions in `after`. */
  revertIncrements: {
    request: { after: readonly VersionName[]; job: Omit<IncrementsJob, "historyFromMs"> };
    answer: NamedReport;
  };
}

export interface RevertRequest {
  readonly target:
    | { readonly type: "named"; readonly ids: readonly string[] }
    | (PeriodSearch & { readonly node: string | null });
  /** False to report what the revert would do, without doing it. */
  readonly applies: boolean;
  readonly allowsIncomplete: boolean;
  /** How many rows to list. */
  readonly limit: number;
  /** For the history: the operator's token, and the command. */
  readonly token: string | null;
  readonly command: string;
  readonly isForwarded?: boolean;
}

/** A search by time. Both ends of the period are inclusive. */
interface PeriodSearch {
  readonly type: "period";
  /** Null for all. */
  readonly token: string | null;
  readonly sinceMs: number;
  readonly untilMs: number;
}

export interface TransactionRange {
  readonly node: string;
  readonly from: number;
  readonly to: number;
  readonly suffix: string;
}

export type HistorySearch =
  | PeriodSearch
  | { readonly type: "named"; readonly ranges: readonly TransactionRange[] }
  | { readonly type: "versions"; readonly ranges: readonly VersionRange[] }
  /** All writes to some rows. Of the updates after `lastMs`, the older ones may be left out. */
  | {
      readonly type: "rows";
      readonly sinceMs: number;
      readonly lastMs: number;
      /** The keys of the wanted rows, as the bytes of a `KeyFilter`. */
      readonly keys: Uint8Array;
      /** The ids of tables, each with the ids of the columns whose updates matter; null for all. */
      readonly tables: readonly (readonly [string, readonly string[] | null])[];
    };

export interface SearchResult {
  readonly page: HistoryPage | null;
  /** The cursor for `revertPage`; null after the last page. */
  readonly more: number | null;
  /** What the history lacks, in words that follow the member's name; null if nothing. */
  readonly lacks: string | null;
  /** When the history begins; null if the member keeps none. */
  readonly fromMs: number | null;
  /** From this time on the history is complete; null if there is no such time. */
  readonly completeFromMs: number | null;
  /** The actors under which the member has written in the searched period. */
  readonly actors: readonly string[];
  /** How many transactions are left out, because their rows must not leave their region. */
  readonly elsewhere: number;
  /** How many are left out, because a restore or a reseed has discarded them. */
  readonly discarded: number;
}

export interface NamedReport extends JobReport {
  /** The versions in `written`, as the transaction ids that operators see. */
  readonly ids: readonly string[];
}

/** How long a node waits for a revert. */
export const revertMs = 300_000;

/** A revert is planned in memory, at 3 kB a row, and written in one transaction, for which other writes wait. */
export const maxRevertedRows = 100_000;

export function tooManyRows(): ServiceError {
  const limit = `${formatCount(maxRevertedRows)} changes of rows, or 64 MiB`;
  return new ServiceError("refused", `this is too much for one revert, which takes ${limit}`, {
    hint: `revert a shorter period at a time, the latest first, or ${fromBackup}`,
  });
}

export const runAgain = "run the command again; it does nothing twice";

/** @param replies of the one member that was asked to revert @throws ServiceError */
export function revertAnswerOf([reply]: readonly MemberReply<RevertAnswer>[]): RevertAnswer {
  if (reply === undefined) throw new ServiceError("refused", "the node is no member of a cluster");
  const { member, answer, failure } = reply;
  if (failure === undefined) return answer;
  if (failure.error !== undefined) throw errorOf(failure.error);
  throw new ServiceError("timeout", `${member.name} ${failure.message}`, { hint: runAgain });
}
