/** Scenarios with random faults of every kind, alone or combined with schema changes and tombstone collection. */
import { nemesisKinds } from "../scenario/scenario.ts";
import type { BuiltIn } from "./built-in.ts";
import { writes } from "./parts.ts";

/** The network, clocks and expectations that these scenarios share. */
const troubled = {
  network: { latencyMs: { min: 1, max: 20 }, loss: 0.02, duplicate: 0.01, corrupt: 0.005 },
  clocks: { skewMsMax: 500, driftPpmMax: 200 },
  expect: { convergeWithinMs: 60_000 },
};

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
    summary: "A seeded nemesis begins and ends faults of every kind.",
    nodes: 5,
    minNodes: 1,
    build: () => randomNemesis,
  },
  {
    name: "forgotten-rows",
    summary: "Members let go of deleted rows, amid faults of every kind.",
    nodes: 5,
    minNodes: 1,
    build: () => ({ ...randomNemesis, collect: { everyMs: 1000, forgetAfterMs: 5000 } }),
  },
  {
    name: "everything",
    summary:
      "Faults of every kind, while operators change the schema and members let go of deleted rows.",
    nodes: 5,
    minNodes: 1,
    build: () => ({
      durationMs: 10_000,
      ...troubled,
      workload: [writes(10_000, 40, { keys: 12, mix: { insert: 4, update: 3, delete: 4 } })],
      faults: [
        { kind: "random", fromMs: 500, toMs: 9500, everyMs: 400, kinds: nemesisKinds },
        { kind: "random", fromMs: 500, toMs: 9500, everyMs: 600, kinds: ["alter"] },
      ],
      collect: { everyMs: 400, forgetAfterMs: 2000 },
    }),
  },
];
