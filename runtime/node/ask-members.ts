/** The main thread's side of the requests that one member sends to all others: encodes and decodes them, and calls handlers. */
import { fromValueJson, toValueJson } from "../base/value-json.ts";
import { olderRelease } from "../engine/replication/thread/peers/member-poll.ts";
import {
  type AnswerOf,
  type AskOptions,
  maxQuestionBytes,
  type MemberReply,
  type QuestionKind,
  type RequestOf,
} from "../engine/service/member-questions.ts";
import { ServiceError } from "../engine/service/node-service.ts";
import { type PlainError, plainError } from "../engine/service/result.ts";
import { type Asked, memberAnswers } from "./member-answers.ts";
import type { NetThread } from "./net-thread.ts";

interface Question {
  readonly kind: string;
  readonly request: unknown;
}

/** With neither field, the member does not know the kind of question. */
interface Outcome<Answer> {
  readonly answer?: Answer;
  readonly error?: PlainError;
}

const limitText = `${maxQuestionBytes / 2 ** 20} MiB`;

/** Sends a request to the members, and returns each one's answer or failure. It implements `NodeService.askMembers`. */
export async function askMembers<Kind extends QuestionKind>(
  net: NetThread,
  kind: Kind,
  request: RequestOf<Kind>,
  options: AskOptions,
): Promise<MemberReply<AnswerOf<Kind>>[]> {
  const question = toValueJson({ kind, request } satisfies Question);
  if (question.length > maxQuestionBytes)
    throw new ServiceError("bad_parameter", `the request is larger than ${limitText}`);
  const replies = await net.call("askMembers", question, options);
  return replies.map((reply) => {
    if (reply.failure !== undefined) return reply;
    const { member } = reply;
    const { answer, error } = outcomeOf<AnswerOf<Kind>>(reply.answer);
    if (answer !== undefined) return { member, answer };
    if (error === undefined) return { member, failure: olderRelease };
    // An internal error comes with its stack.
    const message = `could not answer: ${error.message.split("\n", 1)[0]}`;
    return { member, failure: { reason: "failed", message, error } };
  });
}

function outcomeOf<Answer>(bytes: Uint8Array): Outcome<Answer> {
  try {
    return { ...(fromValueJson(bytes) as Outcome<Answer>) };
  } catch (error) {
    return { error: plainError(error) };
  }
}

/** Runs the handler for another member's request, and encodes the result. Never throws: a failure is part of the answer. */
export async function answerMember(asked: Asked, question: Uint8Array): Promise<Uint8Array> {
  try {
    const { kind, request } = fromValueJson(question) as Question;
    if (!Object.hasOwn(memberAnswers, kind)) return toValueJson({});
    const handler = memberAnswers[kind as QuestionKind] as (by: Asked, what: unknown) => unknown;
    const bytes = toValueJson({ answer: (await handler(asked, request)) ?? null });
    if (bytes.length <= maxQuestionBytes) return bytes;
    throw new ServiceError("refused", `the answer is larger than ${limitText}`);
  } catch (error) {
    return toValueJson({ error: plainError(error) });
  }
}
