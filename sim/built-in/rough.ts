/** Built-in scenarios with bad networks, and with nodes that are slow, frozen, hostile or unable to receive. */
import type { BuiltIn } from "./built-in.ts";
import { range, steadyWrites, writes } from "./parts.ts";

export const roughScenarios: readonly BuiltIn[] = [
  {
    name: "slow-node",
    summary: "One node takes a hundred, then a thousand times as long for everything.",
    nodes: 5,
    minNodes: 2,
    build: () => ({
      ...steadyWrites(45_000, 30),
      faults: [
        { kind: "slow", atMs: 5000, node: 1, factor: 100 },
        { kind: "slow", atMs: 15_000, node: 1, factor: 1000 },
        { kind: "slow", atMs: 35_000, node: 1, factor: 1 },
      ],
    }),
  },
  {
    name: "pause",
    summary: "Processes are frozen for seconds, long enough to be declared down.",
    nodes: 5,
    minNodes: 3,
    build: () => ({
      ...steadyWrites(60_000, 30),
      faults: [
        { kind: "pause", atMs: 5000, node: 1 },
        { kind: "resume", atMs: 8000, node: 1 },
        { kind: "pause", atMs: 12_000, node: 2 },
        { kind: "pause", atMs: 15_000, node: 1 },
        { kind: "resume", atMs: 45_000, node: 2 },
        { kind: "resume", atMs: 45_500, node: 1 },
      ],
    }),
  },
  {
    name: "block",
    summary: "Network I/O blocks on some nodes while their timers keep running.",
    nodes: 6,
    minNodes: 3,
    build: () => ({
      ...steadyWrites(60_000, 30),
      faults: [
        { kind: "block", atMs: 5000, node: 1 },
        { kind: "unblock", atMs: 9000, node: 1 },
        { kind: "block", atMs: 15_000, node: 1 },
        { kind: "block", atMs: 16_000, node: 2 },
        { kind: "unblock", atMs: 45_000, node: 1 },
        { kind: "unblock", atMs: 45_000, node: 2 },
      ],
    }),
  },
  {
    name: "lossy-world",
    summary: "Nodes around the globe, over links that lose, duplicate and corrupt packets.",
    nodes: 12,
    minNodes: 2,
    build: () => ({
      durationMs: 60_000,
      network: {
        latencyMs: { geo: "world" },
        loss: 0.1,
        duplicate: 0.01,
        corrupt: 0.01,
        bandwidthBytesPerSec: 1_250_000,
      },
      clocks: { skewMsMax: 500, driftPpmMax: 200 },
      workload: [writes(60_000, 40)],
      expect: { convergeWithinMs: 60_000, falseDeaths: 0 },
    }),
  },
  {
    name: "deaf-node",
    summary:
      "One node can send but not receive for two minutes; no healthy node may be declared down.",
    nodes: 12,
    minNodes: 3,
    build: (nodes) => ({
      durationMs: 135_000,
      network: { latencyMs: { min: 0.25, max: 0.75 } },
      workload: [writes(130_000, 5)],
      faults: [
        {
          kind: "partition",
          atMs: 10_000,
          untilMs: 130_000,
          groups: [range(1, nodes - 1), [0]],
          oneway: true,
        },
      ],
      expect: { convergeWithinMs: 60_000, falseDeaths: 0 },
    }),
  },
  {
    name: "one-address",
    summary:
      "A node is configured with another's address; for half a minute each gets half of the messages.",
    nodes: 6,
    minNodes: 3,
    build: (nodes) => ({
      ...steadyWrites(60_000, 20),
      faults: [
        { kind: "join", atMs: 10_000, bootstrap: 0, address: 1 },
        { kind: "leave", atMs: 40_000, node: nodes },
      ],
      expect: { convergeWithinMs: 60_000 },
    }),
  },
  {
    name: "hostile-peer",
    summary:
      "A member sends garbage and truncated or corrupted messages besides its normal traffic.",
    nodes: 5,
    minNodes: 3,
    build: () => ({
      ...steadyWrites(40_000, 30),
      faults: [
        { kind: "hostile", atMs: 5000, toMs: 35_000, node: 1, ratePerSec: 100 },
        { kind: "hostile", atMs: 10_000, toMs: 25_000, node: 2, ratePerSec: 50 },
      ],
      expect: { convergeWithinMs: 60_000 },
    }),
  },
];
