/** What a run says about its data at the end, and about how long that took. */
import { expect, test } from "vitest";
import { runText } from "../../../../runtime/cli/sim/sim-text.ts";
import { runScenario } from "../../../../runtime/lab/run/run.ts";
import type { RunResult } from "../../../../sim/measure/result.ts";
import { defineScenario } from "../../../../sim/scenario/parse.ts";
import type { ScenarioFile } from "../../../../sim/scenario/scenario.ts";

function scenario(file: Partial<ScenarioFile>) {
  const network = { latencyMs: { min: 100, max: 100 } };
  return defineScenario({ nodes: 3, start: "warm", durationMs: 3000, network, ...file });
}

const run = (file: Partial<ScenarioFile>, seed = 1) => runScenario(scenario(file), { seed });
const textOf = (result: RunResult): string => runText(result, [], (_, text) => text).join("\n");
const write = { kind: "ops", atMs: 1000, node: 0, ops: [["insert", "kv", { k: "a" }]] } as const;

test.each([
  "SELECT * FROM kv",
  "UPDATE kv SET v = 'x' WHERE k = 'absent'",
  "DELETE FROM kv WHERE k = 'absent'",
  "INSERT OR IGNORE INTO kv (k) VALUES ('a')",
])("SI16: %s is no write, and does not restart the clock", (sql) => {
  const result = run({
    workload: [write, { kind: "sql", atMs: 2000, node: 1, statements: [sql] }],
  });
  expect(result.writes).toMatchObject({ acked: 1, unchanged: 1, failed: 0 });
  expect(result.convergedAfterMs).toBeGreaterThan(100);
  expect(result.convergedAfterMs).toBe(run({ workload: [write] }).convergedAfterMs);
  expect(textOf(result)).toContain("1 acknowledged, 1 changed nothing, 0 failed");
});

test("SI16: the default workload never converges faster than a message travels", () => {
  for (let seed = 1; seed <= 10; seed++) {
    const { convergedAfterMs } = run({ workload: [{ kind: "random", ratePerSec: 10 }] }, seed);
    expect(convergedAfterMs).toBeGreaterThan(100);
  }
});

test("SI16: writes to a regional table count toward the time to converge", () => {
  const schema = ["CREATE TABLE kv /* patina: regional */ (k TEXT NOT NULL PRIMARY KEY)"];
  expect(run({ schema, workload: [write] }).convergedAfterMs).toBeGreaterThan(100);
});

test("SI16: a rebuild from a snapshot counts as time to converge", () => {
  const kinds = new Set<string>();
  const leftBehind = scenario({
    durationMs: 30_000,
    collect: { everyMs: 2000, forgetAfterMs: 1000 },
    workload: [write, { ...write, atMs: 3000, ops: [["delete", "kv", { k: "a" }]] }],
    faults: [{ kind: "crash", atMs: 2000, node: 2 }],
  });
  const trace = (line: string) => kinds.add((JSON.parse(line) as { k: string }).k);
  const { convergedAfterMs } = runScenario(leftBehind, { seed: 1, trace });
  expect(kinds).toContain("snapshot");
  expect(convergedAfterMs).toBeGreaterThan(200);
});

test("SI16: data convergence reports its hash and time even while member lists differ", () => {
  const calm = run({ workload: [write] });
  const result = run({
    durationMs: 20_000,
    workload: [write],
    faults: [{ kind: "partition", atMs: 2000, groups: [[0], [1, 2]] }],
    expect: { convergeWithinMs: 0 },
  });
  expect(result).toMatchObject({
    converged: false,
    stateHash: calm.stateHash,
    convergedAfterMs: 0,
  });
  expect(textOf(result)).toContain("the same data, but differ about who is a member");
  expect(textOf(result)).not.toContain("the nodes differ");
});

test("SI16: a run that an error ends, or that has no node left, does not say that the nodes differ", () => {
  const observe = (): void => {
    throw new Error("planted");
  };
  const ended = runScenario(scenario({}), { seed: 1, use: { observe } });
  expect(textOf(ended)).toContain("none: the run was ended early");
  const empty = run({ nodes: 1, faults: [{ kind: "leave", atMs: 1000, node: 0 }] });
  expect(textOf(empty)).toContain("none: no node is running");
});

// Too short for a suspicion, long enough for one, and long enough for a death.
test.each([500, 1000, 2000, 3000, 8000, 15_000])(
  "SY11: a row written in a cut of %i ms does not wait for a periodic digest",
  (cutMs) => {
    const cuts = [
      {
        groups: [
          [0, 1],
          [2, 3],
        ],
      },
      { groups: [[0], [1, 2, 3]] },
      {
        groups: [
          [0, 1],
          [2, 3],
        ],
        oneway: true,
      },
    ];
    for (let seed = 0; seed < 12; seed++) {
      const { convergedAfterMs } = run(
        {
          nodes: 4,
          network: {},
          durationMs: 20_000 + cutMs,
          faults: [{ kind: "partition", atMs: 20_000, groups: [], ...cuts[seed % 3] }],
          workload: [{ ...write, atMs: 20_100 }],
        },
        seed,
      );
      expect(convergedAfterMs).toBeLessThan(2000);
    }
  },
);
