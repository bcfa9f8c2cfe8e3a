import { expect, test } from "vitest";
import { createRng } from "../../../../sim/kernel/rng.ts";
import { MigratingFleet } from "./migrating-fleet.ts";

const seeds = Number(process.env["MIGRATION_LOCK_SEEDS"] ?? 8);
const network = { latencyMs: { min: 1, max: 40 }, loss: 0.05, duplicate: 0.01 };

function finish(scenario: object, seed: string) {
  const fleet = new MigratingFleet({ network, ...scenario }, seed, 45_000);
  fleet.run.step(120_000 * 1000);
  expect(fleet.problems, seed).toEqual([]);
  expect(fleet.busy, seed).toEqual([]);
  return fleet.migrations;
}

test("TU01, TU02, TU03: twenty nodes that migrate at once all get a migration lock, with nobody absent", () => {
  const migrations = finish({ nodes: 20 }, "crowd");
  expect(new Set(migrations.map(({ node }) => node)).size).toBe(20);
  expect(migrations.flatMap(({ absent }) => absent)).toEqual([]);
});

test(
  "TU01, TU02, TU03, TU04: amid cuts, pauses and crashes, each member is fenced and heard, or is named as absent",
  () => {
    const kinds = ["partition", "link", "crash", "pause"];
    const faults = [{ kind: "random", fromMs: 2000, toMs: 35_000, everyMs: 2000, kinds }];
    for (let seed = 0; seed < seeds; seed++)
      expect(finish({ faults }, `turn/${seed}`).at(-1)?.atMs).toBeGreaterThan(40_000);
  },
  seeds * 5000,
);

test("TU04: a node that dies under its migration lock does not keep it", () => {
  const fleet = new MigratingFleet({}, "death", 60_000);
  let atMs = 0;
  while (fleet.migrations.length === 0) fleet.run.step(1000 * (atMs += 10));
  const { node } = fleet.migrations[0]!;
  fleet.run.faults.carryOut({ kind: "crash", atMs, node, disk: "kept" });
  fleet.run.step(1000 * (atMs + 8000));
  expect(fleet.migrations[1]?.absent).toMatchObject([{ name: `n${node}` }]);
});

test("TU05, TU07: each side of a cut names the other, and only the smaller one is cut off", () => {
  const groups = [
    [0, 1],
    [2, 3, 4],
  ];
  const faults = [{ kind: "partition", atMs: 1000, untilMs: 90_000, groups }];
  const seen = finish({ faults }, "cut")
    .filter(({ atMs }) => atMs > 15_000)
    .map(
      ({ absent, isCutOff }) =>
        `${absent
          .map(({ name }) => name)
          .toSorted()
          .join()} ${isCutOff}`,
    );
  expect(new Set(seen)).toEqual(new Set(["n0,n1 false", "n2,n3,n4 true"]));
});

test(
  "TU10, TU11: a migration that writes rows has seen all earlier ones, although nodes are cut off as they commit",
  () => {
    let doubted = 0;
    for (let seed = 0; seed < seeds; seed++) {
      const fleet = new MigratingFleet({ network }, `commit/${seed}`, 90_000);
      const rng = createRng(`cuts/${seed}`);
      let healsAtMs = 0;
      fleet.committing = ({ n }) => {
        const { atMs } = fleet.migrations.at(-1)!;
        if (atMs < healsAtMs || rng.below(3) > 0) return;
        // The node takes no other along, or one.
        const side = new Set([n, rng.below(5)]);
        const groups = [[...side], [0, 1, 2, 3, 4].filter((other) => !side.has(other))];
        healsAtMs = atMs + 1000 + rng.below(20_000);
        fleet.run.faults.carryOut({
          kind: "partition",
          atMs,
          groups,
          untilMs: healsAtMs,
          oneway: false,
        });
      };
      fleet.run.step(180_000 * 1000);
      expect(fleet.problems, `commit/${seed}`).toEqual([]);
      expect(fleet.busy, `commit/${seed}`).toEqual([]);
      expect(fleet.allowed.length).toBeGreaterThan(2);
      doubted += fleet.migrations.filter(({ undecided }) => undecided.length > 0).length;
    }
    expect(doubted).toBeGreaterThan(0);
  },
  seeds * 5000,
);
