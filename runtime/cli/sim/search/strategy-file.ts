/** Loads the strategy for choosing faults that `--strategy` names: one of Patina's, or a file's default export. */
import { ScenarioError } from "../../../../sim/scenario/json-reader.ts";
import { readStrategy, strategies } from "../../../../sim/search/strategies.ts";
import type { Strategy } from "../../../../sim/search/strategy.ts";
import { CliError, exitCodes, usageError } from "../../common/exit-codes.ts";
import { defaultExportOf } from "../module-file.ts";

const loaded = new Map<string, Strategy>(Object.entries(strategies));

/** @throws CliError for an unknown name (exit 2), or a file that is not a strategy (exit 3) */
export async function strategyOf(name = "aimed"): Promise<Strategy> {
  const known = loaded.get(name);
  if (known !== undefined) return known;
  if (!/[./\\]/.test(name)) {
    const names = Object.keys(strategies).join(", ");
    throw usageError(`no such strategy: ${name}; give one of ${names}, or a file`);
  }
  try {
    const strategy = readStrategy(await defaultExportOf(name, "--strategy", "{ tactics }"));
    loaded.set(name, strategy);
    return strategy;
  } catch (error) {
    if (!(error instanceof ScenarioError)) throw error;
    throw new CliError(exitCodes.configuration, `${name}: ${error.message}`);
  }
}
