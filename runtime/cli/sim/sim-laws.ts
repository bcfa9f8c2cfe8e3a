/**
 * Tests that a module's merge policies are commutative, associative and idempotent. This precedes any run, because a
 * counterexample of three values is easier to read than a trace.
 */
import { hashText } from "../../../core/base/hash.ts";
import type { CustomPolicies } from "../../../core/crdt/custom-policy.ts";
import { plural } from "../../base/plural.ts";
import { CliError, exitCodes } from "../common/exit-codes.ts";
import type { Terminal } from "../common/terminal.ts";
import { moduleOf } from "./module-file.ts";
import { rangesText } from "./module-text.ts";
import type { PlannedScenario } from "./sim-options.ts";

/** @returns whether all laws hold */
export async function testLaws(
  { plan, seed }: PlannedScenario,
  terminal: Terminal,
): Promise<boolean> {
  if (plan.use === null || Object.keys((await moduleOf(plan))?.policies ?? {}).length === 0)
    return true;
  const { testPolicy } = await import("../../lab/run/policy-laws.ts").catch((error: unknown) => {
    if ((error as NodeJS.ErrnoException).code !== "ERR_MODULE_NOT_FOUND") throw error;
    throw new CliError(
      exitCodes.configuration,
      "testing a merge policy needs fast-check: npm install --save-dev fast-check",
    );
  });
  const testAll = async (policies: CustomPolicies): Promise<boolean> => {
    for (const [name, policy] of Object.entries(policies)) {
      try {
        const { edits, largestBytes } = await testPolicy(policy, { seed: hashText(seed).lo });
        const reach = `${plural(edits, "edit")} and ${plural(largestBytes, "byte")}`;
        terminal.talk(
          `✓ policy ${name}: join is commutative, associative and idempotent, on values of up to ${reach}`,
        );
      } catch (error) {
        terminal.complain(`✗ policy ${name}, seed ${seed}: ${(error as Error).message}`);
        return false;
      }
    }
    return true;
  };
  const { withPolicyCoverage } = await import("./policy-coverage.ts");
  const { result: passed, unreached } = await withPolicyCoverage(plan.use, testAll);
  if (!passed) return false;
  for (const [file, lines] of Object.entries(unreached))
    terminal.talk(`  unreached  ${file}:${rangesText(lines)} never ran in the test of the laws`);
  return true;
}
