/** Finds the format of a file, by its content and its name, and opens it as the source of an import. */
import { usageError } from "../common/exit-codes.ts";
import type { Input } from "./input.ts";
import type { Format, Opening, Source } from "./source.ts";

/** @throws CliError */
export async function openSource(format: Format, opening: Opening): Promise<Source> {
  const { input, flags } = opening;
  if (flags.schemaFile !== undefined && format !== "pg_dump")
    throw usageError(
      "--schema-file is for the output of pg_dump; patina schema show prints any schema",
    );
  switch (format) {
    case "pg_dump":
    case "sqlite":
    case "sql":
      if (flags.type !== undefined || flags.allText === true)
        throw usageError(
          `--type and --all-text are for CSV and JSON; ${input.name} has types of its own`,
        );
      if (flags.key !== undefined) input.note("--key is ignored; the tables keep their own keys");
      return await (await import("./database/database-source.ts")).openDatabase(format, opening);
    default:
      return await (await import("./table-source.ts")).openTable(format, opening);
  }
}

const saveAsCsv = "save the sheet as CSV, and import that";
const restore = "convert it with pg_restore -f dump.sql, and import that";
const unpack = "unpack it, or pipe its content to standard input";

/** By their first bytes, read as Latin-1. */
const binaryFiles: readonly (readonly [start: string, what: string])[] = [
  ["\xd0\xcf\x11\xe0", `an Excel workbook (.xls) or another Office file; ${saveAsCsv}`],
  ["PK\x03\x04", `a ZIP archive; ${unpack}`],
  ["\x28\xb5\x2f\xfd", `compressed with zstd; ${unpack}`],
  ["\xfd7zXZ", `compressed with xz; ${unpack}`],
  ["BZh91AY", `compressed with bzip2; ${unpack}`],
  ["PAR1\x15", "a Parquet file; convert it to CSV or NDJSON"],
  ["%PDF-", "a PDF document; import the data as CSV or JSON"],
  ["PGDMP", `in pg_dump's custom format; ${restore}`],
  ["toc.dat\0", `in pg_dump's tar format; ${restore}`],
  ["\xff\xfe\0\0", "UTF-32 text; save it as UTF-8"],
  ["\0\0\xfe\xff", "UTF-32 text; save it as UTF-8"],
];

const sqlStart =
  /^(?:PRAGMA\s+\w+|BEGIN\s*(?:;|TRANSACTION|IMMEDIATE|EXCLUSIVE)|(?:CREATE|DROP)\s+(?:\w+\s+)?(?:TABLE|INDEX|VIEW|TRIGGER)\s|(?:INSERT|REPLACE)\s+(?:OR\s+\w+\s+)?INTO\s|--.*\r?\n|\/\*)/i;

/** Rails removes the first comment from its structure.sql. */
const dumpStart =
  /^(?:(?:--.*)?\r?\n)*(?:-- PostgreSQL database (?:cluster )?dump|\\restrict |SET statement_timeout = 0;)/;

/** @throws CliError for a file that is empty or in no format that can be imported. */
export function formatOf({ head, name, path, encoding }: Input, given?: Format): Format {
  const start = head.toString("latin1");
  if (start.startsWith("SQLite format 3\0")) return "sqlite";
  if (start.startsWith("PK\x03\x04") && /xl\/|\[Content_Types\]|opendocument\.spread/.test(start))
    throw usageError(`${name} is a spreadsheet (.xlsx or .ods); ${saveAsCsv}`);
  const binary = binaryFiles.find(([bytes]) => start.startsWith(bytes));
  if (binary !== undefined) throw usageError(`${name} is ${binary[1]}`);
  if (start.startsWith("ustar", 257)) throw usageError(`${name} is a tar archive; ${unpack}`);
  const text = new TextDecoder(encoding).decode(head).trimStart();
  if ((given ?? "sql") === "sql" && dumpStart.test(text)) return "pg_dump";
  if (given !== undefined) return given;
  if (text === "") throw usageError(`${name} is empty`);
  if (text.slice(0, 200).split("\n")[0]?.includes("\0") === true || /\0{4}/.test(text))
    throw usageError(`${name} is a binary file, not CSV, TSV, JSON, SQL or a SQLite database`);
  if (/^<(?:\?xml|!doctype|html|table)/i.test(text))
    throw usageError(`${name} is HTML or XML; import the data as CSV or JSON`);
  if (/^\{\s*["}]/.test(text)) return "ndjson";
  if (/^\[\s*[{[\]]/.test(text)) return "json";
  const extension = /\.(\w+)(?:\.gz)?$/.exec(path.toLowerCase())?.[1] ?? "";
  if (extension === "csv" || extension === "tsv" || extension === "json") return extension;
  if (extension === "ndjson" || extension === "jsonl") return "ndjson";
  return extension === "sql" || sqlStart.test(text) ? "sql" : "csv";
}
