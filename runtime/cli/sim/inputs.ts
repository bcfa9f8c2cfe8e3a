/**
 * Hashes everything but the seed that decides the results of a sweep (a scenario run with many seeds). The shards of a sweep are
 * merged only if their hashes are equal.
 */
import { hash } from "node:crypto";
import { programFingerprint } from "../common/version.ts";
import { moduleFingerprint } from "./module-file.ts";
import type { RunPlan } from "./run-task.ts";
import { resolveScenario } from "./scenario-source.ts";

/** Each input, as an error names it. */
export const inputNames = {
  patina: "version or build of Patina",
  scenario: "scenario, --set or --vary",
  module: "module, or a file that the module loads,",
  flags: "--workload, --strategy, --tolerates, --doublecheck, --cdf or --over-time",
} as const;

export type Inputs = Readonly<Record<keyof typeof inputNames, string>>;

/** Paths are left out, since they may differ between machines. The module must be loaded. */
export function inputsOf(plans: readonly RunPlan[], seed: string): Inputs {
  const digest = (value: unknown): string => hash("sha256", JSON.stringify(value));
  const { workload, doublecheck, course, tolerates, strategy = "aimed" } = plans[0] as RunPlan;
  const scenarios = plans.map(({ source, nodes }) =>
    digest([source.set, resolveScenario(source, nodes?.[0] ?? null, seed)]),
  );
  return {
    patina: programFingerprint(),
    scenario: digest(scenarios),
    module: digest(plans.map(({ use, baseline }) => [baseline, use && moduleFingerprint(use)])),
    flags: digest([
      workload,
      doublecheck,
      course,
      tolerates,
      moduleFingerprint(strategy).join() || strategy,
    ]),
  };
}
