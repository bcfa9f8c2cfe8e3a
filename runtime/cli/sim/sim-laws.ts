/** Tests a module's merge policies before any run: a broken law is easier to read in three values than in a trace. */
import { hashText } from "../../../core/base/hash.ts";
import { CliError, exitCodes } from "../common/exit-codes.ts";
import type { Terminal } from "../common/terminal.ts";
import { moduleOf } from "./module-file.ts";
import type { PlannedScenario } from "./sim-options.ts";

/** @returns whether all laws hold */
export async function testLaws(
  { plan, seed }: PlannedScenario,
  terminal: Terminal,
): Promise<boolean> {
  for (const [name, policy] of Object.entries((await moduleOf(plan))?.policies ?? {})) {
    const { assertLaws } = await import("../../lab/run/policy-laws.ts").catch((error: unknown) => {
      if ((error as NodeJS.ErrnoException).code !== "ERR_MODULE_NOT_FOUND") throw error;
      throw new CliError(
        exitCodes.configuration,
        "testing a merge policy needs fast-check: npm install --save-dev fast-check",
      );
    });
    try {
      await assertLaws(policy, { seed: hashText(seed).lo });
    } catch (error) {
      terminal.complain(`✗ policy ${name}, seed ${seed}: ${(error as Error).message}`);
      return false;
    }
    terminal.talk(`✓ policy ${name}: join is commutative, associative and idempotent`);
  }
  return true;
}
