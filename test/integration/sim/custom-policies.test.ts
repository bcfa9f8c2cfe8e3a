/** Custom merge policies under fast-check and in the simulator. */
import { expect, test, vi } from "vitest";
import document from "../../../experiments/examples/document.ts";
import tags from "../../../experiments/examples/tags.ts";
import { assertLaws } from "../../../runtime/lab/run/policy-laws.ts";
import { runScenario } from "../../../sim/run/run.ts";
import { defineScenario } from "../../../sim/scenario/parse.ts";

// Users may have fast-check 5, which lacks `check`.
vi.mock("fast-check", async (original) => ({ ...(await original<object>()), check: undefined }));

const scenario = defineScenario({
  nodes: 4,
  durationMs: 6000,
  network: { latencyMs: 200, loss: 0.1 },
});
const edit = (_: unknown, pick: (count: number) => number): number => pick(9);

test.each([tags, document])(
  "CR31: an example keeps the laws and converges: $schema",
  async (use) => {
    for (const policy of Object.values(use.policies))
      await assertLaws(policy, { seed: 1, numRuns: 40 });
    expect(runScenario(scenario, { seed: "1", use }).ok).toBe(true);
  },
);

test.each<[string, (a: number, b: number) => number]>([
  ["join is not idempotent\n  a = 2\n  join(a, a) = 4", (a, b) => a + b],
  ["join is not commutative", (a) => a],
  ["join is not associative", (a, b) => (a + b) / 2],
  ["join failed", () => Number.NaN],
])("fast-check and the simulator each find a faulty join: %j", async (message, join) => {
  await expect(assertLaws({ join, edit }, { seed: 1 })).rejects.toThrow(message);
  const schema = ["CREATE TABLE t (k INTEGER PRIMARY KEY, v NUMERIC /* patina: merge faulty */)"];
  expect(
    runScenario(scenario, { seed: "1", use: { schema, policies: { faulty: { join, edit } } } }).ok,
  ).toBe(false);
});

test("a policy that no column uses is refused, and so is a column without its policy", () => {
  expect(() => runScenario(scenario, { seed: "1", use: { policies: tags.policies } })).toThrow(
    "no column",
  );
  expect(() => runScenario(scenario, { seed: "1", use: { schema: tags.schema } })).toThrow(
    "needs a module",
  );
});
