/** This node's handlers for the requests that one member sends to all others. `service/member-questions.ts` defines them. */
import { searchHistory } from "../engine/service/history/search-history.ts";
import type { AnswerOf, QuestionKind, RequestOf } from "../engine/service/member-questions.ts";
import type { LocalNode } from "./local-node.ts";
import { rowView, serviceAnswer } from "./why-answers.ts";

export interface Asked {
  readonly node: LocalNode;
  /** The region of the member that asks. Rows of regional tables must not leave their region. */
  readonly region: string;
}

/** A handler may throw a `ServiceError`, which the asking node gets as the member's failure. */
export const memberAnswers: {
  readonly [Kind in QuestionKind]: (
    asked: Asked,
    request: RequestOf<Kind>,
  ) => AnswerOf<Kind> | Promise<AnswerOf<Kind>>;
} = {
  tokenUses: ({ node }) => node.tokenUses(),
  revert: async ({ node }, request) => (await node.reverts()).revert(request),
  revertProbe: () => null,
  revertSearch: async ({ node, region }, search) => (await node.reverts()).search(search, region),
  revertPage: async ({ node }, handle) => (await node.reverts()).nextPage(handle),
  revertIncrements: async ({ node }, request) => (await node.reverts()).takeBack(request),
  heads: async ({ node, region }) => {
    // Another region never gets this node's regional writes, so it does not lack them.
    const written = (await node.ownHeads()).filter(
      ({ actor, version }) => version > 0 && (actor === node.actorId || region === node.region),
    );
    return Object.fromEntries(written.map(({ actor, version }) => [actor, version]));
  },
  row: ({ node, region }, question) => rowView(node, region, question),
  service: ({ node }, question) => serviceAnswer(node, question),
  maintenance: ({ node }, change) => node.catalog?.progressOf(change) ?? null,
  history: ({ node, region }, question) =>
    searchHistory({ database: node.databasePath, actor: node.actorId, region }, question),
};
