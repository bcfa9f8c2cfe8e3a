/** Scenarios with regional tables: each region has its own rows, and a node that moves gets those of its new region. */
import type { BuiltIn } from "./built-in.ts";
import { ordinaryNetwork, range, writes } from "./parts.ts";

const tables = [
  "CREATE TABLE kv (k TEXT NOT NULL PRIMARY KEY, v TEXT NOT NULL DEFAULT '', n INTEGER)",
  "CREATE TABLE near /* patina: regional */ (k TEXT NOT NULL PRIMARY KEY, v TEXT, hits INTEGER COUNTER NOT NULL DEFAULT 0)",
];

const places = ["ams", "iad", "nrt"];

const regionFaults = [
  "move",
  "partition",
  "link",
  "crash",
  "pause",
  "block",
  "clock",
  "leave",
  "join",
];
const manyDeletes = { insert: 4, update: 3, delete: 4 };

function spread(nodes: number): readonly object[] {
  return range(0, nodes).map((n) => ({ name: `n${n}`, region: places[n % places.length] }));
}

function inRegions(nodes: number, durationMs: number): object {
  return { nodes: spread(nodes), durationMs, schema: tables, network: ordinaryNetwork };
}

export const regionScenarios: readonly BuiltIn[] = [
  {
    name: "region-moves",
    summary:
      "Nodes of three regions with rows of their own are cut off, crash, and move to another region.",
    nodes: 9,
    minNodes: 6,
    build: (nodes) => ({
      ...inRegions(nodes, 40_000),
      workload: [writes(38_000, 20), writes(38_000, 60, { table: "near", keys: 60 })],
      faults: [
        {
          kind: "partition",
          atMs: 6000,
          untilMs: 14_000,
          groups: [[0, 1, 2], range(3, nodes - 3)],
        },
        { kind: "move", atMs: 10_000, node: 0, region: "iad" },
        { kind: "crash", atMs: 12_000, node: 4, disk: "torn" },
        { kind: "restart", atMs: 16_000, node: 4 },
        { kind: "move", atMs: 20_000, node: 1, region: "nrt" },
        { kind: "move", atMs: 26_000, node: 0, region: "ams" },
        // All nodes that are in `nrt` at that time are moved out of it at once.
        ...range(0, nodes).flatMap((node) =>
          node === 1 || node % places.length === 2
            ? [{ kind: "move", atMs: 32_000, node, region: "ams" }]
            : [],
        ),
      ],
    }),
  },
  {
    name: "region-nemesis",
    summary: "Random faults, and nodes that move between regions with rows of their own.",
    nodes: 8,
    minNodes: 4,
    build: (nodes) => ({
      ...inRegions(nodes, 40_000),
      clocks: { skewMsMax: 250, driftPpmMax: 100 },
      workload: [writes(35_000, 20), writes(35_000, 60, { table: "near", keys: 40 })],
      faults: [
        {
          kind: "random",
          fromMs: 3000,
          toMs: 35_000,
          everyMs: 1000,
          kinds: regionFaults,
        },
        // Many nodes move at the same time.
        { kind: "random", fromMs: 15_000, toMs: 16_500, everyMs: 60, kinds: ["move"] },
      ],
    }),
  },
  {
    name: "busy-nemesis",
    summary: "So many writes that they travel in batches, amid faults, moves and schema changes.",
    nodes: 8,
    minNodes: 4,
    build: (nodes) => ({
      nodes: spread(nodes),
      durationMs: 3000,
      schema: tables,
      start: "warm",
      network: ordinaryNetwork,
      workload: [
        writes(3000, 300, { keys: 40, mix: manyDeletes }),
        writes(3000, 1500, { table: "near", keys: 2000, mix: { insert: 8, update: 1, delete: 1 } }),
      ],
      faults: [
        { kind: "random", fromMs: 500, toMs: 2900, everyMs: 300, kinds: regionFaults },
        { kind: "random", fromMs: 500, toMs: 2900, everyMs: 800, kinds: ["alter"] },
      ],
      collect: { everyMs: 400, forgetAfterMs: 3500 },
      expect: { convergeWithinMs: 60_000 },
    }),
  },
  {
    name: "region-forgets",
    summary: "Regions purge their own deleted rows, while nodes fail, stay away and move.",
    nodes: 8,
    minNodes: 4,
    build: (nodes) => ({
      ...inRegions(nodes, 24_000),
      clocks: { skewMsMax: 250, driftPpmMax: 100 },
      workload: [
        writes(23_000, 5, { keys: 12, mix: manyDeletes }),
        writes(23_000, 40, { table: "near", keys: 12, mix: manyDeletes }),
      ],
      faults: [
        { kind: "random", fromMs: 500, toMs: 23_000, everyMs: 2500, kinds: regionFaults },
        { kind: "random", fromMs: 500, toMs: 23_000, everyMs: 4000, kinds: ["move"] },
        // These nodes are down long enough to be left behind, one after the other.
        ...[2, 5, 1]
          .filter((node) => node < nodes)
          .flatMap((node, i) => [
            { kind: "leave", atMs: 1500 + 4000 * i, node },
            { kind: "restart", atMs: 14_000 + 3000 * i, node },
          ]),
      ],
      collect: { everyMs: 400, forgetAfterMs: 3500 },
      expect: { convergeWithinMs: 60_000 },
    }),
  },
];
