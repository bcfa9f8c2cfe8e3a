/**
 * Validates a scenario passed from code: a parsed one, a modified copy of one, or one in the file
 * format.
 */
import { nearest } from "../../core/base/nearest.ts";
import { type JsonObject, ScenarioError, ShapeError } from "./json-reader.ts";
import { defineScenario, isScenarioKey } from "./parse.ts";
import type { Scenario, ScenarioFile } from "./scenario.ts";

/**
 * @param isStrict if false, accepts what earlier releases ran even though a file may not contain it: a
 * complete scenario with extra keys, or with values beyond a file's limits, such as a fault after a
 * shortened `durationMs`
 * @throws ScenarioError
 */
export function completeScenario(given: Scenario, isStrict: boolean): Scenario {
  const isLenient = !isStrict && isComplete(given);
  const isOwn = (key: string): boolean =>
    !isScenarioKey(key) && nearest(key, Object.keys(given).filter(isScenarioKey)) === null;
  const file = isLenient
    ? Object.fromEntries(Object.entries(given).filter(([key]) => !isOwn(key)))
    : given;
  try {
    const parsed = defineScenario(file as ScenarioFile);
    // Return the caller's object if it is complete: the trace header shows the scenario with its keys in the caller's
    // order.
    return hasAll(given, parsed) ? given : parsed;
  } catch (error) {
    if (isLenient && error instanceof ScenarioError && !(error instanceof ShapeError)) return given;
    throw error;
  }
}

function isComplete(given: Scenario): boolean {
  const { nodes, network, clocks, expect, profile } = defineScenario({ nodes: 1, durationMs: 1 });
  const { latencyMs: _, ...ofNetwork } = network;
  const usual = { nodes, network: { ...ofNetwork, latencyMs: {} }, clocks, expect, profile };
  return hasAll(given, { ...usual, schema: [], workload: [], faults: [] });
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
