/** Schedules are scenario files with a seed, which `patina sim` runs too. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { parseScenario, parseScenarioText } from "../../../sim/scenario/parse.ts";
import type { Scenario } from "../../../sim/scenario/scenario.ts";

export const scheduleFolder = join(import.meta.dirname, "../schedules");

export function schedulePath(name: string): string {
  return join(scheduleFolder, `${name}.json`);
}

export function readSchedule(path: string): Scenario {
  const parsed = parseScenarioText(readFileSync(path, "utf8"), path);
  if (!parsed.ok) throw new Error(parsed.error);
  return parsed.scenario;
}

/** Leaves out the keys that have their default. */
export function writeSchedule(path: string, given: Scenario): void {
  const scenario = { ...given, name: undefined, summary: undefined };
  const whole = parseScenario(scenario, path);
  const needed = Object.entries(scenario).filter(
    ([key]) => !isDeepStrictEqual(parseScenario({ ...scenario, [key]: undefined }, path), whole),
  );
  writeFileSync(path, `${JSON.stringify(Object.fromEntries(needed))}\n`);
}
