/** The form in which the scenario of a module's run is saved, to be run again later. */
import { isDeepStrictEqual } from "node:util";
import type { SimModule } from "../../../sim/module/api.ts";
import type { Scenario, Settings } from "../../../sim/scenario/scenario.ts";
import { wholeDefaultsOf } from "../../../sim/scenario/whole-nodes.ts";

/**
 * Leaves out the parameters and settings that the module itself supplies. A fix may consist in changing one of them,
 * and the saved value would override it.
 */
export function withoutModuleDefaults(scenario: Scenario, module: SimModule = {}): Scenario {
  const { params, settings, nodeSettings } = scenario;
  const parts = Object.entries<Record<string, unknown>>({ ...settings }).map(
    ([part, values]) =>
      [part, differing(values, module.settings?.[part as keyof Settings])] as const,
  );
  return {
    ...scenario,
    ...(params && { params: differing(params, module.params) }),
    ...(nodeSettings && {
      nodeSettings: differing(nodeSettings, wholeDefaultsOf(module).nodeSettings),
    }),
    ...(settings && { settings: Object.fromEntries(parts) }),
  };
}

function differing<T>(values: Readonly<Record<string, T>>, defaults: unknown): Record<string, T> {
  const usual = new Map(Object.entries(defaults ?? {}));
  return Object.fromEntries(
    Object.entries(values).filter(([name, value]) => !isDeepStrictEqual(value, usual.get(name))),
  );
}
