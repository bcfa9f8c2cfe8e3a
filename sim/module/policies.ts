/** Supports a module's merge policies in a simulated run: generates writes that exercise them, and traces their joins (merges). */
import { unlessThrown } from "../../core/base/unless-thrown.ts";
import {
  type CustomPolicies,
  type CustomPolicy,
  checkedResult,
  equalBy,
  forPolicy,
  plainPolicy,
  type PolicyValue,
  shownBy,
} from "../../core/crdt/custom-policy.ts";
import { tagValue } from "../../core/trace/tagged-value.ts";
import { ScenarioError } from "../scenario/json-reader.ts";
import { readSchema } from "../scenario/parse-schemas.ts";
import type { Scenario, Workload } from "../scenario/scenario.ts";
import type { SimWorld } from "../world/world.ts";

/**
 * Random writes for each table with a custom policy, unless the scenario has some for it. They use few keys, so that they
 * conflict.
 * @throws ScenarioError unless the schema uses exactly these policies
 */
export function policyWorkloads(
  { schema, workload, durationMs }: Scenario,
  policies: CustomPolicies = {},
): Workload[] {
  const unused = new Set(Object.keys(policies));
  if (unused.size === 0 && !schema.some((sql) => /patina:\s*merge/.test(sql))) return [];
  const tables = new Set<string>();
  for (const { name, columns } of readSchema(schema, "schema").tables) {
    for (const { customPolicy } of columns) {
      if (customPolicy === undefined) continue;
      if (policies[customPolicy]?.edit === undefined)
        throw new ScenarioError(
          "schema",
          `table ${name} needs a module whose policies.${customPolicy} has join and edit`,
        );
      unused.delete(customPolicy);
      tables.add(name);
    }
  }
  for (const name of unused)
    throw new ScenarioError(
      `policies.${name}`,
      `no column of the schema has /* patina: merge ${name} */ after its type`,
    );
  for (const work of workload) if (work.kind === "random") tables.delete(work.table);
  return [...tables].map((table) => ({
    kind: "random",
    table,
    nodes: null,
    fromMs: 0,
    toMs: durationMs,
    ratePerSec: 10,
    keys: 4,
    rowsPerTx: 1,
    valueBytes: 8,
    mix: { insert: 6, update: 13, delete: 1 },
  }));
}

/** Records each distinct join, so that the visualizer can explain a cell without running the module's code. */
export function traced(policies: CustomPolicies, { trace, kernel }: SimWorld): CustomPolicies {
  const seen = new Set<string>();
  const wrap = (name: string, policy: CustomPolicy): CustomPolicy => ({
    ...plainPolicy(policy),
    join(x, y) {
      const value = checkedResult(policy.join(forPolicy(x), forPolicy(y)));
      const [a, b] = [tagValue(x), tagValue(y)];
      const pair = [JSON.stringify(a), JSON.stringify(b)];
      // With `equal`, the order of the arguments may change the bytes of the result.
      if (policy.equal === undefined) pair.sort();
      const key = `${name} ${pair.join()}`;
      // A cell's first value is the join of a write with itself, which is of interest only for its text.
      if (seen.has(key) || (pair[0] === pair[1] && policy.show === undefined)) return value;
      seen.add(key);
      const shown = shownBy(policy, value);
      const equals = equalArguments(policy, value, { a: x, b: y });
      trace.annotate({
        t: kernel.nowUs,
        k: "merge",
        policy: name,
        a,
        b,
        value: tagValue(value),
        ...(shown !== null && { shown }),
        ...(equals.length > 0 && { equals }),
      });
      return value;
    },
  });
  return Object.fromEntries(Object.entries(policies).map(([name, one]) => [name, wrap(name, one)]));
}

/** The arguments of a join that the policy's `equal` takes for its result. */
function equalArguments(
  policy: CustomPolicy,
  result: PolicyValue,
  given: Record<"a" | "b", PolicyValue>,
): ("a" | "b")[] {
  if (policy.equal === undefined) return [];
  // Comparing may fail: a client's change need not be a whole state, and a trace must not change the run.
  return (["a", "b"] as const).filter((side) =>
    unlessThrown(() => equalBy(policy, result, given[side]), false),
  );
}
