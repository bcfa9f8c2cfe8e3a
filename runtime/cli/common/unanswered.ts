import type { Unanswered } from "../../client/wire/why.ts";

/** One line for each member that a question has not reached. */
export function unansweredLines(members: readonly Unanswered[]): string[] {
  return members.map(({ name, reason }) => `no answer: ${name} ${reason}`);
}
