/** Reports a problem in the node's status when the cluster nears or reaches its limit on actors (the ids of writers). */
import {
  actorsRemedy,
  actorsText,
  manyActors,
  maxActorsForJoins,
} from "../../../core/sync/actor-limit.ts";
import { type NodeProblem, problem } from "../../engine/observe/problem.ts";
import type { NodeStatus } from "../../engine/service/node-service.ts";

/** The actors of regional tables count too. */
export function actorCount({ queues }: Pick<NodeStatus, "queues">): number {
  const ofActors = queues.filter(({ name }) => name === "actors" || name === "regional_actors");
  return ofActors.reduce((sum, { size }) => sum + size, 0);
}

export function* actorProblems(status: Pick<NodeStatus, "queues">): Generator<NodeProblem> {
  const count = actorCount(status);
  if (count >= maxActorsForJoins)
    yield problem("actors_exhausted", `${actorsText(count)}, so no host can join`, actorsRemedy);
  else if (count >= manyActors)
    yield problem(
      "actors_many",
      `${actorsText(count)}; from ${maxActorsForJoins} on, no host can join`,
      `before then, ${actorsRemedy}`,
    );
}
