/** Collects the node's status, as `patina status` shows it, from the node's threads and components. */
import { machineMs } from "../../base/process/clock.ts";
import { statusReport } from "../status-report.ts";
import type { NodeStatus } from "../../engine/service/node-service.ts";
import type { LocalNode } from "../local-node.ts";
import type { NodeParts } from "./node-parts.ts";

export async function gatherStatus(
  node: LocalNode,
  parts: NodeParts,
  { isBrief, listsAllHeads }: { readonly isBrief: boolean; readonly listsAllHeads: boolean },
): Promise<NodeStatus> {
  const { options, state } = parts;
  if (!isBrief) await parts.commits.reported(node);
  if (!isBrief) await node.catalog?.count();
  const net = await parts.net.call("status", listsAllHeads);
  const { name, gossip } = options.net;
  const { hash, tables } = parts.schema.now;
  const counters = {
    ...net.counters,
    ...node.agreement.counters,
    ...node.backupCounts,
    stalled_members: node.members().filter(({ stall }) => stall).length,
    stalled: Number(parts.health.stall !== null),
  };
  const status = statusReport(
    { ...net, counters },
    {
      version: options.version,
      name,
      actorId: node.actorId,
      freshAuthor: state.started?.freshAuthor ?? null,
      nodeId: state.started?.nodeId ?? "",
      clusterId: gossip.reseedId ?? gossip.clusterId,
      region: node.region,
      addr: state.started?.address ?? gossip.addr,
      uptimeSeconds: (machineMs() - parts.beganMs) / 1000,
      unready: node.unready,
      unreadable: node.unreadable,
      phase: parts.gate.state.phase,
      storeFailing: parts.health.storeFailing,
      schema: { hash, tables },
      schemaDifferences: parts.schemas.differences.lines,
      schemaDifferingPeers: parts.schemas.differences.peers,
      rebuilds: options.rebuilds,
      catalog: node.catalog?.status() ?? null,
      transactions: parts.transactions.waiting,
      readers: [parts.readers, parts.workers.readers],
      live: node.live,
    },
  );
  return isBrief ? status : await node.problems.addTo(status, net);
}
