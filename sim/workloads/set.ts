/** Broadcast and set: every acknowledged value reaches every node in the end, unless it is removed. */
import { violation } from "../history/operation.ts";
import { checkComplete, checkElements } from "./elements.ts";
import { aBoolean, aList, anAck, succeeded, writing } from "./workload.ts";
import type { Workload, WorkloadOptions } from "./workload.ts";

export function set({ name, removes = false }: WorkloadOptions): Workload {
  const add = name === "set" ? "add" : "broadcast";
  const { write, probe } = writing((session) => ({ op: add, value: session.unique() }));
  return {
    replies: { [add]: anAck, read: aList, ...(removes && { remove: aBoolean }) },
    reads: [{ op: "read" }],
    isLocal: true,
    write(session) {
      const added = removes ? succeeded(session.ended.slice(-100), add) : [];
      if (added.length === 0 || session.rng.chance(0.7)) return write(session);
      return session.ask({ op: "remove", value: session.rng.pick(added).value });
    },
    probe,
    check: (operations) => checkElements(operations, add),
    settled(operations, last) {
      const removals = operations.filter(
        ({ op, outcome, result }) => op === "remove" && outcome !== "fail" && result !== false,
      );
      for (const removal of succeeded(removals, "remove")) {
        const read = last.find(({ result }) => result.includes(removal.value));
        if (read === undefined) continue;
        const reason = `in the end, node ${read.node} has ${removal.value}, which was removed`;
        return violation("revived", reason, [removal, read]);
      }
      const gone = new Set(removals.map(({ value }) => value));
      const kept = succeeded(operations, add).filter(({ value }) => !gone.has(value));
      return checkComplete(kept, last);
    },
  };
}
