/** Options and parsers of values that several commands share. */
import { InvalidArgumentError, Option } from "commander";

/** For commands that print rows. */
export function rowFormat(): Option {
  return new Option("--format <FORMAT>", "output format; spreadsheet is CSV with formulas escaped")
    .choices(["table", "csv", "spreadsheet", "json", "ndjson"])
    .default("table");
}

/** The parser of an option that may be repeated. */
export function repeated(text: string, before: readonly string[] = []): string[] {
  return [...before, text];
}

/** The parser of a comma-separated list, as an array. */
export function listItems(text: string, before: readonly string[] = []): string[] {
  return [...before, ...text.split(/\s*,\s*/)];
}

/** The parser of a comma-separated list that the command splits itself. */
export function listText(text: string, before?: string): string {
  return before === undefined || before === text ? text : `${before},${text}`;
}

/** Like `listText`, but later values come first, so that a script can still override an earlier choice. */
export function preferenceList(text: string, before?: string): string {
  return before === undefined ? text : listText(before, text);
}

/** Whether the values of a repeated option add up. */
export function addsUp(option: Option): boolean {
  const parsers: unknown[] = [repeated, listItems, listText, preferenceList];
  return parsers.some((parser) => parser === option.parseArg);
}

/** A parser for a whole number within bounds. `option` is named in the error message. */
export function wholeNumber(option: string, least: number, most: number): (text: string) => number {
  return (text) => {
    const n = /^\d+$/.test(text) ? Number(text) : Number.NaN;
    if (!(n >= least && n <= most)) {
      throw new InvalidArgumentError(`${option} must be an integer from ${least} to ${most}.`);
    }
    return n;
  };
}

export function seconds(option: string): (text: string) => number {
  return (text) => {
    if (!/^\d{1,9}(\.\d{1,9})?$/.test(text)) {
      throw new InvalidArgumentError(`${option} must be a number of seconds, such as 2.5.`);
    }
    return Number(text);
  };
}

export function shardOf(text: string): readonly [shard: number, of: number] {
  const [, i = "", n = ""] = /^(\d{1,6})\/(\d{1,6})$/.exec(text) ?? [];
  const shard = Number(i);
  const of = Number(n);
  if (i === "" || shard < 1 || shard > of) {
    throw new InvalidArgumentError("--shard must be I/N with I from 1 to N, such as 1/4.");
  }
  return [shard, of];
}

export interface ConfigFlags {
  readonly config?: string;
  readonly set?: readonly string[];
}

export function allowIncomplete(): Option {
  return new Option(
    "--allow-incomplete",
    "read what the node has, even if that is not a complete copy of the cluster's data",
  );
}
