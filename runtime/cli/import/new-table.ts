/** Designs the table that `patina import --create` makes for a CSV or JSON file, from a survey of all its rows. */
import { valueText } from "../../client/wire/value-text.ts";
import { quoteName } from "../../../core/sql/quoting.ts";
import { usageError } from "../common/exit-codes.ts";
import { isSmallInteger } from "./numbers.ts";
import { type Cell, type Line, looseName } from "./formats/records.ts";
import type { SchemaObject } from "./source.ts";
import type { Column, TableShape } from "./table-shape.ts";

/** Of ids that do not ascend, this many are compared with each other. */
const maxRemembered = 200_000;

/** Tells in bounded memory whether a column can be the key. */
export class KeyCheck {
  /** Why the column cannot be the key; null if no reason has been found. */
  #flaw: string | null = null;
  #seen: Set<string | number> | null = new Set();
  /** Null once the values have failed to ascend. */
  #last: string | null = "";

  add(cell: Cell, line: Line): void {
    if (this.#flaw !== null) return;
    const value = typeof cell === "object" && cell !== null ? cell.value : (cell ?? "");
    const text = typeof value === "string" ? value.trim() : valueText(value);
    if (text === "") this.#flaw = `it is empty on line ${line}`;
    const [last, seen] = [this.#last, this.#seen];
    const ascends = last !== null && (text.length - last.length || (text > last ? 1 : 0)) > 0;
    this.#last = ascends ? text : null;
    if (seen === null) return;
    const { size } = seen;
    if (seen.add(isSmallInteger(text) ? Number(text) : text).size === size)
      this.#flaw ??= `line ${line} repeats a value`;
    if (size >= maxRemembered) this.#seen = null;
  }

  get flaw(): string | null {
    const isChecked = this.#seen !== null || this.#last !== null;
    return this.#flaw ?? (isChecked ? null : "there are too many rows to check that it is unique");
  }
}

export interface NewColumn {
  readonly name: string;
  readonly type: string;
}

/** @param given `--key`. @param id the check of the column named id. @throws CliError */
export function newTable(
  name: string,
  found: readonly NewColumn[],
  given: string | undefined,
  id: KeyCheck,
): { readonly shape: TableShape; readonly object: SchemaObject } {
  const named = (wanted: string): NewColumn | undefined =>
    found.find((column) => looseName(column.name) === looseName(wanted));
  const notes: string[] = [];
  const all = [...found];
  const key = (given?.split(",") ?? []).map((wanted) => {
    const column = named(wanted);
    if (column !== undefined) return column;
    const names = found.map((one) => one.name).join(", ");
    throw usageError(`--key: no such column: ${wanted}; the file has ${names}`);
  });
  const idColumn = named("id");
  if (key.length === 0 && idColumn !== undefined && id.flaw === null) key.push(idColumn);
  if (key.length === 0) {
    let rownum = "rownum";
    while (named(rownum) !== undefined) rownum += "2";
    all.push({ name: rownum, type: "INTEGER" });
    key.push(all.at(-1) as NewColumn);
    const why = idColumn === undefined ? "" : ` ${idColumn.name} is not the key: ${id.flaw}.`;
    notes.push(
      `${name}: added the primary key ${rownum}, which the node fills.${why} Use --key to name another.`,
    );
  }
  const columns = all.map((column): Column => {
    const isKey = key.includes(column);
    const type = isKey && column.type === "" ? "BLOB" : column.type;
    return {
      name: column.name,
      type,
      isKey,
      isNotNull: isKey,
      hasDefault: false,
      isGenerated: false,
    };
  });
  const lines = columns.map(({ name: column, type, isKey }) =>
    `${quoteName(column)} ${type}${isKey ? " NOT NULL" : ""}`.trimEnd(),
  );
  lines.push(`PRIMARY KEY (${key.map((column) => quoteName(column.name)).join(", ")})`);
  const sql = `CREATE TABLE ${quoteName(name)} (\n  ${lines.join(",\n  ")}\n)`;
  return { shape: { name, columns }, object: { name, sql, notes } };
}
