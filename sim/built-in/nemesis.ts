/** Scenarios with random faults of every kind, alone or combined with schema changes and purging. */
import { defaultSchema, nemesisKinds, regionalTable } from "../scenario/scenario.ts";
import type { BuiltIn } from "./built-in.ts";
import { ordinaryNetwork, writes } from "./parts.ts";

/** The network, clocks and expectations that these scenarios share. */
const troubled = {
  network: { latencyMs: { min: 1, max: 20 }, loss: 0.02, duplicate: 0.01, corrupt: 0.005 },
  clocks: { skewMsMax: 500, driftPpmMax: 200 },
  expect: { convergeWithinMs: 60_000 },
};

/** Excludes `branch` and `replace`, whose nodes must stay cut off for longer than these scenarios last. */
const shortFaults = nemesisKinds.filter((kind) => kind !== "branch" && kind !== "replace");

const randomNemesis = {
  durationMs: 30_000,
  ...troubled,
  workload: [writes(30_000, 20, { keys: 30 })],
  faults: [{ kind: "random", fromMs: 2000, toMs: 28_000, everyMs: 800 }],
};

export const nemesisScenarios: readonly BuiltIn[] = [
  {
    name: "schema-changes",
    summary: "Operators change the schema on several nodes at once, amid cuts and crashes.",
    nodes: 5,
    minNodes: 1,
    build: () => ({
      durationMs: 20_000,
      ...troubled,
      network: { ...troubled.network, corrupt: 0 },
      workload: [writes(20_000, 20, { keys: 30 })],
      faults: [
        {
          kind: "random",
          fromMs: 1000,
          toMs: 18_000,
          everyMs: 300,
          kinds: ["alter", "partition", "link", "crash", "pause", "clock", "join"],
        },
      ],
    }),
  },
  {
    name: "random-nemesis",
    summary: "A seeded nemesis starts and ends faults of every kind.",
    nodes: 5,
    minNodes: 1,
    build: () => randomNemesis,
  },
  {
    name: "forgotten-rows",
    summary: "Members purge deleted rows, amid faults of every kind.",
    nodes: 5,
    minNodes: 1,
    build: () => ({ ...randomNemesis, collect: { everyMs: 1000, forgetAfterMs: 5000 } }),
  },
  {
    name: "left-behind",
    summary:
      "A branch keeps writing while the others purge deleted rows; its nodes return one by one.",
    nodes: 5,
    minNodes: 1,
    build: () => ({
      durationMs: 40_000,
      ...troubled,
      // The fast profile declares the cut-off nodes down soon.
      profile: "fast",
      // With a single data column, an update looks like an insert.
      schema: ["CREATE TABLE kv (k TEXT NOT NULL PRIMARY KEY, v TEXT)"],
      workload: [writes(40_000, 10, { keys: 60, mix: { insert: 4, update: 3, delete: 3 } })],
      faults: [
        { kind: "random", fromMs: 2000, toMs: 39_000, everyMs: 16_000, kinds: ["branch"] },
        {
          kind: "random",
          fromMs: 2000,
          toMs: 39_000,
          everyMs: 5000,
          kinds: ["crash", "link", "join"],
        },
      ],
      // After seven times `forgetAfterMs`, the cut-off nodes would purge tombstones too.
      collect: { everyMs: 1000, forgetAfterMs: 5000 },
    }),
  },
  {
    name: "replaced-nodes",
    summary: "Every host is replaced several times, under writes, purges, locks and sequences.",
    nodes: 3,
    minNodes: 3,
    build: () => ({
      durationMs: 22_000,
      ...troubled,
      start: "warm",
      network: ordinaryNetwork,
      expect: { convergeWithinMs: 120_000 },
      profile: "fast",
      fleet: { ratePerSec: 6 },
      collect: { everyMs: 1000, forgetAfterMs: 2000 },
    }),
  },
  {
    name: "careless-operator",
    summary: "Any hosts are stopped, wiped or restored at any moment, and started in any order.",
    nodes: 3,
    minNodes: 3,
    build: (nodes) => ({
      durationMs: 30_000,
      nodes: Array.from({ length: nodes }, (_, n) => ({ region: n % 2 === 0 ? "ams" : "iad" })),
      schema: [...defaultSchema, regionalTable],
      clocks: troubled.clocks,
      network: ordinaryNetwork,
      expect: { convergeWithinMs: 180_000 },
      fleet: { ratePerSec: 2, careless: true },
      collect: { everyMs: 8000, forgetAfterMs: 3_600_000 },
    }),
  },
  {
    name: "emptied-nodes",
    summary: "Nodes start with empty disks in a partition, and purge deleted rows by themselves.",
    nodes: 5,
    minNodes: 3,
    build: () => ({
      durationMs: 24_000,
      ...troubled,
      profile: "fast",
      workload: [writes(24_000, 10, { keys: 30, mix: { insert: 4, update: 3, delete: 3 } })],
      faults: [
        { kind: "random", fromMs: 3000, toMs: 23_000, everyMs: 5000, kinds: ["replace"] },
        {
          kind: "random",
          fromMs: 2000,
          toMs: 23_000,
          everyMs: 3000,
          kinds: ["crash", "link"],
          disks: ["kept", "torn"],
        },
      ],
      collect: { everyMs: 1000, forgetAfterMs: 3000 },
    }),
  },
  {
    name: "catalog",
    summary: "Services are registered and removed while nodes die, return and share a name.",
    nodes: 4,
    minNodes: 3,
    build: (nodes) => ({
      durationMs: 16_000,
      ...troubled,
      profile: "fast",
      expect: { convergeWithinMs: 120_000 },
      catalog: { reapAfterMs: 1000, ratePerSec: 4 },
      faults: [
        { kind: "join", atMs: 5000, name: "n0" },
        { kind: "crash", atMs: 13_000, node: nodes - 1, stays: true },
        {
          kind: "random",
          fromMs: 1500,
          toMs: 16_000,
          everyMs: 1500,
          kinds: ["partition", "link", "crash", "pause", "clock", "leave"],
        },
        { kind: "random", fromMs: 2500, toMs: 16_000, everyMs: 6000, kinds: ["crash", "branch"] },
      ],
      collect: { everyMs: 1500, forgetAfterMs: 2000 },
    }),
  },
  {
    name: "everything",
    summary:
      "Faults of every kind, while operators change the schema and members purge deleted rows.",
    nodes: 5,
    minNodes: 1,
    build: () => ({
      durationMs: 10_000,
      ...troubled,
      workload: [writes(10_000, 40, { keys: 12, mix: { insert: 4, update: 3, delete: 4 } })],
      faults: [
        { kind: "random", fromMs: 500, toMs: 9500, everyMs: 400, kinds: shortFaults },
        { kind: "random", fromMs: 500, toMs: 9500, everyMs: 600, kinds: ["alter"] },
      ],
      collect: { everyMs: 400, forgetAfterMs: 2000 },
    }),
  },
];
