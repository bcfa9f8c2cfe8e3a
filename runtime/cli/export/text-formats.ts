/** The text formats of an export. Each writes a value so that `patina import` reads the same value of the same type. */
import { isReal, type Value } from "../../../core/crdt/value.ts";
import { toSheetText } from "../../service/csv.ts";
import { valueText } from "../../service/value-text.ts";
import { quoteName, quoteText } from "../../sqlite/text/quoting.ts";
import type { ExportPlan } from "./export-plan.ts";
import type { TableRow } from "./read-tables.ts";

export interface TextFormat {
  readonly head: string;
  row(row: TableRow, isFirst: boolean): string;
  readonly tail: string;
}

export const textFormats = {
  sql,
  csv: (plan) => delimited(plan, ","),
  tsv: (plan) => delimited(plan, "\t"),
  json: () => ({
    head: "[",
    row: (row, isFirst) => `${isFirst ? "" : ","}\n  ${jsonObject(row)}`,
    tail: "\n]\n",
  }),
  ndjson: () => ({ head: "", row: (row) => `${jsonObject(row)}\n`, tail: "" }),
} satisfies Record<string, (plan: ExportPlan) => TextFormat>;

function sql({ before, after }: ExportPlan): TextFormat {
  const lines = (statements: readonly string[]): string =>
    statements.map((statement) => `${statement};\n`).join("");
  return {
    // Merged rows may break constraints (docs/merging.md), and are exported as they are.
    head: lines([
      "PRAGMA foreign_keys = OFF",
      "PRAGMA ignore_check_constraints = ON",
      "BEGIN",
      ...before,
    ]),
    row: ([{ name, columns }, values]) =>
      `INSERT INTO ${quoteName(name)} (${columns.map(quoteName).join(",")}) VALUES (${values.map(sqlLiteral).join(",")});\n`,
    tail: lines([...after, "COMMIT", "PRAGMA ignore_check_constraints = OFF"]),
  };
}

export function sqlLiteral(value: Value): string {
  if (value === null) return "NULL";
  if (value instanceof Uint8Array) return `x'${hex(value)}'`;
  if (typeof value !== "string") return numberText(value);
  // SQL text ends at a NUL, and the sqlite3 shell drops a carriage return at the end of a line.
  const isPlain = !value.includes("\0") && !value.includes("\r");
  return isPlain ? quoteText(value) : `CAST(x'${hex(Buffer.from(value))}' AS TEXT)`;
}

/** All text is quoted, and nothing else: that tells "7" from 7, and "" from NULL. Names are quoted only if they must be. */
function delimited({ tables }: ExportPlan, delimiter: string): TextFormat {
  const names = (tables[0]?.columns ?? []).map(toSheetText);
  const header = names.map((name) => (/^$|^\s|\s$|[",;|\t\r\n]/.test(name) ? quoted(name) : name));
  return {
    head: `${header.join(delimiter)}\n`,
    row: ([, values]) => `${values.map(cell).join(delimiter)}\n`,
    tail: "",
  };
}

function cell(value: Value): string {
  if (typeof value === "string") return quoted(toSheetText(value));
  return value === null ? "" : sqlLiteral(value);
}

function quoted(text: string): string {
  return `"${text.replaceAll('"', '""')}"`;
}

function jsonObject([{ columns }, values]: TableRow): string {
  const members = values.map((value, i) => `${JSON.stringify(columns[i])}:${jsonValue(value)}`);
  return `{${members.join(",")}}`;
}

function jsonValue(value: Value): string {
  if (value instanceof Uint8Array) return `{"$blob":"${hex(value)}"}`;
  return isReal(value) ? numberText(value) : valueText(value);
}

/** A number too large for a double is read as infinity, in SQL and in JSON. */
function numberText(value: Value): string {
  if (!isReal(value) || Number.isFinite(value.real)) return valueText(value);
  return value.real > 0 ? "1e999" : "-1e999";
}

function hex(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("hex");
}
