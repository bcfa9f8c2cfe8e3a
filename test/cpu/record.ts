/** The record of what each test file costs: `costs.txt`, which `npm run test:costs` renews. */
import { readFileSync } from "node:fs";
import { join } from "node:path";

export interface Cost {
  /** Includes child processes. */
  readonly cpuSeconds: number;
  /** Measured while other files run, so it is good only for comparing files. */
  readonly wallSeconds: number;
}

export const recordFile = join(import.meta.dirname, "costs.txt");

export function costLine(file: string, { cpuSeconds, wallSeconds }: Cost): string {
  const column = (seconds: number): string => seconds.toFixed(1).padStart(6);
  return `${column(cpuSeconds)} s of CPU in ${column(wallSeconds)} s  ${file}`;
}

/** @param text the record, or a report of `.ci/run` */
export function costsIn(text: string): Map<string, Cost> {
  const lines = text.matchAll(/^(?:took)? *([\d.]+) s of CPU in +([\d.]+) s {2}(\S+)$/gm);
  return new Map(
    lines.map(([, cpu, wall, file = ""]) => [
      file,
      { cpuSeconds: Number(cpu), wallSeconds: Number(wall) },
    ]),
  );
}

export function recordedCosts(): Map<string, Cost> {
  return costsIn(readFileSync(recordFile, "utf8"));
}

/** A report may cover only some files. The others keep their lines, unless they no longer exist. */
export function renewed(record: string, report: string, exists: (file: string) => boolean): string {
  return [...new Map([...costsIn(record), ...costsIn(report)])]
    .filter(([file]) => exists(file))
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([file, cost]) => `${costLine(file, cost)}\n`)
    .join("");
}
