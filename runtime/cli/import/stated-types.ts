/** Applies the column types that the user states with `patina import --type` and `--all-text`, in place of detected ones. */
import { usageError } from "../common/exit-codes.ts";
import { kindOf } from "./cell-reader.ts";
import { type Cell, looseName, nameAt, type Records } from "./formats/records.ts";
import type { ImportFlags } from "./source.ts";
import { type Column, unknownType } from "./table-shape.ts";

const types = ["TEXT", "INTEGER", "REAL", "NUMERIC", "BOOLEAN", "DATE", "DATETIME", "BLOB"];

/** @throws CliError */
function pairsOf({ type: given = [] }: ImportFlags): { name: string; type: string }[] {
  return given
    .flatMap((list) => list.split(/(?<==\s*\w+\s*),/))
    .map((pair) => {
      const [, name = "", type = ""] = /^(.+)=\s*(\w+)\s*$/.exec(pair) ?? [];
      if (types.includes(type.toUpperCase())) return { name, type: type.toUpperCase() };
      throw usageError(`--type ${pair}: expected COLUMN=TYPE, with one of ${types.join(", ")}`);
    });
}

/** @throws CliError */
export function statedType(column: string, flags: ImportFlags): string | undefined {
  const pair = pairsOf(flags).findLast(({ name }) => looseName(name) === looseName(column));
  return pair?.type ?? (flags.allText === true ? "TEXT" : undefined);
}

/** @throws CliError if `--type` names another column than these. */
export function checkStatedNames(columns: readonly string[], flags: ImportFlags): void {
  for (const { name } of pairsOf(flags)) {
    if (!columns.some((column) => looseName(column) === looseName(name)))
      throw usageError(`--type: no such column: ${name}; there are ${columns.join(", ")}`);
  }
}

/** The column as its cells are to be read. @throws CliError if it would convert them to another type again. */
export function asStated(column: Column, flags: ImportFlags): Column {
  const type = statedType(column.name, flags) ?? column.type;
  const [has, wanted] = [kindOf(column.type), kindOf(type)];
  const isOpen = has === "any" || column.type === unknownType;
  if (isOpen || has === wanted || (has === "text" && wanted === "date")) return { ...column, type };
  throw usageError(
    `column ${column.name} is ${column.type}, not ${type}; --type and --all-text do not change a table that exists`,
  );
}

/** Where a number or a date is asked for, JSON strings and quoted cells are read like any other cell. */
export function withStatedTypes(records: Records, flags: ImportFlags): Records {
  if (pairsOf(flags).length === 0) return records;
  const isParsed: boolean[] = [];
  const plain = (cell: Cell, place: number): Cell => {
    if (typeof cell !== "object" || typeof cell?.value !== "string") return cell;
    isParsed[place] ??= !/TEXT|BLOB/.test(
      statedType(nameAt(records.names, place), flags) ?? "TEXT",
    );
    return isParsed[place] ? cell.value : cell;
  };
  return {
    ...records,
    async *read() {
      for await (const rows of records.read())
        yield rows.map(({ line, cells }) => ({ line, cells: cells.map(plain) }));
    },
  };
}
