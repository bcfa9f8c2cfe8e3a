/** Reports a problem in the node's status when missing versions are overdue, rather than merely in transit on a busy cluster. */
import { plural } from "../../base/plural.ts";
import type { NodeStatus } from "../../engine/service/node-service.ts";
import { type NodeProblem, problem } from "../../engine/observe/problem.ts";
import { longWaitMs } from "./writes.ts";

/** Up to this many missing versions are normal even if the measured lag is high, since that may reflect a past outage. */
const usualBacklog = 100;

export class Backlog {
  /** When each shortfall was first seen. Any progress changes its key, so it does not matter how often `look` is called. */
  #sinceMs = new Map<string, number>();

  look({ lag, gaps, heads, p99Lag, db }: NodeStatus, nowMs: number): NodeProblem[] {
    const behind = lag.filter(({ versionsBehind }) => versionsBehind > 0);
    const lacks = behind.map(({ actorId }) => `${actorId} ${heads[actorId]}`);
    if (gaps > 0) lacks.push(`${gaps} ${db.stateHash}`);
    this.#sinceMs = new Map(lacks.map((lack) => [lack, this.#sinceMs.get(lack) ?? nowMs]));
    const missing = Math.max(
      gaps,
      behind.reduce((sum, one) => sum + one.versionsBehind, 0),
    );
    const isStuck = this.#sinceMs.values().some((sinceMs) => nowMs - sinceMs >= longWaitMs);
    const isSlow = missing > usualBacklog && p99Lag * 1000 >= longWaitMs;
    if (!isStuck && !isSlow) return [];
    const remedy =
      "see patina sync-state for their actors; reconnect a member that has them, or check this node's disk and CPU";
    return [
      problem("versions_missing", `the node is ${plural(missing, "version")} behind`, remedy),
    ];
  }
}
