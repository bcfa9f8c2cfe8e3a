import type { ViolationReport } from "../../../sim/measure/result.ts";
import type { Scenario } from "../../../sim/scenario/scenario.ts";
export const knownFaults = {};
export function knownFaultOf(_v: ViolationReport, _s: Scenario): string | null {
  return null;
}
