/** The bodies that answer `GET /v1/status` and `GET /v1/members`: the state of this node and of the cluster's members. */
import type { Member, Status } from "../../../client/wire/node-status.ts";
import type { MemberInfo, NodeStatus } from "../../../engine/service/node-service.ts";
import { whyNoAccess } from "../../../engine/service/permissions.ts";
import type { ApiContext } from "../api-context.ts";
import { callerOf, type Exchange } from "../exchange.ts";
import * as queryStrings from "./query-strings.ts";

export async function status({ service }: ApiContext, exchange: Exchange): Promise<Status> {
  const principal = service.permissions.principalOf(callerOf(exchange));
  const { all_heads: listsAllHeads, ask_members } = queryStrings.status.read(exchange);
  // Ask the members for their latest versions first, so that a version which arrives meanwhile does not count as missing.
  const asked = ask_members ? await askForHeads(service) : null;
  const found = await service.node.status(false, listsAllHeads);
  const actors = [
    ...found.db.waiting.map(({ actor }) => actor),
    ...found.db.failedVersions.map(({ actor }) => actor),
    ...(listsAllHeads ? Object.keys(found.heads) : []),
    ...(asked ?? []).flatMap(({ heads }) => Object.keys(heads)),
  ];
  return {
    ...statusBody(found, whyNoAccess(principal, "reader") === null),
    actor_names: actors.length === 0 ? {} : await service.node.actorNames(actors),
    ...(asked && { asked }),
  };
}

async function askForHeads({ node, slots }: ApiContext["service"]): Promise<Status["asked"]> {
  const slot = slots.take("members");
  const replies = await node.askMembers("heads", null).finally(() => slot.release());
  return replies.map(({ member, answer = {}, failure }) => {
    return { name: member.name, heads: answer, reason: failure?.message ?? null };
  });
}

/**
 * The response body, with snake_case names like the rest of the API.
 * @param readsAll whether the caller may read every table, whose names and sizes the sequences tell
 */
export function statusBody(
  status: NodeStatus,
  readsAll: boolean,
): Required<Omit<Status, "actor_names" | "asked">> {
  const { db, schema, lag } = status;
  return {
    version: status.version,
    name: status.name,
    actor_id: status.actorId,
    fresh_author: status.freshAuthor,
    node_id: status.nodeId,
    cluster_id: status.clusterId,
    region: status.region,
    addr: status.addr,
    uptime_seconds: status.uptimeSeconds,
    ready: status.unready === null,
    unready: status.unready,
    unreadable: status.unreadable,
    problems: (status.problems ?? []).map(({ publicMessage, ...problem }) =>
      readsAll ? problem : { ...problem, message: publicMessage ?? problem.message },
    ),
    phase: status.phase,
    store_failing: status.storeFailing,
    schema,
    schema_differences: status.schemaDifferences,
    schema_trouble: status.schemaTrouble,
    stalled_peers: status.stalledPeers,
    sequences: readsAll ? status.sequences : [],
    canaries: status.canaries,
    catalog: status.catalog,
    members: status.members,
    lag: lag.map(({ actorId, p50, p99, versionsBehind }) => {
      return { actor_id: actorId, p50, p99, versions_behind: versionsBehind };
    }),
    p99_lag: status.p99Lag,
    gaps: status.gaps,
    heads: status.heads,
    queues: status.queues,
    queue_size: status.queueSize,
    db: {
      bytes: db.bytes,
      wal_bytes: db.walBytes,
      rows: db.rows,
      conflicts: db.conflicts,
      left_out: db.leftOut,
      waiting: db.waiting.map(({ actor, versions, cause, what, sinceMs }) => {
        return { actor_id: actor, versions, cause, waits_for: what, since_ms: sinceMs };
      }),
      quarantined: db.quarantined,
      quarantined_for: db.quarantinedFor,
      failed: db.failed,
      failed_versions: db.failedVersions,
      state_hash: db.stateHash,
      age_ms: db.ageMs,
    },
    counters: status.counters,
  };
}

export function memberBody(member: MemberInfo): Member {
  const { name, actorId, addr, state, incarnation, region, rttMs, silence, stall } = member;
  return {
    name,
    actor_id: actorId,
    addr,
    state,
    incarnation,
    region,
    rtt_ms: rttMs,
    ...(silence && { silence }),
    ...(stall && { stall }),
  };
}
