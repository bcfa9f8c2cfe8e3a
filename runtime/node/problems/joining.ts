/** Finds the problems that a node's status lists about certificates: a rejected key, no issuer, or an unfinished change of CA. */
import { replacedHint } from "../../engine/joining/messages.ts";
import { type NodeProblem, problem } from "../../engine/observe/problem.ts";
import {
  type Exclusion,
  exclusionMessages,
  type Succession,
} from "../../engine/security/rulings.ts";

export interface JoiningFacts {
  readonly exclusion: Exclusion | null;
  readonly lacksIssuer: boolean;
  readonly successions: readonly Succession[];
}

export function* joiningProblems({
  exclusion,
  lacksIssuer,
  successions,
}: JoiningFacts): Generator<NodeProblem> {
  if (exclusion === "replaced")
    yield problem("key_replaced", exclusionMessages.replaced, replacedHint);
  else if (exclusion === "revoked")
    yield problem(
      "node_revoked",
      exclusionMessages.revoked,
      "retire this host, or join under another name from an empty folder",
    );
  else if (exclusion === "left")
    yield problem(
      "key_void",
      exclusionMessages.left,
      "retire this host, or let it join again with a new key",
    );
  else if (lacksIssuer)
    yield problem(
      "no_issuer",
      "no issuer is running, so no certificate is renewed and no host can join",
      "start one, or give a member ca.key and issuer.key_file",
    );
  for (const { issuer } of successions.filter(({ isFinished }) => !isFinished))
    yield problem(
      "authority_changing",
      "the authority is being replaced, and the old one is still trusted",
      `run patina tls replace-authority on ${issuer} again`,
    );
}
