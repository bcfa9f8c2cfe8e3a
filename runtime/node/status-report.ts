/** Builds a node's status report, for people and for metrics. */
import type { NetStatus } from "../engine/replication/net-messages.ts";
import type { NodeStatus } from "../engine/service/node-service.ts";
import type { TransportStats } from "../engine/transport/transport.ts";
import { maxWaiting } from "../engine/writer/client/transaction-queue.ts";
import type { ReaderCounts } from "../front/workers/api-workers.ts";

type Known =
  | "version"
  | "name"
  | "actorId"
  | "freshAuthor"
  | "nodeId"
  | "clusterId"
  | "region"
  | "addr"
  | "uptimeSeconds"
  | "unready"
  | "unreadable"
  | "phase"
  | "storeFailing"
  | "schema"
  | "catalog"
  | "schemaDifferences";

/** The part of the status that the main thread knows without asking. */
export interface MainStatus extends Pick<NodeStatus, Known> {
  readonly schemaDifferingPeers: number;
  readonly rebuilds: number;
  /** Transactions waiting for the store. */
  readonly transactions: number;
  /** One entry per API process. */
  readonly readers: readonly ReaderCounts[];
  readonly live: {
    readonly subscriptions: number;
    readonly listeners: number;
    readonly changes: number;
  };
}

/** @param net the status reported by the network thread and the store */
export function statusReport(net: NetStatus, main: MainStatus): NodeStatus {
  const { schemaDifferingPeers, rebuilds, transactions, readers, live, ...known } = main;
  const { store, transport } = net;
  const all = (count: keyof ReaderCounts): number =>
    readers.reduce((sum, one) => sum + one[count], 0);
  return {
    ...known,
    schemaTrouble: store?.schemaTrouble ?? [],
    sequences: store?.reserve?.sequences ?? [],
    canaries: store?.canaries ?? [],
    members: net.members,
    lag: net.lag,
    p99Lag: net.p99Lag,
    gaps: net.gaps,
    heads: net.heads,
    queues: [
      ...net.queues,
      { name: "transactions", size: transactions, max: maxWaiting },
      { name: "queries", size: all("queued"), max: 4096 },
    ],
    queueSize: net.queueSize,
    db: {
      ageMs: net.storeAgeMs ?? 0,
      bytes: store?.bytes ?? 0,
      walBytes: store?.walBytes ?? 0,
      conflicts: store?.conflicts ?? 0,
      leftOut: store?.leftOut ?? 0,
      waiting: store?.waiting ?? [],
      quarantined: store?.quarantined ?? 0,
      writes: store?.writes ?? [],
      failed: store?.failed ?? 0,
      failedVersions: store?.failedVersions ?? [],
      unacceptedWrites: store?.unacceptedWrites ?? [],
      quarantinedFor: store?.quarantinedFor ?? [],
      stateHash: net.hash,
      rows: net.rows,
    },
    stalledPeers: transport?.stalledPeers ?? [],
    counters: {
      ...net.counters,
      rebuilds_total: rebuilds,
      net_loop_delay_p99_seconds: net.loopDelay.p99 / 1000,
      net_loop_delay_max_seconds: net.loopDelay.max / 1000,
      schema_differing_peers: schemaDifferingPeers,
      reader_processes: all("size"),
      reader_kills_total: all("kills"),
      subscriptions: live.subscriptions,
      subscription_listeners: live.listeners,
      subscription_changes_total: live.changes,
      db_free_bytes: store?.freeBytes ?? 0,
      db_tombstones: store?.tombstones ?? 0,
      db_scrub_damage: store?.scrubDamage ?? 0,
      db_scrub_timestamp_seconds: (store?.scrubbedMs ?? 0) / 1000,
      idempotency_keys: store?.answers ?? 0,
      ...(transport === null ? {} : transportCounters(transport)),
    },
  };
}

/** The transport's statistics, keyed by metric name. */
function transportCounters(stats: TransportStats): Record<string, number> {
  return {
    transport_connections: stats.connections,
    transport_tcp_connections: stats.connectionsOverTcp,
    transport_stalled_peers: stats.stalledPeers?.length ?? 0,
    transport_queued_bytes: stats.queuedBytes,
    transport_handshakes_total: stats.handshakes,
    transport_handshakes_refused_total: stats.handshakesRefused,
    transport_sent_bytes_total: stats.bytesSent,
    transport_received_bytes_total: stats.bytesReceived,
    transport_datagrams_sent_total: stats.datagramsSent,
    transport_datagrams_dropped_total: stats.datagramsDropped,
    transport_rejected_total: stats.rejected,
    transport_faults_total: stats.faults,
  };
}
