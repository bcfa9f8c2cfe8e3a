/** The table of `patina run --compare`, which shows the measurements of a simulated and a real run side by side. */
import type { RunResult } from "../../../sim/measure/result.ts";
import { formatBytes, formatCount } from "../common/format.ts";
import { formatTable } from "../common/table.ts";

export function comparisonText(simulated: RunResult, real: RunResult): string[] {
  const row = (
    name: string,
    of: (result: RunResult) => number | null | undefined,
    format = (value: number): string => value.toFixed(1),
  ): string[] => [
    name,
    ...[simulated, real].map(of).map((value) => (typeof value === "number" ? format(value) : "-")),
  ];
  const rows = [
    ["", "simulated", "real"],
    row("successful calls", ({ workload, calls }) => (workload ?? calls)?.ok, formatCount),
    row("median latency, ms", ({ workload, calls }) => (workload ?? calls)?.medianMs),
    row("99th percentile, ms", ({ workload, calls }) => (workload ?? calls)?.p99Ms),
    // Nodes that are driven over HTTP report no messages.
    row("messages", ({ messages }) => messages || null, formatCount),
    row("messages per call", ({ workload }) => workload?.messagesPerOp || null),
    row("payload", ({ bytes }) => bytes || null, formatBytes),
    ...Object.keys(real.metrics ?? {}).map((name) =>
      row(
        name,
        ({ metrics }) => metrics?.[name],
        (value) => String(Number(value.toPrecision(4))),
      ),
    ),
  ];
  return formatTable(rows, ["left", "right", "right"]);
}
