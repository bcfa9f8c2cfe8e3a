/** Computes the availability, latency and message cost of a workload's calls, for the report of a run. */
import { groupBy, type Operation } from "../history/operation.ts";
import type { OperationCounts, WorkloadReport } from "../measure/result.ts";
import { timesOf } from "../measure/times.ts";
import type { Asked } from "./clients.ts";
import { succeeded } from "./workload.ts";

/** @param messages how many the nodes sent while the clients ran */
export function reportOf(name: string, calls: readonly Asked[], messages: number): WorkloadReport {
  const all = countsOf(calls);
  const byOp = [...groupBy(calls, ({ op }) => op)].sort(([a], [b]) => (a < b ? -1 : 1));
  return {
    name,
    ...all,
    messagesPerOp: ratio(messages, all.ok),
    ...(name === "broadcast" && { stable: timesOf(stableUs(calls)) }),
    ops: Object.fromEntries(byOp.map(([, some]) => [some[0]?.op, countsOf(some)])),
  };
}

function countsOf(calls: readonly Asked[]): OperationCounts {
  const ok = calls.filter(({ outcome }) => outcome === "ok");
  const redirected = calls.filter(({ redirect }) => redirect !== undefined).length;
  return {
    made: calls.length,
    ok: ok.length,
    redirected,
    availability: ratio(ok.length, calls.length - redirected),
    ...timesOf(ok.map(({ start, end }) => Math.round(((end as number) - start) * 1000))),
  };
}

function ratio(part: number, whole: number): number | null {
  return whole === 0 ? null : part / whole;
}

/** For each acknowledged broadcast, the time until the last read that lacked its value began. */
function stableUs(calls: readonly Operation[]): number[] {
  const sent = succeeded(calls, "broadcast");
  const times = sent.map(() => 0);
  for (const read of succeeded(calls, "read")) {
    const values = new Set(read.result);
    sent.forEach(({ value, start }, i) => {
      if (start < read.start && !values.has(value))
        times[i] = Math.round((read.start - start) * 1000);
    });
  }
  return times;
}
