/** Checks the options of a run from code, and refuses what would silently turn something off. */
import { nearest } from "../../core/base/nearest.ts";
import { builtInChecks } from "../host/check.ts";
import type { RunOptions } from "./run.ts";
import { readArray, readOneOf, ScenarioError } from "../scenario/json-reader.ts";
import { isScenarioKey } from "../scenario/parse.ts";

export const runOptionKeys = Object.keys({
  seed: true,
  use: true,
  strategy: true,
  guard: true,
  storeFactory: true,
  trace: true,
  progress: true,
  wallClock: true,
  checks: true,
  measure: true,
  measureDetection: true,
  record: true,
  command: true,
} satisfies Record<keyof RunOptions, true>);

/** @throws ScenarioError */
export function checkOptions(options: object, keys: readonly string[]): void {
  for (const key of Object.keys(options).filter((one) => !keys.includes(one))) {
    const near = key === "module" ? "use" : nearest(key, keys);
    let hint = near === null ? `the options are ${keys.join(", ")}` : `did you mean "${near}"?`;
    if (isScenarioKey(key)) hint = `it belongs in the scenario: { ...scenario, ${key}: … }`;
    throw new ScenarioError(key, `unknown option; ${hint}`);
  }
  readChecks((options as RunOptions).checks);
}

/** @throws ScenarioError */
export function readChecks(checks: unknown): void {
  readArray(checks ?? [], "checks").forEach((name, i) => {
    if (typeof name === "string") readOneOf(name, `checks[${i}]`, builtInChecks);
    else throw new ScenarioError(`checks[${i}]`, "must be a name; checks of your own go in `use`");
  });
}
