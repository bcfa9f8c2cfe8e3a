/** Measures a trace as the visualizer holds it. */
import type { Trace } from "../../visualizer/model/trace.ts";

/** All memory that the trace holds, in bytes: its columns exactly, its strings at two bytes a unit. */
export function traceMemory(trace: Trace): number {
  let bytes = 0;
  const visit = (value: unknown): void => {
    if (ArrayBuffer.isView(value)) bytes += value.byteLength;
    else if (typeof value === "string") bytes += 16 + value.length * 2;
    else if (Array.isArray(value)) for (const item of value) visit(item);
    else if (typeof value === "object" && value !== null)
      for (const item of Object.values(value)) visit(item);
  };
  visit(trace);
  return bytes;
}
