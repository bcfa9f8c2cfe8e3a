/** The workload for a generator of unique ids: no two calls may get the same id. */
import { groupBy, violation } from "../history/operation.ts";
import { holds, succeeded, type Workload, writing } from "./workload.ts";

export function uniqueIds(): Workload {
  return {
    replies: { generate: ["an id", (reply) => reply !== null] },
    reads: [],
    ...writing(() => ({ op: "generate" })),
    check(operations) {
      const byId = groupBy(succeeded(operations, "generate"), ({ result }) => result);
      const same = [...byId.values()].find(({ length }) => length > 1);
      if (same === undefined) return holds;
      return violation("duplicate", "two calls got the same id", same.slice(0, 2));
    },
  };
}
