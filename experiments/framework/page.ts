/** The page of one experiment: its template with the placeholders filled from its results. */
import { claimList } from "./claim.ts";
import type { Experiment } from "./experiment.ts";
import type { Results, Source } from "./results.ts";

const gap = /\{\{([\w.-]+)\}\}/g;

/**
 * `{{name}}` stands for a value of the experiment's; `{{claims}}` and `{{run}}` for what every page
 * has.
 * @throws Error naming a placeholder without a value, or a value without a placeholder.
 */
export function pageOf(experiment: Experiment, template: string, results: Results): string {
  const { command, run, rows } = results;
  const values: Record<string, string> = {
    ...experiment.values(results.summary),
    claims: claimList(results.claims),
    runs: String(rows.length),
    run: [
      "```",
      `npx ${command}`,
      "```",
      "",
      `${profileText(experiment)} ${sourceText(run)}`,
      `${rows.length} runs, ${duration(run.cpuSeconds)} of CPU time, Node.js ${run.node}. ` +
        "[results.json](results.json) · [results.csv](results.csv) · [run.ts](run.ts)",
    ].join("\n"),
  };
  const used = new Set(["runs"]);
  const page = template.replaceAll(gap, (_, name: string) => {
    const value = values[name];
    if (value === undefined)
      throw new Error(`${experiment.name}: no value for the placeholder {{${name}}}`);
    used.add(name);
    return value;
  });
  const idle = Object.keys(values).filter((name) => !used.has(name));
  if (idle.length > 0) throw new Error(`${experiment.name}: no placeholder for ${idle.join(", ")}`);
  return page;
}

export function profileText({ profiles }: Experiment): string {
  if (profiles.length === 0) return "No profile applies, since no membership runs.";
  const names = profiles.map((profile) => `\`${profile}\``).join(" and ");
  return `${profiles.length === 1 ? "Profile" : "Profiles"}: ${names}.`;
}

export function sourceText({ patina, commit, modified, publishedIn }: Source): string {
  const named = (hash: string): string => `commit \`${hash.slice(0, 8)}\``;
  if (commit !== undefined)
    return `Measured at ${named(commit)}${modified === true ? ", with uncommitted changes" : ""}.`;
  if (patina !== undefined) return `Measured with Patina ${patina}.`;
  if (publishedIn === undefined) return "The run recorded no commit.";
  return `The run recorded no commit: its rows are from ${named(publishedIn)} or earlier, and later code may give others.`;
}

function duration(seconds: number): string {
  return seconds < 90 ? `${Math.round(seconds)} s` : `${(seconds / 60).toFixed(1)} min`;
}

/** A Markdown table; the first row is its head. Numbers are right-aligned. */
export function markdownTable(rows: readonly (readonly string[])[]): string {
  const [head = [], ...body] = rows;
  const line = (cells: readonly string[]): string => `| ${cells.join(" | ")} |`;
  const rule = head.map((_, i) => (i === 0 ? "---" : "---:"));
  return [line(head), line(rule), ...body.map(line)].join("\n");
}
