/** The rows of an imported CSV or JSON file, before they are matched with a table. */
import { shellQuoted } from "../../../../core/base/shell-word.ts";
import type { Value } from "../../../../core/crdt/value.ts";

/** A value whose type the file states: a JSON value, a BLOB, or a CSV cell that was quoted to mark it as text. */
export interface Typed {
  readonly value: Exclude<Value, null>;
  /** A number or a BLOB as written, which is what a TEXT column gets. */
  readonly digits?: string;
  /** Text as written, with the apostrophe that an export puts before a formula. */
  readonly written?: string;
  /** Text that stays text in a column of numbers. */
  readonly isLiteral?: true;
  /** The text is that of a JSON array or object. */
  readonly isJson?: true;
}

/** A string has no type yet. `undefined` is a key that a JSON object lacks. */
export type Cell = string | Typed | null | undefined;

/** What follows the word "line" in a message: a number, or "1, row 7" where JSON rows share a line. */
export type Line = number | `${number}, row ${number}`;

export interface FileRow {
  readonly line: Line;
  readonly cells: readonly Cell[];
}

export interface Records {
  /** The names of the cells. In JSON the list grows as new keys are read. */
  readonly names: readonly string[];
  readonly facts: readonly (readonly [name: string, value: string])[];
  readonly notes: readonly string[];
  /** The line of a header that looks like the rows below it. */
  readonly doubtfulHeaderLine?: number | null;
  /** Null for JSON. */
  readonly delimiter: string | null;
  /** Each call reads from the start. @throws CliError */
  read(): AsyncGenerator<readonly FileRow[]>;
}

/** Larger rows would not fit into a request. */
export const maxRowBytes = 48 * 1024 * 1024;

/** Names match regardless of case, spaces, hyphens and underscores. */
export function looseName(name: string): string {
  return name
    .normalize("NFKC")
    .toLowerCase()
    .replace(/[\s_-]+/g, "");
}

/** What a column of the file is called in options and messages. */
export function nameAt(names: readonly string[], place: number): string {
  return names[place] || `column${place + 1}`;
}

export function shownText(text: string): string {
  return JSON.stringify(text.length > 60 ? `${text.slice(0, 60)}…` : text);
}

/** The `--type` option for a column, as the user would type it. */
export function typeOption(column: string, type: string): string {
  const pair = `${column}=${type}`;
  return `--type ${/^\w+$/.test(column) ? pair : shellQuoted(pair)}`;
}
