/** Matches the columns of an imported CSV or JSON file with those of a table, and converts the file's cells to table rows. */
import type { Value } from "../../../core/crdt/value.ts";
import { CliError, exitCodes } from "../common/exit-codes.ts";
import { CellReader, type Habits, WrongCell } from "./cell-reader.ts";
import { Conversions } from "./conversions.ts";
import { type Input, wrongAt } from "./input.ts";
import { type Cell, type FileRow, type Line, looseName, nameAt } from "./formats/records.ts";
import type { ImportFlags, Row, Target } from "./source.ts";
import { asStated } from "./stated-types.ts";
import type { Column, TableShape } from "./table-shape.ts";

export interface Matching {
  readonly input: Input;
  readonly shape: TableShape;
  readonly flags: ImportFlags;
  /** The file's column names. For JSON, the list grows as new keys are read. */
  readonly names: readonly string[];
  readonly habitsOf: (place: number) => Habits;
}

interface Field {
  readonly place: number;
  readonly column: Column;
  readonly reader: CellReader;
  readonly conversions: Conversions;
}

export function isIgnored(name: string, { ignore }: ImportFlags): boolean {
  return ignore?.split(",").some((one) => looseName(one) === looseName(name)) === true;
}

export class RowMaker {
  readonly fields: Field[] = [];
  /** Whether a row without its key is refused, since a second run could not recognise it. */
  needsKey = false;
  readonly #job: Matching;
  /** The positions of the file's columns that have no name. Their cells must be empty. */
  readonly #unnamed: number[] = [];
  readonly #targets = new Map<string, Target>();
  #matched = 0;

  /** @throws CliError */
  constructor(job: Matching) {
    this.#job = job;
    this.#match(job.input.name);
  }

  /** @throws CliError */
  rowOf({ line, cells }: FileRow): Row {
    const { input, names, flags } = this.#job;
    const file = input.name;
    if (cells.length > this.#matched) this.#match(`${file}, line ${line}`);
    for (const place of this.#unnamed) {
      const name = nameAt(names, place);
      if ((cells[place] ?? null) !== null)
        throw wrongAt(
          file,
          line,
          `the header has no name here (--ignore ${name} leaves it out)`,
          name,
        );
    }
    const values: Value[] = [];
    let omitted = "";
    for (const { place, column, reader, conversions } of this.fields) {
      const cell = cells[place];
      const isEmpty = cell === undefined || cell === null;
      if (isEmpty && column.isKey && this.needsKey)
        throw wrongAt(file, line, "the key is empty", nameAt(names, place));
      const takesDefault = column.hasDefault && (cell === undefined || column.isNotNull);
      if (isEmpty && (takesDefault || (cell === undefined && flags.onConflict === "update"))) {
        omitted += `${place},`;
        if (cell === null) input.note(`empty cells of column ${column.name} get its default`);
        continue;
      }
      const value = this.#read(reader, cell, line, place);
      const converted = isEmpty ? null : conversions.add(cell, value);
      if (converted !== null) input.note(converted, line, nameAt(names, place));
      values.push(value);
    }
    if (values.length === 0) throw wrongAt(file, line, "the row has no values");
    return { target: this.#targets.get(omitted) ?? this.#newTarget(omitted), values, at: line };
  }

  /** Refuses a cell before anything is written. @throws CliError */
  check({ place, reader }: Field, text: string, line: Line): void {
    this.#read(reader, text, line, place);
  }

  #read(reader: CellReader, cell: Cell, line: Line, place: number): Value {
    try {
      return reader.read(cell ?? null);
    } catch (error) {
      if (!(error instanceof WrongCell)) throw error;
      throw wrongAt(this.#job.input.name, line, error.message, nameAt(this.#job.names, place));
    }
  }

  #newTarget(omitted: string): Target {
    const { shape } = this.#job;
    const places = omitted.split(",");
    const present = this.fields.filter(({ place }) => !places.includes(String(place)));
    const columns = present.map(({ column }) => column.name);
    const key = shape.columns.filter(({ isKey }) => isKey).map(({ name }) => name);
    const hasKey = key.every((name) => columns.includes(name));
    const target = { table: shape.name, columns, key: hasKey ? key : [] };
    if (this.#targets.size >= 1000) this.#targets.clear();
    this.#targets.set(omitted, target);
    return target;
  }

  #match(where: string): void {
    const { input, names, shape, flags, habitsOf } = this.#job;
    const unknown: string[] = [];
    this.#targets.clear();
    for (; this.#matched < names.length; this.#matched++) {
      const place = this.#matched;
      const name = nameAt(names, place);
      if (isIgnored(name, flags)) continue;
      const column =
        shape.columns.find((one) => one.name.toLowerCase() === name.toLowerCase()) ??
        shape.columns.find((one) => looseName(one.name) === looseName(name));
      if (column === undefined) {
        if (names[place] === "") this.#unnamed.push(place);
        else unknown.push(name);
      } else if (this.fields.some((field) => field.column === column)) {
        throw new CliError(
          exitCodes.failure,
          `${where}: two columns are named ${name}; rename one`,
        );
      } else if (column.isGenerated) {
        input.note(`column ${name} is skipped, because the table computes it`);
      } else {
        const reader = new CellReader(asStated(column, flags), habitsOf(place), flags);
        this.fields.push({ place, column, reader, conversions: new Conversions(column.type) });
      }
    }
    if (unknown.length === 0) return;
    const advice =
      this.fields.length === 0
        ? "if the file has no header, use --header-line 0"
        : `--ignore '${unknown.join(",")}' leaves ${unknown.length === 1 ? "it" : "them"} out`;
    const has = shape.columns.map(({ name }) => name).join(", ");
    throw new CliError(
      exitCodes.failure,
      `${where}: table ${shape.name} has no column ${unknown.join(", ")}; it has ${has} (${advice})`,
    );
  }
}
