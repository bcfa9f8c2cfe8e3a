/** Finds the problems that a node's status lists about writes that it has not applied, and about sequences that run low. */
import { isPolicyFault } from "../../../core/crdt/custom-policy.ts";
import { plural } from "../../base/plural.ts";
import type { MemberInfo, NodeStatus } from "../../engine/service/node-service.ts";
import { listed, type NodeProblem, problem } from "../../engine/observe/problem.ts";
import type { RosterEntry } from "../../engine/writer/messages.ts";
import { nameOfActor } from "../member-list.ts";

/** A version that has waited this long is reported. Recovery from a lost message takes much less time. */
export const longWaitMs = 10_000;

const moduleRemedy = "correct db.merge_modules or its files, and restart the node";

export function* writeProblems(
  { db, counters, canaries }: NodeStatus,
  members: readonly MemberInfo[],
  nowMs: number,
): Generator<NodeProblem> {
  const { failed, leftOut, waiting, unacceptedWrites } = db;
  yield* mergeProblems(failed);
  if (counters["void_versions"])
    yield problem(
      "revoked_writes",
      "the node holds later writes of a revoked member",
      "reconnect a member that has none; if none is left, run patina members revoke NAME --keep-writes here",
    );
  if (leftOut > 0)
    yield problem(
      "writes_left_out",
      `${plural(leftOut, "acknowledged write was", "acknowledged writes were")} left out`,
      "apply or discard each with patina left-out",
    );
  const waits = waiting
    .filter(({ sinceMs }) => nowMs - sinceMs >= longWaitMs)
    .map(
      ({ actor, versions, what }) =>
        `${plural(versions, "version")} of ${nameOfActor(members, actor)} cannot be applied without ${what}`,
    );
  if (waits.length > 0)
    yield problem(
      "versions_waiting",
      listed(waits, "; "),
      "wait if the earlier write is large, or else reconnect the node that made it; if it is lost for good, run patina members forget NAME",
    );
  if (db.quarantined > failed)
    yield* quarantineProblems(db.quarantined - failed, db.quarantinedFor);
  if (unacceptedWrites.length > 0)
    yield problem(
      "policy_changed",
      `a new or rebuilt node with these modules could not apply the stored writes: ${listed(unacceptedWrites, "; ")}`,
      moduleRemedy,
    );
  // Versions with a delay are released without an operator.
  for (const { table, held, after } of canaries)
    if (held > 0 && after === undefined)
      yield problem(
        "versions_held",
        `the node holds back ${plural(held, "version")} of the canary table ${table}`,
        "check the canaries, then run patina canary release",
      );
  if (db.conflicts > 0)
    yield problem(
      "conflicts",
      `${plural(db.conflicts, "row breaks a constraint or stands", "rows break a constraint or stand")} aside after a merge`,
      "update or delete the rows that patina_conflicts lists",
    );
}

function* quarantineProblems(versions: number, reasons: readonly string[]): Generator<NodeProblem> {
  const ofPolicies = reasons.filter(isPolicyFault);
  if (ofPolicies.length > 0) {
    yield problem(
      "policy_lacking",
      `writes of other nodes are missing here: ${listed(ofPolicies, "; ")}`,
      moduleRemedy,
    );
    if (ofPolicies.length === reasons.length) return;
  }
  yield problem(
    "schema_lacking",
    `${plural(versions, "version waits", "versions wait")} for what this node's schema lacks: ${listed(reasons)}`,
    "give the node the current schema files, and run patina reload",
  );
}

export function* mergeProblems(failed: number): Generator<NodeProblem> {
  if (failed > 0)
    yield problem(
      "merge_failed",
      `versions that could not be merged: ${failed}; their rows are missing here`,
      "see patina quarantine",
    );
}

/** @param awaited the members that are away, and have a vote on new numbers */
export function* sequenceProblems(
  { counters, sequences }: NodeStatus,
  awaited: readonly RosterEntry[] = [],
): Generator<NodeProblem> {
  const {
    sequence_reserve: left,
    sequence_reserve_low: low,
    sequence_voters_away: away,
  } = counters;
  if (left === undefined || (left > 0 && !low && !away)) return;
  const publicMessage = `numbers left on this node: ${left}`;
  const message = `${publicMessage}, for ${sequences.find((one) => one.left === left)?.name}`;
  const remedy = away
    ? `new ones may wait for members that are away: ${away} (${listed(awaited.map(({ address }) => address))}); start or reconnect them; only if they are gone for good, run patina members forget with each of these addresses, and --force if the rest are no majority`
    : "run patina doctor on the other members, since one may wait for a member that is away; if no node has numbers left, give the sequence a wider type";
  const code = left === 0 ? "sequence_exhausted" : "sequence_low";
  yield { ...problem(code, message, remedy), publicMessage };
}
