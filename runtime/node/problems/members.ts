/** Finds the problems that a node's status lists about other members, such as those that are down, silent or too old. */
import { plural } from "../../base/plural.ts";
import {
  otherAuthorityRemedy,
  strangerRemedy,
} from "../../engine/replication/thread/peers/other-cluster.ts";
import { tooOldRemedy } from "../../engine/replication/thread/peers/old-nodes.ts";
import type { MemberInfo, NodeStatus } from "../../engine/service/node-service.ts";
import { listed, type NodeProblem, problem } from "../../engine/observe/problem.ts";

type Member = Pick<MemberInfo, "addr" | "name" | "state" | "silence">;

const startOrForget = "run patina members forget NAME for a host that is gone for good";

export function* memberProblems(
  { addr, counters, stalledPeers }: NodeStatus,
  members: readonly Member[],
): Generator<NodeProblem> {
  const others = members.filter((member) => member.addr !== addr);
  const {
    down = [],
    left = [],
    suspect = [],
  } = Object.groupBy(others, ({ state, silence }) =>
    state === "alive" && silence ? "suspect" : state,
  );
  if (down.length > 0)
    yield problem(
      "member_down",
      sentence(down, "down"),
      `check the machine and the network, or ${startOrForget}`,
    );
  if (left.length > 0)
    yield problem(
      "member_stopped",
      sentence(left, "stopped"),
      `start the node, or ${startOrForget}`,
    );
  if (suspect.length > 0)
    yield problem(
      "member_silent",
      sentence(suspect, "silent"),
      "see patina members; if this lasts, check the machine's load and the network",
    );
  const unshared = counters["unshared_versions"] ?? 0;
  if (unshared > 0 && others.length > 0 && down.length + left.length === others.length)
    yield problem(
      "writes_unshared",
      `no other member is known to hold ${plural(unshared, "version")} of this node`,
      "keep this disk until the node has reached a peer",
    );
  if (stalledPeers.length > 0)
    yield problem(
      "peer_stalled",
      `${listed(stalledPeers)} ${stalledPeers.length === 1 ? "answers pings but takes" : "answer pings but take"} no data`,
      "check the peer's load, and that the path to it carries UDP payloads of 1,200 bytes",
    );
  if (counters["other_cluster_refused"])
    yield problem(
      "other_cluster",
      "this node and one of another cluster have refused each other (see the log)",
      strangerRemedy,
    );
  if (counters["other_authority_refused"])
    yield problem(
      "other_authority",
      "this node and one whose certificate comes from another cluster's authority have refused each other (see the log)",
      otherAuthorityRemedy,
    );
}

/** The problems whose remedy is to forget the members that are down. */
const blamingAbsent: ReadonlySet<string> = new Set([
  "member_down",
  "purge_blocked",
  "versions_waiting",
]);

/** For a node without a majority: the members that it takes for down may all be running, and must not be forgotten. */
export function asSeenFromMinority(found: NodeProblem): NodeProblem {
  if (!blamingAbsent.has(found.code)) return found;
  const remedy =
    "this node reaches no majority, so it may be the one that is cut off: check its network; if the others are really lost, see docs/operate/membership.md#removing-a-node";
  return { ...found, remedy };
}

/** @param names the members that run an older release, although the cluster's purges erase (CT32) */
export function* olderMemberProblems(names: readonly string[]): Generator<NodeProblem> {
  if (names.length === 0) return;
  const [who, runs, it] =
    names.length === 1 ? ["member", "runs", "it"] : ["members", "run", "them"];
  yield problem(
    "member_too_old",
    `${who} ${listed(names.toSorted())} ${runs} release 0.6.0, which cannot be rebuilt from this cluster's data`,
    `upgrade ${it}`,
  );
}

/** @param nodes the peers that were refused because their release is too old, from `OldNodes.list` */
export function* oldNodeProblems(nodes: readonly string[]): Generator<NodeProblem> {
  if (nodes.length > 0)
    yield problem(
      "release_too_old",
      `refused for running release 0.5.0 or earlier: ${listed(nodes.toSorted())}`,
      tooOldRemedy,
    );
}

/** Reports running nodes that share a name. Call it only if names must be unique: by default, a node's name is its host's. */
export function* sharedNameProblems(members: readonly Member[]): Generator<NodeProblem> {
  const alive = members.filter(({ state }) => state === "alive");
  const byName = Map.groupBy(alive, ({ name }) => name);
  const shared = [...byName].flatMap(([name, holders]) => (holders.length > 1 ? name : []));
  if (shared.length > 0)
    yield problem(
      "name_shared",
      `${plural(shared.length, "name")} used by several running nodes: ${listed(shared)}`,
      "rename them",
    );
}

function sentence(members: readonly Member[], state: string): string {
  const names = listed(members.map(({ name }) => name).toSorted());
  return members.length === 1 ? `member ${names} is ${state}` : `members ${names} are ${state}`;
}
