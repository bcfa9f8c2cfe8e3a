/** The workload for a linearizable key-value store. Every value is written once, so that a read identifies the write that it saw. */
import { checkLinearizable } from "../history/linearizable.ts";
import type { Operation } from "../history/operation.ts";
import { aBoolean, anAck, keyNames, writing } from "./workload.ts";
import type { Workload, WorkloadOptions } from "./workload.ts";

export function kv({ keys = 3, cas = true }: WorkloadOptions): Workload {
  const names = keyNames(keys);
  return {
    replies: {
      read: [
        "the number that was written, or null",
        (reply) => reply === null || typeof reply === "number",
      ],
      write: anAck,
      cas: aBoolean,
    },
    reads: names.map((key) => ({ op: "read", key })),
    write(session) {
      const { rng, ended } = session;
      // The first key has the most conflicts. The last is seldom overwritten, so a lost write stays visible.
      const key = names[Math.min(rng.below(keys), rng.below(keys))];
      const value = session.unique();
      const seen = ended.slice(-20).flatMap((one) => (one.key === key ? (valueOf(one) ?? []) : []));
      if (!cas || seen.length === 0 || rng.chance(0.6))
        return session.ask({ op: "write", key, value });
      return session.ask({ op: "cas", key, from: rng.pick(seen.slice(-2)), to: value });
    },
    probe: writing((session) => ({ op: "write", key: "final", value: session.unique() })).probe,
    check: (operations) => checkLinearizable("kv", operations),
  };
}

/** The value that the key may have had after the operation. */
function valueOf({ op, value, result, outcome }: Operation): number | null {
  if (outcome === "fail" || result === false) return null;
  if (op === "read") return result ?? null;
  return op === "cas" ? value[1] : value;
}
