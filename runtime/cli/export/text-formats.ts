/** The text formats of an export. Each writes a value so that `patina import` reads the same value of the same type. */
import { getOrAdd } from "../../../core/base/get-or-add.ts";
import type { Value } from "../../../core/crdt/value.ts";
import { literalText, type RowWriter, textWriter } from "../../client/wire/row-writer.ts";
import { quoteName, quoteText } from "../../../core/sql/quoting.ts";
import type { ExportedTable, ExportPlan } from "./export-plan.ts";
import type { TableRow } from "./read-tables.ts";

export type ExportFormat = "sql" | "csv" | "tsv" | "json" | "ndjson";

export function exportWriter(
  format: ExportFormat,
  { before, tables, after }: ExportPlan,
  print: (line: string) => void,
): RowWriter<TableRow> {
  if (format !== "sql") {
    const dialect = format === "csv" ? "spreadsheet" : format;
    const writer = textWriter(dialect, tables[0]?.columns ?? [], print, { hexBlobs: true });
    return { ...writer, row: ([, values]) => writer.row(values) };
  }
  const put = (...statements: readonly string[]): void =>
    statements.forEach((sql) => print(`${sql};`));
  // Merged rows may break constraints (docs/develop/merging.md), and are exported as they are.
  put("PRAGMA foreign_keys = OFF", "PRAGMA ignore_check_constraints = ON", "BEGIN", ...before);
  const intos = new Map<ExportedTable, string>();
  return {
    row([table, values]) {
      const into = getOrAdd(intos, table, () => intoOf(table));
      print(`${into} VALUES (${values.map(sqlLiteral).join(",")});`);
    },
    end: () => put(...after, "COMMIT", "PRAGMA ignore_check_constraints = OFF"),
  };
}

export function intoOf({ name, columns }: ExportedTable): string {
  return `INSERT INTO ${quoteName(name)} (${columns.map(quoteName).join(",")})`;
}

function sqlLiteral(value: Value): string {
  if (typeof value !== "string") return literalText(value);
  // SQL text ends at a NUL, and the sqlite3 shell drops a carriage return at the end of a line.
  const isPlain = !value.includes("\0") && !value.includes("\r");
  return isPlain ? quoteText(value) : `CAST(${literalText(Buffer.from(value))} AS TEXT)`;
}
