/**
 * The runs that mutants are hunted with: small and short, each full of one kind of trouble, so that
 * a seed takes a fraction of a second and a fault in the protocol soon meets what it cannot bear.
 */
import { drawScenario, randomSchemas } from "../../../sim/random-schema/scenario.ts";
import { parseScenario } from "../../../sim/scenario/parse.ts";
import { fleetScenarios } from "../../../sim/built-in/fleets.ts";
import { nemesisScenarios } from "../../../sim/built-in/nemesis.ts";
import { reusedKeys } from "../../../sim/built-in/purges.ts";
import { regionScenarios } from "../../../sim/built-in/regions.ts";
import type { Scenario } from "../../../sim/scenario/scenario.ts";
import { agreementScenario } from "../agreement/search.ts";
import { shop } from "../seats/search.ts";
import { silentHosts } from "../../../sim/built-in/silences.ts";

const schema = [
  `CREATE TABLE items (
     k TEXT NOT NULL PRIMARY KEY,
     v TEXT NOT NULL DEFAULT 'none',
     n INTEGER,
     hits INTEGER COUNTER NOT NULL DEFAULT 0,
     top INTEGER MAX,
     low INTEGER MIN
   )`,
  "CREATE TABLE links (a TEXT NOT NULL, b INTEGER NOT NULL, PRIMARY KEY (a, b))",
];

const hot = {
  kind: "random",
  table: "items",
  keys: 5,
  ratePerSec: 40,
  mix: { insert: 3, update: 8, delete: 2 },
};
const links = {
  kind: "random",
  table: "links",
  keys: 4,
  ratePerSec: 10,
  mix: { insert: 3, update: 0, delete: 2 },
};

/** Two nodes are left behind together, and return one after the other. */
const branches = {
  nodes: 5,
  durationMs: 45_000,
  workload: [
    { kind: "random", ratePerSec: 10, keys: 30, mix: { insert: 4, update: 1, delete: 4 } },
  ],
  faults: [{ kind: "random", fromMs: 2000, everyMs: 16_000, kinds: ["branch"] }],
  expect: { convergeWithinMs: 60_000 },
  collect: { everyMs: 1000, forgetAfterMs: 5000 },
};

