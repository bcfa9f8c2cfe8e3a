/** How a simulated run ended, according to its trace. */
import type { Outcome } from "../../sim/measure/verdict.ts";
import type { Mark } from "./marks.ts";
import { sideObject, type Trace } from "./trace.ts";

/** Null where the trace has no end. */
export function outcomeOf(trace: Trace, violations: readonly Mark[]): Outcome | null {
  if (!trace.ended) return null;
  const end = sideObject(trace, trace.ref[trace.count - 1] as number);
  const broken = violations.map(({ event }) =>
    String(sideObject(trace, trace.ref[event] as number)["check"]),
  );
  return {
    converged: end["converged"] === true,
    sameHash: Boolean(end["hash"]),
    broken: new Set(broken),
  };
}
