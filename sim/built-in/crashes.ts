/** Built-in scenarios in which processes and disks fail. */
import type { BuiltIn } from "./built-in.ts";
import { ordinaryNetwork, range, steadyWrites, writes } from "./parts.ts";

export const crashScenarios: readonly BuiltIn[] = [
  {
    name: "rolling-restart",
    summary: "Every node is stopped and started once, one after another, under load.",
    nodes: 5,
    minNodes: 2,
    build: (nodes) => ({
      ...steadyWrites(10_000 + 6000 * nodes, 40),
      faults: range(0, nodes).flatMap((node) => [
        { kind: "crash", atMs: 5000 + 6000 * node, node, disk: "kept" },
        { kind: "restart", atMs: 8000 + 6000 * node, node },
      ]),
    }),
  },
  crashScenario(
    "crash-torn",
    "torn",
    "Nodes lose power and with it their last commits, which peers may have seen.",
  ),
  crashScenario("crash-lost", "lost", "Nodes come back with empty disks."),
  {
    name: "lone-seed",
    summary:
      "All nodes name the first one as their seed; it leaves, others leave, and all come back.",
    nodes: 4,
    minNodes: 3,
    build: (nodes) => ({
      durationMs: 60_000,
      network: ordinaryNetwork,
      seeds: [0],
      workload: [writes(60_000, 20)],
      faults: [
        { kind: "leave", atMs: 8000, node: 0 },
        { kind: "restart", atMs: 12_000, node: 0 },
        // Without its disk the bootstrap node knows no members; the others must find it through their bootstrap list.
        { kind: "crash", atMs: 20_000, node: 0, disk: "lost" },
        { kind: "restart", atMs: 35_000, node: 0 },
        { kind: "leave", atMs: 45_000, node: 0 },
        { kind: "leave", atMs: 45_000, node: nodes - 1 },
        { kind: "restart", atMs: 49_000, node: nodes - 1 },
        { kind: "restart", atMs: 53_000, node: 0 },
      ],
    }),
  },
  {
    name: "copied-disks",
    summary:
      "Images of nodes' disks are started as nodes: beside the original, cut off from it, and while it is down.",
    nodes: 5,
    minNodes: 5,
    build: (nodes) => ({
      ...steadyWrites(60_000, 60),
      faults: [
        { kind: "join", atMs: 8000, copyOf: 0 },
        // One copy is partitioned from its original, the other from every node.
        { kind: "join", atMs: 16_000, copyOf: 1 },
        { kind: "join", atMs: 16_000, copyOf: 2 },
        {
          kind: "partition",
          atMs: 16_000,
          untilMs: 30_000,
          groups: [[...range(0, nodes - 1), nodes], [nodes - 1, nodes + 1], [nodes + 2]],
        },
        { kind: "crash", atMs: 35_000, node: 3, disk: "kept" },
        { kind: "join", atMs: 36_000, copyOf: 3 },
        { kind: "restart", atMs: 40_000, node: 3 },
      ],
    }),
  },
  {
    name: "mass-restart",
    summary:
      "All nodes but one go down together, are found dead, and come back at the same moment.",
    nodes: 8,
    minNodes: 3,
    build: (nodes) => ({
      ...steadyWrites(70_000, 20),
      faults: range(1, nodes - 1).flatMap((node) => [
        { kind: "crash", atMs: 10_000, node, disk: "kept" },
        { kind: "restart", atMs: 50_000, node },
      ]),
    }),
  },
];

function crashScenario(name: string, disk: string, summary: string): BuiltIn {
  return {
    name,
    summary,
    nodes: 5,
    minNodes: 3,
    build: () => ({
      ...steadyWrites(40_000, 60),
      faults: [
        { kind: "crash", atMs: 8000, node: 1, disk },
        { kind: "restart", atMs: 9000, node: 1 },
        { kind: "crash", atMs: 15_000, node: 2, disk },
        { kind: "crash", atMs: 20_000, node: 1, disk },
        { kind: "restart", atMs: 28_000, node: 2 },
        { kind: "restart", atMs: 30_000, node: 1 },
      ],
    }),
  };
}
