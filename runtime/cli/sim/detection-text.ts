/** The lines of `patina sim` that set a module's failure detector beside the built-in one. */
import type { DetectionReport, DetectionTimes } from "../../../sim/measure/detection.ts";
import type { RunResult } from "../../../sim/measure/result.ts";
import { formatBytes, formatCount, formatDuration } from "../common/format.ts";
import { formatTable } from "../common/table.ts";

export type Detections = Pick<RunResult, "detection" | "builtInDetection">;

const rows: Readonly<Record<string, (report: DetectionReport) => string>> = {
  "crashes detected": ({ crashes, missed }) =>
    `${formatCount(crashes - missed)} of ${formatCount(crashes)}`,
  "longest outage missed": ({ missed, longestMissedMs }) =>
    missed === 0 ? "-" : formatDuration(longestMissedMs),
  "first suspected after": ({ suspected }) => timesText(suspected),
  "first declared after": ({ declared }) => timesText(declared),
  "known to all after": ({ knownToAll }) => timesText(knownToAll),
  "false suspicions": ({ falseSuspicions }) => formatCount(falseSuspicions),
  "false deaths": ({ falseDeaths }) => formatCount(falseDeaths),
  "deaths by cut or pause": ({ unreachableDeaths }) => formatCount(unreachableDeaths),
  "traffic per node": ({ bytes, nodeMs }) =>
    nodeMs === 0 ? "-" : `${formatBytes(Math.round((bytes * 1000) / nodeMs))}/s`,
};

export function detectionLines({ detection, builtInDetection }: Detections): string[] {
  if (detection === undefined || builtInDetection === undefined) return [];
  const cells = Object.entries(rows).map(([name, text]) => [
    name,
    text(detection),
    text(builtInDetection),
  ]);
  return formatTable([["", "this module", "built-in"], ...cells]);
}

export function detectionWarnings({
  detection: own,
  builtInDetection: builtIn,
}: Detections): string[] {
  if (own === undefined || builtIn === undefined) return [];
  const warnings: string[] = [];
  // Faults that react to the nodes may give one run more short outages, which no detector finds.
  if (own.missed > builtIn.missed && own.declared.count < builtIn.declared.count)
    warnings.push(
      `the detector missed more crashes than the built-in one: ${own.missed} against ${builtIn.missed}`,
    );
  else if (own.declared.count + builtIn.declared.count === 0)
    warnings.push(
      "no node was down for long enough to test the detection of crashes; add a longer crash",
    );
  if (own.falseDeaths > builtIn.falseDeaths)
    warnings.push(
      `the detector caused more false deaths than the built-in one: ${own.falseDeaths} against ${builtIn.falseDeaths}`,
    );
  return warnings;
}

function timesText({ count, meanMs, maxMs }: DetectionTimes): string {
  if (meanMs === null || maxMs === null) return "-";
  return count === 1
    ? formatDuration(meanMs)
    : `mean ${formatDuration(meanMs)}, worst ${formatDuration(maxMs)}`;
}
