/** The results of an experiment, and the part of them that a shard has. */
import type { Claim } from "./claim.ts";
import type { Experiment, Flat, Size } from "./experiment.ts";

/** What is run. */
export interface Plan {
  readonly experiment: string;
  readonly size: Size;
  readonly seed: string;
}

/** The code that computed the rows. Files of earlier releases may lack every member. */
export interface Source {
  /** The version, and a hash of the code. */
  readonly patina?: string;
  /** Absent where Patina did not run from a clone. */
  readonly commit?: string;
  /** The sources differed from that commit. */
  readonly modified?: true;
  /** For rows whose run recorded no commit: the commit that last changed them. Older code may have computed them. */
  readonly publishedIn?: string;
}

export interface Results extends Plan {
  /** The command that repeats it. */
  readonly command: string;
  readonly run: Source & { readonly node: string; readonly cpuSeconds: number };
  readonly claims: readonly Claim[];
  readonly summary: object;
  /** Cells and what was measured in them, in the order of the cells. */
  readonly rows: readonly Flat[];
}

/** A cell that was run. */
export interface Done {
  /** The cell's place in the list of all. */
  readonly index: number;
  readonly cpuSeconds: number;
  readonly row: Flat;
}

export interface Shard extends Plan, Source {
  readonly shard: { readonly index: number; readonly of: number; readonly node: string };
  readonly done: readonly Done[];
}

export function commandOf({ experiment, size, seed }: Plan): string {
  const quick = size === "quick" ? " --quick" : "";
  return `patina experiment run ${experiment}${quick} --seed ${seed}`;
}

/** @param done of every cell, in any order. */
export function resultsOf(
  experiment: Experiment,
  plan: Plan,
  done: readonly Done[],
  ranOn: Source & { readonly node: string },
): Results {
  const ordered = done.toSorted((a, b) => a.index - b.index);
  const rows = ordered.map(({ row }) => row);
  const summary = experiment.summarise(rows);
  const cpuSeconds = ordered.reduce((sum, each) => sum + each.cpuSeconds, 0);
  return {
    ...plan,
    command: commandOf(plan),
    run: { ...ranOn, cpuSeconds: Math.round(cpuSeconds * 10) / 10 },
    claims: experiment.claims(summary, plan.size),
    summary,
    rows,
  };
}

/** Recomputes everything that is derived from the rows. */
export function recomputed(experiment: Experiment, results: Results): Results {
  const { experiment: name, size, seed, run, rows } = results;
  const plan = { experiment: name, size, seed };
  const summary = experiment.summarise(rows);
  const claims = experiment.claims(summary, size);
  return { ...plan, command: commandOf(plan), run, claims, summary, rows };
}

/** One row per line, so that two results can be compared line by line. */
export function resultsText(results: Results): string {
  const { rows, ...head } = results;
  const lines = rows.map((row) => `    ${JSON.stringify(row)}`).join(",\n");
  return `${JSON.stringify(head, null, 2).slice(0, -2)},\n  "rows": [\n${lines}\n  ]\n}\n`;
}

/** RFC 4180, with a header. */
export function csvText(rows: readonly Flat[]): string {
  const columns = [...new Set(rows.flatMap((row) => Object.keys(row)))];
  const lines = rows.map((row) => columns.map((column) => csvCell(row[column] ?? "")).join(","));
  return [columns.join(","), ...lines, ""].join("\n");
}

function csvCell(value: string | number | boolean): string {
  const text = String(value);
  return /[",\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
}
