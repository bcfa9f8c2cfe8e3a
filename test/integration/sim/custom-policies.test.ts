/** Custom merge policies under fast-check and in the simulator. */
import { expect, test, vi } from "vitest";
import automerge from "../../../experiments/examples/automerge.ts";
import { type Bug, policiesWith } from "../../../experiments/examples/crdt-zoo.ts";
import loro from "../../../experiments/examples/loro.ts";
import type { CustomPolicy } from "../../../sim/module/api.ts";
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
      await assertLaws(policy, { seed: 1, numRuns: 10 });
    expect(runScenario(scenario, { seed: "1", use }).ok).toBe(true);
  },
);

test.each<[string, (a: number, b: number) => number]>([
  ["join is not idempotent\n  a = 2\n  join(a, a) = 4", (a, b) => a + b],
  ["join is not commutative", (_, b) => b],
  ["join is not associative", (a, b) => (a + b) / 2],
  ["join failed", () => Number.NaN],
])("fast-check and the simulator each find a faulty join: %j", async (message, join) => {
  await expect(assertLaws({ join, edit }, { seed: 1 })).rejects.toThrow(message);
  const schema = ["CREATE TABLE t (k INTEGER PRIMARY KEY, v NUMERIC /* patina: merge faulty */)"];
  expect(
    runScenario(scenario, { seed: "1", use: { schema, policies: { faulty: { join, edit } } } }).ok,
  ).toBe(false);
});

test("tracing a policy's joins does not change the hash of a run", () => {
  const hashOf = (more: object) =>
    runScenario(scenario, { seed: "1", use: tags, ...more }).traceHash;
  expect(hashOf({ trace() {} })).toBe(hashOf({}));
});

test("a policy that no column uses is refused, and so is a column without its policy", () => {
  expect(() => runScenario(scenario, { seed: "1", use: { policies: tags.policies } })).toThrow(
    "no column",
  );
  expect(() => runScenario(scenario, { seed: "1", use: { schema: tags.schema } })).toThrow(
    "needs a module",
  );
});

test.each([automerge, loro])(
  "CR31: a library's own merge keeps the laws by equal, and converges: $schema",
  async (use) => {
    for (const policy of Object.values(use.policies))
      await assertLaws(policy, { seed: 1, numRuns: 2 });
    const brief = defineScenario({ nodes: 3, durationMs: 3000, network: { latencyMs: 500 } });
    expect(runScenario(brief, { seed: "1", use }).violations).toEqual([]);
  },
);

test("a binary counterexample whose sides look alike suggests equal", async () => {
  const policy: CustomPolicy<Uint8Array> = {
    join: (a, b) => Uint8Array.from(new Set([...a, ...b])),
    show: (value) => value.toSorted().join(),
    edit: (_value, pick) => Uint8Array.of(pick(2)),
  };
  await expect(assertLaws(policy, { seed: 1 })).rejects.toThrow(
    /both sides are shown as 0,1.*x'0100'.*give the policy equal/s,
  );
});

test.each<[Bug, string, string]>([
  ["dominating-clock", "or_set", "commutative"],
  ["present-on-both-sides", "or_set", "associative"],
  ["tied-timestamps", "register", "commutative"],
  ["or-of-registers", "sketch", "commutative"],
  ["early-promotion", "sketch", "idempotent"],
])("the laws find the published bug %s, and pass without it", async (bug, name, law) => {
  const options = { seed: 1, numRuns: 40 };
  await expect(assertLaws(policiesWith(bug)[name] as CustomPolicy, options)).rejects.toThrow(
    `join is not ${law}`,
  );
  await assertLaws(policiesWith()[name] as CustomPolicy, options);
});

test.each([1, 2, 3, 4, 5])("the laws find a tie that is rare by chance, seed %i", async (seed) => {
  const timeOf = (value: string | null) => Number.parseInt(value ?? "0");
  const policy: CustomPolicy<string> = {
    join: (a, b) => (timeOf(a) >= timeOf(b) ? a : b),
    edit: (value, pick) => `${timeOf(value) + 1 + pick(1_000_000)} ${pick(100)}`,
  };
  await expect(assertLaws(policy, { seed, numRuns: 10 })).rejects.toThrow("not commutative");
});

const union = (a: string, b: string) =>
  [...new Set(`${a} ${b}`.trim().split(/ +/))].sort().join(" ");
const ids: CustomPolicy<string> = { join: union, edit: (_value, _pick, id) => `u${id}` };
let calls = 0;

test.each<[string, Partial<CustomPolicy<string>>]>([
  ["equal finds no change", { equal: () => true }],
  ["equal(a, b) is true, but they merge differently", { equal: (a, b) => a.length === b.length }],
  ["expected true or false", { equal: () => 1 as never }],
  ["show failed", { show: () => 1 as never }],
  [
    "join is not deterministic",
    {
      join: (a, b) => union(a, b) + " ".repeat(calls++ % 2),
      equal: (a, b) => a.trim() === b.trim(),
    },
  ],
  ["a = <u", { join: (a) => a, show: (value) => `<${value}>` }],
  ["characters)", { join: (a, b) => (a.length > 400 ? a : union(a, b)) }],
])("the laws report a faulty policy: %s", async (message, faulty) => {
  await expect(assertLaws({ ...ids, ...faulty }, { seed: 1, numRuns: 20 })).rejects.toThrow(
    message,
  );
});

test("a written change needs no canonical form, and may be refused without its base", async () => {
  const join = (a: string, b: string): string => {
    if (a.startsWith("+")) throw new Error("a change is no state");
    return union(a, b.replace("+", ""));
  };
  const policy: CustomPolicy<string> = {
    join,
    edit: (value, _pick, id) => `${value === null ? "" : "+"}z u${id}`,
  };
  await expect(assertLaws(policy, { seed: 1, numRuns: 10 })).resolves.toBeUndefined();
});
