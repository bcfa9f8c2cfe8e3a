/** `GET /v1/tokens/uses`. */
import type { TokenUseList } from "../../../client/wire/token-uses.ts";
import type { ApiContext } from "../api-context.ts";

export async function tokenUses({ service }: ApiContext): Promise<TokenUseList> {
  const replies = await service.node.askMembers("tokenUses", null);
  const oldestFirst = replies
    .flatMap(({ member, answer = [] }) => answer.map((use) => ({ ...use, node: member.name })))
    .toSorted((a, b) => a.usedMs - b.usedMs);
  const latest = new Map(oldestFirst.map((use) => [use.hash, use]));
  return {
    uses: Array.from(latest.values(), ({ name, hash, usedMs, node }) => ({
      name,
      hash,
      last_used: new Date(usedMs).toISOString(),
      node,
    })),
    unanswered: replies.flatMap(({ member, failure }) =>
      failure === undefined
        ? []
        : { node: member.name, reason: failure.reason, message: failure.message },
    ),
  };
}
