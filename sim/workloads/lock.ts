/**
 * The workload for a lock, with or without leases and fencing tokens. Each attempt has an owner of its own, so that a late request
 * cannot be mistaken for a newer one. Only the times at which an owner certainly held the lock are compared.
 */
import { groupBy, type Operation, type Verdict, violation } from "../history/operation.ts";
import { anAck, holds, inversion, keyNames, succeeded } from "./workload.ts";
import type { Done, Session, Waits, Workload, WorkloadOptions } from "./workload.ts";

const usualHoldMs = 300;

export function lock({ keys = 1, leaseMs, exclusive = true }: WorkloadOptions): Workload {
  const names = keyNames(keys);
  const unprobed = new Set(names);
  const hasLeases = leaseMs !== undefined;
  const acquire = (session: Session, key: string): Waits<Operation> =>
    session.ask({
      op: "acquire",
      key,
      owner: `o${session.unique()}`,
      ...(hasLeases && { leaseMs }),
    });
  return {
    replies: {
      acquire: [
        `${exclusive ? "true, " : ""}false or a fencing token, which is a number`,
        (reply) => reply === false || typeof reply === "number" || (exclusive && reply === true),
      ],
      release: ["nothing, true or false", (reply) => reply === false || anAck[1](reply)],
    },
    reads: [],
    isChange: (call) =>
      isGranted(call) && (!exclusive || call.end < call.start + (leaseMs ?? Infinity)),
    *write(session) {
      const { rng } = session;
      const attempt = yield* acquire(session, rng.pick(names));
      if (!mayHold(attempt)) {
        // An acquire that timed out may have taken effect after its release.
        const owners = attempt.result === false ? unreleased(session.ended.slice(-300)) : [];
        const late = owners.filter(({ outcome }) => outcome === "unknown");
        if (late.length > 0 && rng.chance(0.3)) yield* release(session, rng.pick(late));
        return;
      }
      if (attempt.outcome === "ok") {
        // Some owners never release a lease, and some release it after it has expired.
        if (hasLeases && rng.chance(0.15)) return;
        yield* session.sleep(rng.unit() * (leaseMs ?? usualHoldMs) * rng.pick([0.2, 2]));
      }
      let isReleased = yield* release(session, attempt, attempt.node as number);
      while (!isReleased) {
        yield* session.sleep(50);
        const anyNode = rng.pick(session.ended).node as number;
        isReleased = yield* release(session, attempt, rng.chance(0.5) ? anyNode : undefined);
      }
    },
    *probe(session) {
      for (const key of unprobed) {
        const attempt = yield* acquire(session, key);
        if (isGranted(attempt)) {
          unprobed.delete(key);
          yield* release(session, attempt);
          continue;
        }
        if (attempt.outcome === "fail") return false;
        for (const owner of unreleased(session.ended)) {
          // A lease must expire by itself.
          if (hasLeases && owner.outcome === "ok") continue;
          if (!(yield* release(session, owner))) break;
        }
        return false;
      }
      return true;
    },
    check(operations) {
      for (const ofKey of groupBy(operations, ({ key }) => key).values()) {
        const overlap = exclusive ? checkExclusion(ofKey, leaseMs ?? Infinity) : holds;
        const verdict = overlap.verdict === "ok" ? checkTokens(ofKey) : overlap;
        if (verdict.verdict !== "ok") return verdict;
      }
      return holds;
    },
  };
}

function* release(
  session: Session,
  { key, value: owner }: Operation,
  node?: number,
): Waits<boolean> {
  return (yield* session.ask({ op: "release", key, owner }, node)).outcome === "ok";
}

function mayHold({ op, outcome, result }: Operation): boolean {
  return op === "acquire" && outcome !== "fail" && result !== false;
}

function isGranted(operation: Operation): operation is Done {
  return mayHold(operation) && operation.outcome === "ok";
}

/**
 * The acquires that may still hold the lock, those with the fewest releases first. In some protocols only the node
 * that granted a lock can release it.
 */
function unreleased(operations: readonly Operation[]): Operation[] {
  const releases = groupBy(succeeded(operations, "release"), ({ value }) => value);
  const of = ({ value }: Operation): Done[] => releases.get(JSON.stringify(value)) ?? [];
  return operations
    .filter(mayHold)
    .filter((one) => one.outcome === "unknown" || !of(one).some(({ node }) => node === one.node))
    .sort((a, b) => of(a).length - of(b).length);
}

function checkExclusion(operations: readonly Operation[], leaseMs: number): Verdict {
  const releases = operations.filter(({ op, outcome }) => op === "release" && outcome !== "fail");
  const firstRelease = new Map(releases.reverse().map(({ value, start }) => [value, start]));
  // A node's clock counts whole milliseconds, so a lease may end up to one early.
  const freeAt = ({ value, start }: Done): number =>
    Math.min(firstRelease.get(value) ?? Infinity, start + leaseMs - 1);
  let holders: Done[] = [];
  for (const grant of operations.filter(isGranted).sort((a, b) => a.end - b.end)) {
    holders = holders.filter((one) => freeAt(one) > grant.end);
    // A grant whose reply was slow may have expired before the holder's began.
    const holder = holders.find(({ end }) => freeAt(grant) > end);
    holders.push(grant);
    if (holder === undefined) continue;
    const lease = leaseMs === Infinity ? "" : `, within its lease of ${leaseMs} ms`;
    const reason = `${grant.value} got the lock while ${holder.value} held it${lease}`;
    return violation("overlap", reason, [holder, grant]);
  }
  return holds;
}

function checkTokens(operations: readonly Operation[]): Verdict {
  const grants = operations.filter((one) => isGranted(one) && one.result !== true);
  const byToken = [...groupBy(grants, ({ result }) => result).values()];
  const pair =
    byToken.find(({ length }) => length > 1)?.slice(0, 2) ??
    inversion(new Map(grants.map((grant) => [grant, grant.result])));
  return pair === null ? holds : violation("token", "the fencing token did not increase", pair);
}
