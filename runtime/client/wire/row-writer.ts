/** Rows as lines of CSV or JSON, for `patina query`, the shell, `patina export` and the console. */
import type { Value } from "../../../core/crdt/value.ts";
import { csvQuoted, csvText, toSheetText } from "./csv.ts";
import { exactText } from "./value-text.ts";

/**
 * `csv` quotes only what it must (RFC 4180). `spreadsheet` and `tsv` quote all text and nothing else, which tells "7"
 * from 7, and keep formulas from running.
 */
export type TextFormat = "csv" | "spreadsheet" | "tsv" | "json" | "ndjson";

export interface RowWriter<Row = readonly Value[]> {
  row(row: Row): void;
  end(): void;
}

/**
 * @param header whether the first line names the columns. JSON names them in each row anyway.
 * @param hexBlobs in JSON a BLOB is `{"$blob":"00ff"}`, instead of the API's `[0,255]`.
 */
export function textWriter(
  format: TextFormat,
  columns: readonly string[],
  print: (line: string) => void,
  { header = true, hexBlobs = false } = {},
): RowWriter {
  if (format === "json" || format === "ndjson") {
    const textOf = objectText(columns, hexBlobs);
    if (format === "ndjson") return { row: (row) => print(textOf(row)), end() {} };
    let last: string | null = null;
    return {
      row(row) {
        print(last === null ? "[" : `  ${last},`);
        last = textOf(row);
      },
      end: () => print(last === null ? "[]" : `  ${last}\n]`),
    };
  }
  const delimiter = format === "tsv" ? "\t" : ",";
  const cell = (value: Value): string => {
    if (typeof value !== "string") return value === null ? "" : literalText(value);
    return format === "csv" ? csvText(value) : csvQuoted(toSheetText(value));
  };
  if (header)
    print(
      (format === "csv" ? columns.map(csvText) : uniqueNames(columns).map(sheetName)).join(
        delimiter,
      ),
    );
  return { row: (row) => print(row.map(cell).join(delimiter)), end() {} };
}

function sheetName(column: string): string {
  const name = toSheetText(column);
  return /^$|^\s|\s$|[",;|\t\r\n]/.test(name) ? csvQuoted(name) : name;
}

/** Returns a function that writes a row as a JSON object. */
export function objectText(
  columns: readonly string[],
  hexBlobs = false,
): (row: readonly Value[]) => string {
  const keys = uniqueNames(columns).map((name) => JSON.stringify(name));
  const textOf = (value: Value): string =>
    hexBlobs && value instanceof Uint8Array ? `{"$blob":"${hexText(value)}"}` : exactText(value);
  return (row) => `{${row.map((value, i) => `${keys[i]}:${textOf(value)}`).join(",")}}`;
}

/** Formats a value as a SQL literal. */
export function literalText(value: Exclude<Value, string>): string {
  if (value === null) return "NULL";
  return value instanceof Uint8Array ? `x'${hexText(value)}'` : exactText(value);
}

export function hexText(bytes: Uint8Array): string {
  return typeof Buffer === "undefined"
    ? Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("")
    : Buffer.from(bytes).toString("hex");
}

/** A repeated name gets a suffix, as in a SQLite subquery: `id`, `id:1`. */
export function uniqueNames(columns: readonly string[]): readonly string[] {
  const taken = new Set(columns);
  return columns.map((name, i) => {
    if (columns.indexOf(name) === i) return name;
    let n = 1;
    while (taken.has(`${name}:${n}`)) n++;
    taken.add(`${name}:${n}`);
    return `${name}:${n}`;
  });
}
