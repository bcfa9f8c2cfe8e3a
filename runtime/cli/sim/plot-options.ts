/** Reads the options for the plots of `patina sim`: `--label`, `--theory`, `--cdf` and `--over-time`. */
import { compileFunction } from "node:vm";
import { readOneOf } from "../../../sim/scenario/json-reader.ts";
import { seriesLabels } from "../../lab/study/course.ts";
import type { StudyDesign } from "../../lab/study/design.ts";
import { type PlotOptions, usualLabels } from "../../lab/study/plot.ts";
import { usageError } from "../common/exit-codes.ts";
import { asUsage, keyAndText } from "./key-values.ts";

export interface PlotFlags {
  readonly plot?: string;
  readonly label?: readonly string[];
  readonly theory?: readonly string[];
  readonly cdf?: true;
  readonly overTime?: readonly string[];
}

/** @throws CliError (exit 2) */
export function plotOptionsOf(
  flags: PlotFlags,
  { vary, columns, measures }: StudyDesign,
): PlotOptions {
  const keys = Object.keys(vary);
  const series = Object.keys(seriesLabels);
  // Which fields a protocol's state has is known only after its runs.
  const known = (option: string, name: string, names: readonly string[]): string =>
    name.startsWith("state.") ? name : asUsage(() => readOneOf(name, option, names));
  const { cdf = false, overTime = keys.length === 0 && !cdf ? ["all"] : undefined } = flags;
  for (const name of overTime ?? []) known("--over-time", name, ["all", ...series]);
  const labels = (flags.label ?? []).map((word) => {
    const [name, text] = keyAndText("--label", word, "'nodes=cluster size'");
    return [
      known("--label", name, [...keys, ...columns, ...Object.keys(usualLabels)]),
      text,
    ] as const;
  });
  const numeric = keys.filter((key) => vary[key]?.every((value) => typeof value === "number"));
  const drawn = [...measures, ...(overTime ? series : []), ...(cdf ? ["latency"] : [])];
  const theory = (flags.theory ?? []).map((word) => {
    const [name, label] = keyAndText("--theory", word, "'metrics.rounds=log2(nodes)'");
    return { measure: known("--theory", name, drawn), label, at: formula(label, numeric) };
  });
  return { labels: Object.fromEntries(labels), theory, cdf, overTime };
}

const functions = "ln log2 log10 exp sqrt abs min max floor ceil".split(" ");

/** Translates arithmetic into JavaScript. Nothing but numbers, operators and known names gets through. */
function formula(text: string, keys: readonly string[]): (x: number, values: object) => number {
  const tokens = text.match(/\d*\.?\d+(?:e-?\d+)?|[a-z][\w.]*|\*\*|\S/gi) ?? [];
  const code = tokens.map((token) => {
    if (/^\.?\d/.test(token)) return Number(token);
    if (/^[-+*/^(),]|^x$/.test(token)) return token.replace("^", "**");
    asUsage(() => readOneOf(token, "--theory", ["x", ...keys, ...functions]));
    return keys.includes(token)
      ? `values[${JSON.stringify(token)}]`
      : `Math.${token.replace("ln", "log")}`;
  });
  try {
    const at = compileFunction(`return +(${code.join(" ")})`, ["x", "values"]) as ReturnType<
      typeof formula
    >;
    at(1, {});
    return at;
  } catch {
    throw usageError(`--theory: invalid formula: ${text}; for example: 2 * log2(x) + exp(-(x^2))`);
  }
}
