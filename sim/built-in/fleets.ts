/** Scenarios with many nodes that join and leave. */
import type { BuiltIn } from "./built-in.ts";
import { range, steadyWrites, writes } from "./parts.ts";

/** The last `count` nodes crash, miss some writes, and start again together. */
function restartOf(nodes: number, count: number): Record<string, unknown> {
  return {
    durationMs: 30_000,
    start: "warm",
    seeds: [0, 1],
    signed: true,
    workload: [writes(22_000, 10, { fromMs: 20_000, nodes: [0] })],
    faults: range(nodes - count, count).flatMap((node) => [
      { kind: "crash", atMs: 5000, node, disk: "kept" },
      { kind: "restart", atMs: 25_000, node },
    ]),
    expect: { convergeWithinMs: 90_000, falseDeaths: 5 },
  };
}

export const fleetScenarios: readonly BuiltIn[] = [
  {
    name: "restart-storm",
    summary: "A fifth of the nodes restart together, on a machine with one core for every 48.",
    nodes: 48,
    minNodes: 5,
    build: (nodes) => ({
      ...restartOf(nodes, Math.floor(nodes / 5)),
      cpu: { cores: 1, nodesPerMachine: 48 },
      network: { latencyMs: 0.2 },
    }),
  },
  {
    name: "region-restart",
    summary: "One of twenty regions restarts; each node has a quarter of a core.",
    nodes: 100,
    minNodes: 20,
    build: (nodes) => ({
      ...restartOf(nodes, Math.floor(nodes / 20)),
      nodes: range(0, nodes).map((n) => ({ region: `r${Math.floor((n * 20) / nodes)}` })),
      cpu: { cores: 0.25 },
      network: { latencyMs: { min: 1, max: 20 } },
    }),
  },
  {
    name: "churn-100",
    summary: "A hundred nodes, of which one crashes and one returns every second.",
    nodes: 100,
    minNodes: 20,
    build: (nodes) => ({
      durationMs: 60_000,
      network: { latencyMs: { min: 1, max: 10 }, loss: 0.01 },
      workload: [writes(50_000, 20)],
      faults: range(0, 40).flatMap((i) => {
        const node = (i + 3) % nodes;
        const disk = ["kept", "torn", "lost"][i % 3];
        return [
          { kind: "crash", atMs: 5000 + 1000 * i, node, disk },
          { kind: "restart", atMs: 12_000 + 1000 * i, node },
        ];
      }),
      expect: { convergeWithinMs: 60_000 },
    }),
  },
  {
    name: "join-storm",
    summary: "Fifty nodes join through one node within a second.",
    nodes: 3,
    minNodes: 1,
    build: () => ({
      durationMs: 20_000,
      network: { latencyMs: { min: 1, max: 5 } },
      workload: [writes(20_000, 10)],
      faults: range(0, 50).map((i) => ({ kind: "join", atMs: 5000 + 20 * i, bootstrap: 0 })),
    }),
  },
  {
    name: "leave-and-return",
    summary:
      "Nodes leave gracefully; one of them returns, and others crash while the news spreads.",
    nodes: 6,
    minNodes: 5,
    build: () => ({
      ...steadyWrites(40_000, 30),
      faults: [
        { kind: "leave", atMs: 8000, node: 1 },
        { kind: "leave", atMs: 8500, node: 2 },
        { kind: "crash", atMs: 8600, node: 3, disk: "kept" },
        { kind: "restart", atMs: 20_000, node: 1 },
        { kind: "restart", atMs: 22_000, node: 3 },
      ],
    }),
  },
  {
    name: "mass-leave",
    summary: "Half of the nodes leave at the same moment.",
    nodes: 12,
    minNodes: 4,
    build: (nodes) => ({
      ...steadyWrites(25_000, 20),
      faults: range(0, Math.floor(nodes / 2)).map((node) => ({ kind: "leave", atMs: 8000, node })),
    }),
  },
];
