/** A built-in scenario that often provokes the cases that a purge of tombstones could get wrong (CT22). */
import type { BuiltIn } from "./built-in.ts";
import { ordinaryNetwork, range } from "./parts.ts";

const durationMs = 44_000;

const schema = [
  "CREATE TABLE mixed (k TEXT NOT NULL PRIMARY KEY, a TEXT, b TEXT, hi INTEGER MAX, lo INTEGER MIN, n INTEGER COUNTER NOT NULL DEFAULT 0)",
  // With a single data column, an update looks like an insert. Without any, so does a delete.
  "CREATE TABLE hits (k TEXT NOT NULL PRIMARY KEY, n INTEGER COUNTER NOT NULL DEFAULT 0)",
  "CREATE TABLE marks (k TEXT NOT NULL PRIMARY KEY)",
];

/** Later writes hide what went wrong with a row. So most keys are left alone from just before the partition heals. */
function writers(table: string, ratePerSec: number): object[] {
  const mix = { insert: 5, update: 4, delete: 3, replace: 2, reset: 1 };
  const often = { kind: "random", table, mix, ratePerSec };
  return [
    { ...often, keys: 4, toMs: durationMs - 3000 },
    { ...often, keys: 24, toMs: 20_000 },
  ];
}

export const reusedKeys: BuiltIn = {
  name: "reused-keys",
  summary: "Three parts of a cluster reuse deleted keys and purge, and return at the same moment.",
  nodes: 5,
  minNodes: 3,
  build: (nodes) => {
    const part = (i: number): number[] => range(0, nodes).filter((n) => n % 3 === i);
    const [first, second, third] = [part(0), part(1), part(2)];
    return {
      durationMs,
      start: "warm",
      profile: "fast",
      network: ordinaryNetwork,
      clocks: { skewMsMax: 500, driftPpmMax: 200 },
      schema,
      workload: [...writers("mixed", 4), ...writers("hits", 3), ...writers("marks", 1)],
      faults: [
        // The second and third part share some writes that the first lacks.
        { kind: "partition", atMs: 6000, untilMs: 8000, groups: [first, [...second, ...third]] },
        { kind: "partition", atMs: 8000, untilMs: 22_000, groups: [first, second, third] },
        { kind: "random", fromMs: 24_000, toMs: durationMs, everyMs: 9000, kinds: ["partition"] },
        {
          kind: "random",
          fromMs: 3000,
          toMs: durationMs,
          everyMs: 5000,
          kinds: ["crash", "link", "pause"],
          disks: ["kept", "kept", "torn"],
        },
      ],
      // After seven times `forgetAfterMs`, a part without a majority purges too.
      collect: { everyMs: 500, forgetAfterMs: 1000 },
      expect: { convergeWithinMs: 180_000 },
    };
  },
};