const json: Readonly<Record<string, object>> = {
  /** Few rows, written, deleted and inserted again everywhere at once, over partitions. */
  "hot-rows": {
    nodes: 4,
    durationMs: 6000,
    schema,
    network: { latencyMs: { min: 1, max: 40 }, loss: 0.02, duplicate: 0.02 },
    clocks: { skewMsMax: 300, driftPpmMax: 100 },
    workload: [hot, links],
    faults: [{ kind: "random", everyMs: 500, kinds: ["partition", "link"] }],
  },
  /** Operators who change the schema on several nodes at once. */
  "schema-changes": {
    nodes: 4,
    durationMs: 8000,
    schema,
    network: { latencyMs: { min: 1, max: 40 }, loss: 0.02 },
    workload: [hot],
    faults: [{ kind: "random", everyMs: 250, kinds: ["alter", "alter", "partition", "crash"] }],
  },
  /** Transactions of many rows and several operations on each. */
  "wide-transactions": {
    nodes: 3,
    durationMs: 5000,
    schema,
    workload: [
      { ...hot, ratePerSec: 15, rowsPerTx: 12, keys: 8 },
      { ...links, rowsPerTx: 6, keys: 8 },
    ],
    faults: [{ kind: "random", everyMs: 700, kinds: ["partition", "link"] }],
  },
  /** Versions of several chunks, on links that lose some of them. */
  "large-versions": {
    nodes: 4,
    durationMs: 6000,
    schema,
    network: { latencyMs: { min: 1, max: 20 }, loss: 0.05, bandwidthBytesPerSec: 2_000_000 },
    workload: [{ ...hot, ratePerSec: 3, rowsPerTx: 25, keys: 40, valueBytes: 6000 }, links],
    faults: [{ kind: "random", everyMs: 600, kinds: ["partition", "link", "crash"] }],
  },
  /** Processes die and disks lose what they had. */
  "lost-disks": {
    nodes: 5,
    durationMs: 8000,
    schema,
    workload: [hot, links],
    faults: [{ kind: "random", everyMs: 400, kinds: ["crash", "partition"] }],
  },
  /** Wall clocks jump, up to a year. */
  "wild-clocks": {
    nodes: 3,
    durationMs: 6000,
    schema,
    clocks: { skewMsMax: 2000, driftPpmMax: 500 },
    workload: [{ ...hot, keys: 3 }, links],
    faults: [{ kind: "random", everyMs: 400, kinds: ["clock", "crash", "partition"] }],
  },
  /** Members come, go, freeze, fall silent and are cut off in one direction. */
  "restless-members": {
    nodes: 6,
    durationMs: 12_000,
    schema,
    network: { latencyMs: { min: 1, max: 10 }, loss: 0.03 },
    workload: [{ ...hot, ratePerSec: 2 }],
    faults: [
      {
        kind: "random",
        everyMs: 700,
        kinds: ["crash", "pause", "block", "link", "partition", "leave", "join"],
      },
    ],
    expect: { convergeWithinMs: 60_000 },
  },
  /** Both sides take the other for dead, and one member leaves meanwhile. */
  "long-partition": {
    nodes: 6,
    durationMs: 40_000,
    profile: "fast",
    schema,
    workload: [{ ...hot, ratePerSec: 1 }],
    faults: [
      {
        kind: "partition",
        atMs: 5000,
        groups: [
          [0, 1, 2],
          [3, 4, 5],
        ],
      },
      { kind: "leave", atMs: 30_000, node: 1 },
      { kind: "heal", atMs: 40_000 },
    ],
    expect: { convergeWithinMs: 60_000 },
  },
  /** Halves that have taken each other for dead meet again: nobody who lives may be lost by that. */
  "healing-halves": {
    nodes: 8,
    durationMs: 55_000,
    network: { latencyMs: { min: 1, max: 20 }, loss: 0.05 },
    workload: [{ kind: "random", ratePerSec: 1 }],
    faults: [
      {
        kind: "partition",
        atMs: 5000,
        untilMs: 45_000,
        groups: [
          [0, 1, 2, 3],
          [4, 5, 6, 7],
        ],
      },
    ],
    expect: { convergeWithinMs: 60_000, falseDeaths: 0 },
  },
  /** A member that sends garbage and damaged copies, on a network that damages more. */
  "hostile-bytes": {
    nodes: 4,
    durationMs: 6000,
    schema,
    network: { latencyMs: { min: 1, max: 20 }, loss: 0.02, corrupt: 0.02 },
    workload: [hot, links],
    faults: [{ kind: "random", everyMs: 800, kinds: ["hostile", "partition"] }],
  },
  /** Stored cells change behind the books' back. */
  "bit-rot": {
    nodes: 4,
    durationMs: 8000,
    schema,
    workload: [{ ...hot, toMs: 4000 }],
    faults: [
      { kind: "bitrot", atMs: 5000, node: 1 },
      { kind: "bitrot", atMs: 6000, node: 2 },
    ],
  },
  /** Rows come and go, and all agree again and again on the tombstones that may be purged. */
  collections: {
    nodes: 4,
    durationMs: 12_000,
    schema,
    network: { latencyMs: { min: 1, max: 60 }, loss: 0.02 },
    workload: [{ ...hot, mix: { insert: 4, update: 4, delete: 4 } }, links],
    faults: [{ kind: "random", everyMs: 600, kinds: ["partition", "crash", "link", "join"] }],
    expect: { convergeWithinMs: 60_000 },
    collect: { everyMs: 400, forgetAfterMs: 2000 },
  },
  branches,
  /** Nodes move between two regions that have rows of their own, and some are left behind meanwhile. */
  regions: {
    nodes: ["a", "b", "a", "b", "a", "b"].map((region) => ({ region })),
    durationMs: 12_000,
    schema: ["CREATE TABLE near /* patina: regional */ (k TEXT NOT NULL PRIMARY KEY, v TEXT)"],
    network: { latencyMs: { min: 1, max: 60 }, loss: 0.02 },
    workload: [
      { kind: "random", ratePerSec: 40, keys: 60, mix: { insert: 4, update: 4, delete: 1 } },
    ],
    faults: [{ kind: "random", everyMs: 600, kinds: ["move", "partition", "crash", "join"] }],
    expect: { convergeWithinMs: 60_000 },
    collect: { everyMs: 400, forgetAfterMs: 2000 },
  },
  /** Nodes are left behind, and their downloads are cut or lose their giver. */
  transfers: {
    nodes: 4,
    durationMs: 30_000,
    profile: "fast",
    network: { latencyMs: { min: 20, max: 120 }, loss: 0.02 },
    workload: [
      { kind: "random", ratePerSec: 5, keys: 10, mix: { insert: 4, update: 2, delete: 4 } },
    ],
    faults: [
      { kind: "partition", atMs: 500, untilMs: 8000, groups: [[0, 1, 2], [3]] },
      {
        kind: "random",
        fromMs: 8000,
        everyMs: 700,
        kinds: ["partition", "crash", "link", "pause"],
      },
    ],
    expect: { convergeWithinMs: 120_000 },
    collect: { everyMs: 500, forgetAfterMs: 1500, snapshotBytes: 60_000 },
  },
  /** For the box office, whose clients wait: `probe.ts` runs it as the search does. */
  seats: { ...shop, name: "seats" },
  /** Everything at once. */
  nemesis: {
    nodes: 5,
    durationMs: 10_000,
    schema,
    network: { latencyMs: { min: 1, max: 40 }, loss: 0.02, duplicate: 0.01 },
    clocks: { skewMsMax: 500, driftPpmMax: 200 },
    workload: [hot, links, { ...hot, ratePerSec: 1, rowsPerTx: 20, keys: 40, valueBytes: 6000 }],
    faults: [
      {
        kind: "random",
        everyMs: 500,
        kinds: ["partition", "link", "crash", "pause", "clock", "slow", "block", "leave", "join"],
      },
    ],
    expect: { convergeWithinMs: 60_000 },
  },
};

const builtIns = [
  ...regionScenarios,
  silentHosts,
  reusedKeys,
  ...nemesisScenarios.filter(({ name }) =>
    ["catalog", "replaced-nodes", "careless-operator", "everything"].includes(name),
  ),
  ...fleetScenarios.filter(({ name }) => name === "restart-storm"),
];

export const scenarioNames: readonly string[] = [
  ...Object.keys(json),
  randomSchemas.name,
  "agreement",
  ...builtIns.map(({ name }) => name),
];

/** @param seed decides where seeds have scenarios of their own. @throws Error when there is none of the name, or it is none the simulator takes. */
export function mutantScenario(name: string, seed = "1"): Scenario {
  if (name === randomSchemas.name) return drawScenario(seed);
  if (name === "agreement") return agreementScenario(seed);
  const builtIn = builtIns.find((one) => one.name === name);
  const written =
    json[name] ?? (builtIn && { nodes: builtIn.nodes, ...builtIn.build(builtIn.nodes) });
  if (written === undefined) throw new Error(`no scenario ${name} for mutants`);
  const parsed = parseScenario({ name, ...written }, name);
  if (!parsed.ok) throw new Error(parsed.error);
  return parsed.scenario;
}
