import type { Unanswered } from "../../../client/wire/why.ts";
import type { MemberReply } from "../member-questions.ts";

/** Lists the members that did not answer a question of `patina why`, with the reasons, in the form that clients get. */
export function unansweredIn(replies: readonly MemberReply<unknown>[]): Unanswered[] {
  return replies.flatMap(({ member, failure }) =>
    failure === undefined ? [] : { name: member.name, reason: failure.message },
  );
}
