import type { Unanswered } from "../../../client/wire/why.ts";
import type { MemberReply } from "../member-questions.ts";

/** The members that gave no answer, as clients see them. */
export function unansweredIn(replies: readonly MemberReply<unknown>[]): Unanswered[] {
  return replies.flatMap(({ member, failure }) =>
    failure === undefined ? [] : { name: member.name, reason: failure.message },
  );
}
