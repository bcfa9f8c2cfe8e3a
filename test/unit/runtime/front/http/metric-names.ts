/** The metrics that a node can show, without starting one. */
import { counterHelp } from "../../../../../runtime/engine/observe/counter-help.ts";
import { NodeMetrics } from "../../../../../runtime/engine/observe/metrics.ts";
import type { NodeStatus } from "../../../../../runtime/engine/service/node-service.ts";

export const quietStatus: NodeStatus = {
  version: "1",
  name: "n",
  actorId: "a",
  freshAuthor: null,
  nodeId: "n",
  clusterId: 0,
  region: "",
  addr: "",
  uptimeSeconds: 1,
  unready: null,
  unreadable: null,
  phase: "ready",
  stalledPeers: [],
  schemaDifferences: [],
  schemaTrouble: [],
  canaries: [],
  sequences: [],
  catalog: null,
  storeFailing: null,
  schema: { hash: "h", tables: [] },
  members: { alive: 1, suspect: 0, down: 0, left: 0 },
  lag: [],
  p99Lag: 0,
  gaps: 0,
  heads: {},
  queues: [],
  queueSize: 0,
  db: {
    bytes: 1,
    walBytes: 0,
    conflicts: 0,
    leftOut: 0,
    ageMs: 0,
    writes: [],
    waiting: [],
    unacceptedWrites: [],
    failed: 0,
    failedVersions: [],
    quarantined: 0,
    quarantinedFor: [],
    stateHash: "h",
    rows: 0,
  },
  counters: {},
};

export async function metricNames(): Promise<string[]> {
  const metrics = new NodeMetrics();
  metrics.answered("/x", 200, 0.1);
  const none = { passing: 0, warning: 0, critical: 0 };
  const text = await metrics.text({
    ...quietStatus,
    lag: [{ actorId: "b", p50: 0, p99: 0, versionsBehind: 0 }],
    heads: { a: 1 },
    queues: [{ name: "q", size: 0, max: 1 }],
    catalog: { instances: none, checks: none, failure: null },
    counters: Object.fromEntries(Object.keys(counterHelp).map((name) => [name, 1])),
  });
  metrics.close();
  return [...text.matchAll(/^# TYPE (\S+)/gm)].map(([, name]) => name as string);
}
