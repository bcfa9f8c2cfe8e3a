/**
 * The questions that one member can put to the others on an operator's behalf (`NodeService.askMembers`). A new kind
 * needs an entry here, and its handler in `runtime/node/member-answers.ts`.
 *
 * Requests and answers are what JSON can hold, and may also contain SQLite's values. A member does not check rights:
 * the node that asks does so for its client.
 */
import type { HistoryQuestion, MemberHistory } from "./history/question.ts";
import type { PlainError } from "./result.ts";
import type { RevertQuestions } from "./revert/questions.ts";
import type { RowQuestion, RowView, ServiceAnswer, ServiceQuestion } from "./why/views.ts";

export interface MemberQuestions extends RevertQuestions {
  /** When the member last accepted each of its API tokens. */
  tokenUses: { request: null; answer: readonly TokenUse[] };
  /** The last version that the member has written, for each of its actors. */
  heads: { request: null; answer: Readonly<Record<string, number>> };
  row: { request: RowQuestion; answer: RowView };
  service: { request: ServiceQuestion; answer: ServiceAnswer };
  /**
   * Whether the member shows that the maintenance of an instance, or with "" of a node, has begun or ended, and which of its
   * consumers have not confirmed that. Null without the catalog. `change` is the same while one command waits.
   */
  maintenance: {
    request: {
      readonly node: string;
      readonly instance: string;
      readonly isEnabled: boolean;
      readonly change: string;
    };
    answer: { readonly isShown: boolean; readonly late: readonly string[] } | null;
  };
  history: { request: HistoryQuestion; answer: MemberHistory };
}

export interface TokenUse {
  readonly name: string;
  readonly hash: string;
  readonly usedMs: number;
}

export type QuestionKind = keyof MemberQuestions;
export type RequestOf<Kind extends QuestionKind> = MemberQuestions[Kind]["request"];
export type AnswerOf<Kind extends QuestionKind> = MemberQuestions[Kind]["answer"];

/** The limit on a request and on each member's answer, as JSON. A longer answer must come in pages. */
export const maxQuestionBytes = 16 * 1024 * 1024;

export interface AskOptions {
  /** Default: 5 s. */
  readonly timeoutMs?: number;
  /** The names or addresses of the members to ask. Default: all, this node included. */
  readonly only?: readonly string[] | "self";
}

export interface AskedMember {
  readonly name: string;
  readonly addr: string;
  readonly region: string;
  /** Null for a member that has been absent since before this node started. */
  readonly actorId: string | null;
  readonly isSelf: boolean;
}

/** Why a member gave no answer. */
export interface NoAnswer {
  /**
   * With `timeout` and `failed` the member may have received the question and acted on it; otherwise it has not.
   * `stopped`: it has shut down, and may return. `older`: its release does not know the question.
   */
  readonly reason: "down" | "stopped" | "silent" | "older" | "busy" | "timeout" | "failed";
  /** For people. It follows the member's name, as in "b is down". */
  readonly message: string;
  /** With `failed`: what the member's handler threw. */
  readonly error?: PlainError;
}

export type MemberReply<Answer> =
  | { readonly member: AskedMember; readonly answer: Answer; readonly failure?: undefined }
  | { readonly member: AskedMember; readonly answer?: undefined; readonly failure: NoAnswer };

export type AskMembers = <Kind extends QuestionKind>(
  kind: Kind,
  request: RequestOf<Kind>,
  options?: AskOptions,
) => Promise<MemberReply<AnswerOf<Kind>>[]>;
