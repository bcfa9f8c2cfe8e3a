/** Adds a permanent fault to the `swarm` scenario for half of the seeds, to test that the healthy nodes still make progress. */
import { shuffle } from "../../core/base/rng.ts";
import { createRng, pick } from "../kernel/rng.ts";
import type { SimModule } from "../module/api.ts";
import { type LastingFault, readTolerance } from "../module/tolerance.ts";
import type { Fault, Scenario } from "../scenario/scenario.ts";

export interface Lasting {
  readonly scenario: Scenario;
  readonly fault: LastingFault;
}

/** Returns null if this seed gets no permanent fault, or the module has no workload or `eventually` property to judge progress by. */
export function withLastingFault(
  scenario: Scenario,
  module: SimModule,
  seed: string,
): Lasting | null {
  const [plan] = scenario.faults;
  const hasEventually = Object.keys(module.eventually ?? {}).length > 0;
  if (plan?.kind !== "swarm" || scenario.faults.length > 1) return null;
  if (module.workload === undefined && !hasEventually) return null;
  const tolerated = readTolerance(module.tolerates, scenario.nodes.length);
  // An `eventually` must hold on every node that is up, and one that is cut off cannot take part.
  const fitting = tolerated.faults.filter(
    (fault) => fault === "crash" || (!hasEventually && plan.actions.includes(fault)),
  );
  const rng = createRng(seed).fork("lasting");
  const nodes = [...scenario.nodes.keys()];
  shuffle(nodes, rng);
  const broken = nodes.filter((n) => !plan.spare?.includes(n)).slice(0, tolerated.nodes);
  if (fitting.length === 0 || broken.length === 0 || rng.below(2) === 0) return null;
  const fault = pick(rng, fitting);
  // The permanent fault begins before the random faults end, so that the nodes it breaks cannot first repair the rest.
  const atMs = Math.floor(plan.toMs * (1 - rng.unit() / 10));
  const healthy = nodes.filter((n) => !broken.includes(n));
  const faults = [plan, ...faultsOf(fault, atMs, broken, healthy)];
  return { scenario: { ...scenario, faults }, fault };
}

function faultsOf(kind: LastingFault, atMs: number, broken: number[], healthy: number[]): Fault[] {
  const cut = (a: number[], b: number[], oneway: boolean): Fault[] => [
    { kind: "partition", atMs, groups: [a, b], oneway, untilMs: null, stays: true },
  ];
  switch (kind) {
    case "crash":
      return broken.map((node) => ({ kind, atMs, node, disk: "kept", stays: true }));
    case "pause":
      return broken.map((node) => ({ kind, atMs, node, stays: true }));
    case "isolate":
      return cut(healthy, broken, false);
    case "mute":
      return cut(broken, healthy, true);
    case "deafen":
      return cut(healthy, broken, true);
    case "unlink":
      return cut(healthy.slice(0, Math.max(1, healthy.length - 1)), broken, false);
  }
}
