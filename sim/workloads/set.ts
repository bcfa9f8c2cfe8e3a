/** The broadcast and set workloads: every acknowledged value must reach every node in the end, unless it is removed. */
import { groupBy, type Operation, type Verdict, violation } from "../history/operation.ts";
import { checkComplete, checkElements } from "./elements.ts";
import { aBoolean, aList, anAck, succeeded, writing } from "./workload.ts";
import type { Workload, WorkloadOptions } from "./workload.ts";

/** In the end, each value whose add came after all its removes must be on every node, and each that was surely removed on none. */
export function set(options: WorkloadOptions): Workload {
  const { name, addWins = false } = options;
  const removes = addWins || options.removes === true;
  const add = name === "set" ? "add" : "broadcast";
  const { write, probe } = writing((session) => ({ op: add, value: session.unique() }));
  return {
    replies: { [add]: anAck, read: aList, ...(removes && { remove: aBoolean }) },
    reads: [{ op: "read" }],
    isLocal: true,
    write(session) {
      const added = removes ? succeeded(session.ended.slice(-100), add) : [];
      if (addWins && added.length > 0 && session.rng.chance(0.7)) {
        // Only the newest values are contested, so that each of the others ends in a state that can be judged.
        const values = [...new Set<number>(added.map(({ value }) => value))].sort((a, b) => b - a);
        const value = session.rng.pick(values.slice(0, 3));
        return session.ask({ op: session.rng.pick([add, "remove"]), value });
      }
      if (added.length === 0 || session.rng.chance(0.7)) return write(session);
      return session.ask({ op: "remove", value: session.rng.pick(added).value });
    },
    probe,
    check: (operations) => checkElements(operations, add),
    settled(operations, last) {
      const changes = operations.filter(({ op, outcome }) => op !== "read" && outcome !== "fail");
      const reads = succeeded(operations, "read");
      const kept: Operation[] = [];
      for (const calls of groupBy(changes, ({ value }) => value).values()) {
        const adds = calls.filter(({ op }) => op === add);
        const removals = calls.filter(({ op, result }) => op === "remove" && result !== false);
        const safe = succeeded(adds, add).filter((one) =>
          removals.every((removal) => precedes(removal, one)),
        );
        const found = revived(adds, removals, last) ?? ignored(safe, calls, reads);
        if (found !== null) return found;
        kept.push(...safe);
      }
      return checkComplete(kept, last);
    },
  };
}

/** A call of unknown outcome may take effect at any later time, and so precedes nothing. */
function precedes(first: Operation, second: Operation): boolean {
  return first.outcome === "ok" && (first.end as number) < second.start;
}

function precedesOnNode(first: Operation, second: Operation): boolean {
  return first.node === second.node && precedes(first, second);
}

/**
 * A value must be gone if each of its adds was seen by a remove: a later remove on the same node, or a successful remove that no
 * other add could explain.
 */
function revived(
  adds: Operation[],
  removals: Operation[],
  last: readonly Operation[],
): Verdict | null {
  const done = succeeded(removals, "remove");
  const isSeen = (add: Operation): boolean =>
    done.some(
      (removal) =>
        precedesOnNode(add, removal) ||
        adds.every((other) => other === add || precedes(removal, other)),
    );
  const removal = done.at(-1);
  if (removal === undefined || !adds.every(isSeen)) return null;
  const read = last.find(({ result }) => result.includes(removal.value));
  if (read === undefined) return null;
  const reason = `in the end, node ${read.node} has ${removal.value}, which was removed`;
  return violation("revived", reason, [removal, read]);
}

/** Finds a remove that missed its value. A node may lose a value from a peer, but not one that it acknowledged and listed. */
function ignored(kept: Operation[], calls: Operation[], reads: Operation[]): Verdict | null {
  for (const removal of succeeded(calls, "remove")) {
    const add = kept.find((one) => precedesOnNode(one, removal));
    if (add === undefined) continue;
    const read = reads.findLast((one) => precedesOnNode(one, removal));
    if (read === undefined || !precedes(add, read) || !read.result.includes(add.value)) continue;
    const reason = `node ${add.node} had ${add.value}, but answered its remove with false`;
    return violation("ignored", reason, [add, read, removal]);
  }
  return null;
}
