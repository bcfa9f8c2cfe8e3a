/** What is varied, and the results as the lines of a plot. */
import type { Estimate } from "../../runtime/lab/plot/statistics.ts";
import type { Verdicts } from "./history.ts";

export type Cell = Readonly<{
  rule: "stamp" | "counter";
  delayMs: number;
  skewMs: number;
  rows: number;
  seed: string;
}>;

export type Row = Readonly<Record<keyof Verdicts, number>>;

export interface Line {
  readonly rule: Cell["rule"];
  readonly delayMs: number;
  readonly skewMs: number;
  /** Share of all rows. */
  readonly contested: Estimate;
  /** Shares of the contested rows. */
  readonly notLatest: Estimate;
  readonly mixed: Estimate;
  readonly busyWon: Estimate;
  /** Share of all rows. */
  readonly disputed: Estimate;
  /** Rows, in all runs. */
  readonly undone: number;
}

export interface Summary {
  readonly lines: readonly Line[];
}

export const delays = [5, 20, 80, 320, 1280];
export const skews = [0, 10, 50, 250, 1000, 5000];
/** Where the other parameter is varied. */
export const middle = { delayMs: 80, skewMs: 10 };

export function linesOf({ lines }: Summary, rule: Cell["rule"], by: "delayMs" | "skewMs"): Line[] {
  const other = by === "delayMs" ? "skewMs" : "delayMs";
  return lines
    .filter((line) => line.rule === rule && line[other] === middle[other])
    .toSorted((a, b) => a[by] - b[by]);
}
