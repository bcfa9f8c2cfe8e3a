/** Parses `--set KEY=VALUE`, `--vary KEY=A,B,…` and `--variant NAME=JSON`. A value is JSON, or else text. */
import { readBoolean, readString, ScenarioError } from "../../../sim/scenario/json-reader.ts";
import { checkApart } from "../../lab/study/design.ts";
import type { Changes } from "../../lab/study/change.ts";
import { usageError } from "../common/exit-codes.ts";

export interface Variant {
  readonly name: string;
  readonly changes: Changes;
  /** The variant's own values for `--use` and `--baseline`. */
  readonly flags: { readonly use?: string; readonly baseline?: boolean };
}

/** @throws CliError (exit 2) */
export function readChanges(flags: {
  readonly set?: readonly string[];
  readonly vary?: readonly string[];
  readonly variant?: readonly string[];
  readonly nodes?: unknown;
}): {
  readonly set: Changes;
  readonly vary: Record<string, unknown[]>;
  readonly variants: Variant[];
} {
  const set = (flags.set ?? []).map((word) => {
    const [key, text] = keyAndText("--set", word, "network.loss=0.1");
    return [key, valueOf(text, `--set ${word}`)] as const;
  });
  const vary = (flags.vary ?? []).map((word) => {
    const [key, text] = keyAndText("--vary", word, "network.loss=0,0.1,0.3");
    return [key, split(text).map((one) => valueOf(one, `--vary ${word}`))] as const;
  });
  const keys = [...set, ...vary].map(([key]) => key);
  if (flags.nodes !== undefined) keys.unshift("nodes");
  const variants = asUsage(() => (flags.variant ?? []).map(readVariant));
  asUsage(() => checkApart(keys));
  for (const { changes } of variants)
    asUsage(() => checkApart([...keys, "variant", ...Object.keys(changes)]));
  if (variants.length > 0) vary.push(["variant", variants.map(({ name }) => name)]);
  return { set: Object.fromEntries(set), vary: Object.fromEntries(vary), variants };
}

function readVariant(word: string): Variant {
  const example = `'far={"network.latencyMs":80}'`;
  const [name, text] = keyAndText("--variant", word, example);
  if (!text.trim().startsWith("{"))
    throw usageError(`--variant ${word}: the value must be a JSON object, as in ${example}`);
  const { use, baseline, ...changes } = valueOf(text, `--variant ${name}`) as Changes;
  const flags = {
    ...(use !== undefined && { use: readString(use, `--variant ${name}: use`) }),
    ...(baseline !== undefined && {
      baseline: readBoolean(baseline, `--variant ${name}: baseline`),
    }),
  };
  return { name, changes, flags };
}

export function asUsage<T>(work: () => T): T {
  try {
    return work();
  } catch (error) {
    throw error instanceof ScenarioError ? usageError(error.message) : error;
  }
}

/** The argument that `--set` parses as this value. */
export function setWord(key: string, value: unknown): string {
  const isPlain = typeof value === "string" && /^[a-z][\w./-]*$/i.test(value);
  return `${key}=${isPlain && valueOf(value, key) === value ? value : JSON.stringify(value)}`;
}

export function keyAndText(option: string, word: string, example: string): [string, string] {
  const at = word.indexOf("=");
  if (at < 1)
    throw usageError(`${option} ${word}: invalid format; for example: ${option} ${example}`);
  return [word.slice(0, at).trim(), word.slice(at + 1)];
}

/** Splits at the commas outside brackets and quotes. */
function split(text: string): string[] {
  const parts = [""];
  let depth = 0;
  for (const [token] of text.matchAll(/"(?:[^"\\]|\\.)*"|./gs)) {
    if (token === "[" || token === "{") depth++;
    else if (token === "]" || token === "}") depth--;
    if (token === "," && depth === 0) parts.push("");
    else parts[parts.length - 1] += token;
  }
  return parts;
}

function valueOf(given: string, where: string): unknown {
  const text = given.trim();
  if (text === "") throw usageError(`${where}: a value is empty`);
  if (/^-?\.\d+$/.test(text)) return Number(text);
  try {
    return JSON.parse(text);
  } catch {
    if (!/^["[{]/.test(text)) return text;
    throw usageError(`${where}: ${text} is not JSON; put the entire argument in single quotes`);
  }
}
