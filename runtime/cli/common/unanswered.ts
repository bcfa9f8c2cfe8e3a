import type { Unanswered } from "../../client/wire/why.ts";

/** For commands that ask all members of the cluster: one line of output for each member that did not answer. */
export function unansweredLines(members: readonly Unanswered[]): string[] {
  return members.map(({ name, reason }) => `no answer: ${name} ${reason}`);
}
