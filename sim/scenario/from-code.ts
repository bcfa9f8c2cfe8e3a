/**
 * Validates a scenario passed from code: a parsed one, a modified copy of one, or one in the file
 * format.
 */
import type { JsonObject } from "./json-reader.ts";
import { defineScenario } from "./parse.ts";
import type { Scenario, ScenarioFile } from "./scenario.ts";

/** @throws ScenarioError */
export function completeScenario(given: Scenario): Scenario {
  const parsed = defineScenario(given as ScenarioFile);
  // Return the caller's object if it is complete: the trace header shows the scenario with its keys in the caller's
  // order.
  return hasAll(given, parsed) ? given : parsed;
}

/**
 * Whether `given` has every key of `whole`, at every depth, and an object wherever `whole` has one.
 */
function hasAll(given: unknown, whole: unknown): boolean {
  if (whole === null || whole === undefined) return whole === undefined || given !== undefined;
  if (typeof given !== typeof whole || given === null) return false;
  if (typeof whole !== "object") return true;
  return Object.entries(whole).every(([key, inner]) => hasAll((given as JsonObject)[key], inner));
}
