/** The seeds of the search on whole nodes. */
import type { RunPlan } from "../../../runtime/cli/sim/run-task.ts";
import { sickHosts, sickHostsScenario } from "../../../sim/built-in/sick-hosts.ts";

/** As `patina sim sick-hosts` runs them. */
export const searchPlan: RunPlan = {
  source: { kind: "drawn", name: sickHosts.name },
  nodes: null,
  store: "sqlite",
  use: null,
  trace: null,
  dump: null,
  doublecheck: false,
};

/** Whether the seed has one of these workloads, kinds of fault or variants. `sizes` stands for further data. */
export function drawsAny(seed: string, names: readonly string[]): boolean {
  const { application, faults } = sickHostsScenario(seed);
  const drawn = [
    ...(application?.workloads ?? []),
    application?.sizes && "sizes",
    ...faults.flatMap((fault) => [fault.kind, "variant" in fault ? fault.variant : undefined]),
  ];
  return names.some((name) => drawn.includes(name));
}
