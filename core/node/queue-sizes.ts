/** Every bounded queue and buffer with its bound, for metrics and for the checker of bounds. */
import type { BroadcastStats } from "../gossip/broadcast.ts";
import { maxMissing } from "../gossip/missing.ts";
import { maxOutboxMessages } from "../gossip/outbox.ts";
import { maxNeighbours } from "../gossip/overlay.ts";
import type { QueueSize } from "../swim/membership.ts";
import { maxDown, maxUrgent } from "../sync/contacts.ts";
import { maxMarkerGroups, maxMarkerRanges } from "../sync/marker-pool.ts";
import { maxServing } from "../sync/serving.ts";
import type { SyncStats } from "../sync/sync.ts";

export function queueSizes(broadcast: BroadcastStats, sync: SyncStats): QueueSize[] {
  return [
    { name: "recent", size: broadcast.recent, max: broadcast.recentMax },
    { name: "outbox", size: broadcast.outbox, max: maxOutboxMessages },
    { name: "missing", size: broadcast.missing, max: maxMissing },
    { name: "neighbours", size: broadcast.neighbours, max: maxNeighbours },
    { name: "pulls", size: sync.pulls, max: sync.pullsMax },
    { name: "serving", size: sync.serving, max: maxServing },
    { name: "markerGroups", size: sync.markerGroups, max: maxMarkerGroups },
    // Marker groups are trimmed after each answer. The ranges that they wait for come on top, hence the factor 2.
    {
      name: "markerRanges",
      size: sync.markerRanges,
      max: 2 * (sync.markerRangesMax ?? maxMarkerRanges),
    },
    { name: "urgent", size: sync.urgent, max: maxUrgent },
    { name: "down", size: sync.down, max: maxDown },
  ];
}
