/** Examines the rows of a CSV or JSON file before any is imported, to infer column types and the format of numbers and dates. */
import { CliError } from "../common/exit-codes.ts";
import type { Habits } from "./cell-reader.ts";
import { ColumnSurvey } from "./column-survey.ts";
import { KeyCheck } from "./new-table.ts";
import { type FileRow, looseName, nameAt, type Records } from "./formats/records.ts";
import type { ImportFlags, Opening } from "./source.ts";
import { statedType } from "./stated-types.ts";

/** How much of a file is looked at before the first row goes to a table that exists. */
const sampleChunks = 4;

type Rows = AsyncIterable<readonly FileRow[]>;

export class Survey {
  rows = 0;
  last: FileRow | null = null;
  readonly id = new KeyCheck();
  readonly #columns: ColumnSurvey[] = [];
  readonly #lookalikes: (string | null)[] = [];
  readonly #records: Records;
  readonly #flags: ImportFlags;
  readonly #isForTypes: boolean;

  constructor(records: Records, flags: ImportFlags, isForTypes: boolean) {
    this.#records = records;
    this.#flags = flags;
    this.#isForTypes = isForTypes;
  }

  at(place: number): ColumnSurvey {
    return (this.#columns[place] ??= new ColumnSurvey(this.#flags));
  }

  add(rows: readonly FileRow[]): void {
    const id = this.#records.names.findIndex((name) => looseName(name) === "id");
    for (const { line, cells } of rows) {
      for (let i = 0; i < cells.length; i++) this.at(i).add(cells[i], line, this.#isForTypes);
      if (this.#isForTypes) this.id.add(cells[id], line);
    }
    this.rows += rows.length;
    this.last = rows.at(-1) ?? this.last;
  }

  habitsOf(place: number): Habits {
    const { decimal, dates } = this.#flags;
    const [mark = null] = this.at(place).marks;
    const [order = null] = this.at(place).orders;
    const hasCommas = this.#columns.some(
      ({ marks, odd }, i) => odd === null && marks.has("comma") && !this.#isText(i),
    );
    return {
      mark: decimal ?? mark,
      order: dates === undefined || dates === "text" ? order : dates,
      // Files with semicolons come from countries where the point in 1.234 may well be a thousands separator.
      prefersPoint: this.#records.delimiter !== ";" && !hasCommas,
      isAllDates: this.at(place).isAllDates && !this.#isText(place),
    };
  }

  /** Why a column that reads as numbers or dates may hold something else; null if nothing suggests it. */
  lookalikeAt(place: number): string | null {
    const known = this.#lookalikes[place];
    if (known !== undefined) return known;
    const { isAllDates, lookalikes, filled } = this.at(place);
    const others = this.#columns.filter((_, i) => i !== place);
    const around = {
      // `--decimal comma` says as much as semicolons do.
      delimiter: this.#flags.decimal === "comma" ? ";" : this.#records.delimiter,
      hasPoints: others.some((other) => other.hasDecimals("point")),
      hasCommas: others.some((other) => other.hasDecimals("comma")),
      hasFullYears: others.some((other) => other.isAllDates && other.lookalikes.hasFullYears),
    };
    const why = isAllDates ? lookalikes.ofDates(around) : lookalikes.ofNumbers(filled, around);
    return (this.#lookalikes[place] = why);
  }

  #isText(place: number): boolean {
    const stated = statedType(nameAt(this.#records.names, place), this.#flags);
    return stated === undefined ? this.lookalikeAt(place) !== null : stated === "TEXT";
  }
}

/**
 * A new table's types come from all rows, so that no later value is changed to fit. For a table that exists the first
 * rows are enough, unless they leave open how numbers or dates are written, or `--dates` needs to know which TEXT
 * columns hold only dates.
 */
export async function surveyed(
  records: Records,
  { input, flags }: Opening,
  isNew: boolean,
): Promise<{ readonly survey: Survey; readonly rows: Rows }> {
  const rewritesDates = flags.dates === "dmy" || flags.dates === "mdy";
  if (isNew || rewritesDates) await input.keep();
  let survey = new Survey(records, flags, isNew);
  if (!isNew && !rewritesDates) {
    const rest = records.read();
    const first: (readonly FileRow[])[] = [];
    let failure: unknown = null;
    try {
      while (first.length < sampleChunks) {
        const next = await rest.next();
        if (next.done === true) break;
        if (next.value.length > 0) first.push(next.value);
        survey.add(next.value);
      }
    } catch (error) {
      if (survey.rows === 0) throw beforeWriting(error);
      failure = error;
    }
    const isOpen = records.names.some((_, place) => {
      const { doubt, marks, orders } = survey.at(place);
      return doubt !== null && marks.size + orders.size === 0;
    });
    async function* all(): Rows {
      yield* first;
      if (failure instanceof Error) throw failure;
      yield* rest;
    }
    if (!isOpen || failure !== null || !input.canBeReadAgain) return { survey, rows: all() };
    survey = new Survey(records, flags, false);
  }
  try {
    for await (const rows of records.read()) survey.add(rows);
  } catch (error) {
    throw beforeWriting(error);
  }
  return { survey, rows: records.read() };
}

export function beforeWriting(error: unknown): unknown {
  if (!(error instanceof CliError)) return error;
  return new CliError(error.exitCode, `${error.message}\nNo rows were written.`);
}
