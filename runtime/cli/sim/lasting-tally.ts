/** Counts how a protocol fared in the simulated runs with a lasting fault: one that leaves some nodes broken to the end. */
import { type LastingFault, lastingFaults, lastingTexts } from "../../../sim/module/tolerance.ts";
import { formatCount, plural } from "../common/format.ts";
import type { Paint } from "../common/terminal.ts";

interface Count {
  readonly runs: number;
  readonly passed: number;
  /** How many runs failed only under this fault, which the module does not claim to tolerate. */
  readonly stopped: number;
  /** One of the runs that `stopped` counts. */
  readonly example?: { readonly detail: string; readonly repro: string };
}

export type LastingCounts = Readonly<Partial<Record<LastingFault, Count>>>;

export function addLasting(a: LastingCounts = {}, b: LastingCounts = {}): LastingCounts {
  const entries = lastingFaults.flatMap((fault) => {
    const parts = [a[fault], b[fault]].filter((part) => part !== undefined);
    if (parts.length === 0) return [];
    const sum = (key: "runs" | "passed" | "stopped") =>
      parts.reduce((all, one) => all + one[key], 0);
    // The choice must not depend on the order of the runs.
    const [example] = parts
      .flatMap((part) => part.example ?? [])
      .sort((x, y) => x.repro.length - y.repro.length || (x.repro < y.repro ? -1 : 1));
    const counts = { runs: sum("runs"), passed: sum("passed"), stopped: sum("stopped") };
    return [[fault, { ...counts, ...(example && { example }) }]];
  });
  return Object.fromEntries(entries);
}

export function lastingLines(counts: LastingCounts | undefined, paint: Paint): string[] {
  const all = Object.entries(counts ?? {}) as [LastingFault, Count][];
  const lines = all.flatMap(([fault, { runs, passed, stopped, example }]) => {
    const where = `of ${plural(runs, "run")} in which nodes stay ${lastingTexts[fault]}`;
    if (example === undefined) return [`${fault}: passed ${formatCount(passed)} ${where}`];
    const verdict = `${fault}: not tolerated in ${formatCount(stopped)} ${where}`;
    return [paint("yellow", verdict), `  ${example.detail}`, `  see: ${example.repro}`];
  });
  if (all.every(([, { stopped }]) => stopped === 0)) return lines;
  return [
    ...lines,
    'this is a failure only if the module declares it, as with tolerates: "minority"',
  ];
}
