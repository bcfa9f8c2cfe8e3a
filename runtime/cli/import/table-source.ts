/** A CSV or JSON file as the rows of one table. */
import { basename } from "node:path";
import { affinityOf } from "../../../core/crdt/affinity.ts";
import { CliError, exitCodes, usageError } from "../exit-codes.ts";
import { type Habits, kindOf } from "./cell-reader.ts";
import { ColumnSurvey } from "./column-survey.ts";
import { csvRecords } from "./csv-records.ts";
import { jsonRecords } from "./json-records.ts";
import { KeyCheck, newTable } from "./new-table.ts";
import { ownReferences, parentsFirst } from "./parents-first.ts";
import { type FileRow, looseName, type Records, shownText } from "./records.ts";
import { isIgnored, nameAt, RowMaker } from "./row-maker.ts";
import type { Format, ImportFlags, Opening, Row, Source } from "./source.ts";
import { describeTable, type TableShape } from "./table-shape.ts";

/** How much of a file is looked at before the first row goes to a table that exists. */
const sampleChunks = 4;

type Rows = AsyncIterable<readonly FileRow[]>;

class Survey {
  rows = 0;
  last: FileRow | null = null;
  readonly id = new KeyCheck();
  readonly #columns: ColumnSurvey[] = [];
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
    const hasCommas = this.#columns.some(({ marks, odd }) => odd === null && marks.has("comma"));
    return {
      mark: decimal ?? mark,
      order: dates === undefined || dates === "text" ? order : dates,
      prefersPoint: !this.#records.hasSemicolons && !hasCommas,
    };
  }
}

/** @throws CliError, PatinaError */
export async function openTable(format: Format, opening: Opening): Promise<Source> {
  const { input, flags, client } = opening;
  const name = flags.table ?? tableNameOf(input.path, flags);
  const existing = client === null ? null : await describeTable(client, name);
  if (existing === null && flags.create !== true && flags.dryRun !== true) {
    const advice = `--create creates it${flags.table === undefined ? ", --table names another" : ""}`;
    throw new CliError(exitCodes.notFound, `no such table: ${name} (${advice})`);
  }
  const columns = existing?.columns.filter((c) => !c.isGenerated) ?? [];
  const isJson = format === "json" || format === "ndjson";
  if (!isJson && flags.rows !== undefined)
    throw usageError(`--rows is for JSON, and ${input.name} is ${format.toUpperCase()}`);
  const records = isJson
    ? jsonRecords(input, flags)
    : csvRecords(input, format === "tsv", flags, columns);
  const { survey, rows } = await surveyed(records, opening, existing === null);
  const notes = [...records.notes];
  const created = existing === null ? design(name, records, survey, opening, notes) : null;
  const shape = existing ?? (created?.shape as TableShape);
  const habitsOf = (place: number): Habits => survey.habitsOf(place);
  const maker = new RowMaker({ file: input.name, shape, flags, names: records.names, habitsOf });
  try {
    for (const field of maker.fields) {
      const { doubt, marks, orders } = survey.at(field.place);
      if (doubt !== null && marks.size + orders.size === 0)
        maker.check(field, doubt.text, doubt.line);
    }
  } catch (error) {
    throw beforeWriting(error);
  }
  const key = shape.columns.filter(({ isKey }) => isKey);
  const keyFields = maker.fields.filter(({ column }) => column.isKey);
  const isKeyFilled = keyFields.every(({ place }) => survey.at(place).filled === survey.rows);
  maker.needsKey =
    key.length > 0 && keyFields.length === key.length && (isKeyFilled || flags.key !== undefined);
  notes.push(...remarks(input.name, shape, maker, survey, flags, existing !== null));
  const references = client === null || existing === null ? [] : await ownReferences(client, shape);

  async function* read(): AsyncGenerator<readonly Row[]> {
    for await (const some of rows) {
      const made: Row[] = [];
      try {
        for (const row of some) made.push(maker.rowOf(row));
      } finally {
        // The rows before a wrong one are written.
        yield made;
      }
    }
  }
  async function* singly(): AsyncGenerator<readonly (readonly Row[])[]> {
    for await (const some of read()) yield some.map((row) => [row]);
  }
  const types = maker.fields.map(({ column }) => `${column.name} ${column.type}`.trimEnd());
  return {
    table: name,
    facts: [
      ...records.facts,
      ["table", `${name}${existing === null ? " (new)" : ""}`],
      ["columns", types.join(", ")],
      ["key", key.map((column) => column.name).join(", ") || "none known"],
    ],
    notes,
    schema: created === null ? [] : [created.object],
    isRepeatable: maker.needsKey,
    isReordered: references.length > 0,
    read: () => (references.length === 0 ? singly() : parentsFirst(read(), references)),
  };
}

function tableNameOf(path: string, { dryRun }: ImportFlags): string {
  if (path === "-" && dryRun !== true) throw usageError("name the table with --table");
  const stem = basename(path).replace(/(?:\.\w+)?(?:\.gz)?$/i, "");
  return (
    stem
      .normalize()
      .replace(/[^\p{L}\p{M}\p{N}]+/gu, "_")
      .replace(/^_|_$/g, "") || "data"
  );
}

/**
 * A new table's types come from all rows, so that no later value is changed to fit. For a table that exists the first
 * rows are enough, unless they leave open how numbers or dates are written.
 */
async function surveyed(
  records: Records,
  { input, flags }: Opening,
  isNew: boolean,
): Promise<{ readonly survey: Survey; readonly rows: Rows }> {
  if (isNew) await input.keep();
  let survey = new Survey(records, flags, isNew);
  if (!isNew) {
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

function beforeWriting(error: unknown): unknown {
  if (!(error instanceof CliError)) return error;
  return new CliError(error.exitCode, `${error.message}\nNo rows were written.`);
}

function design(
  name: string,
  { names }: Records,
  survey: Survey,
  { input, flags }: Opening,
  notes: string[],
): ReturnType<typeof newTable> {
  const found = names.flatMap((given, place) => {
    const column = nameAt(names, place);
    const seen = survey.at(place);
    if (isIgnored(column, flags) || (given === "" && seen.filled === 0)) return [];
    const { odd, lead } = seen;
    if (odd !== null && lead > 0)
      notes.push(`${column} is TEXT because of ${shownText(odd.text)} on line ${odd.line}`);
    return [{ name: column, type: seen.typeWith(survey.habitsOf(place).mark) }];
  });
  if (found.length === 0) throw usageError(`${input.name} has no columns to make a table from`);
  return newTable(name, found, flags.key, survey.id);
}

/** What is imported as it stands, but may not be what the user expects. */
function remarks(
  file: string,
  shape: TableShape,
  { fields }: RowMaker,
  survey: Survey,
  flags: ImportFlags,
  exists: boolean,
): string[] {
  const notes: string[] = [];
  const absent = shape.columns.filter(
    (column) =>
      !column.isGenerated &&
      !column.isKey &&
      !isIgnored(column.name, flags) &&
      !fields.some((f) => f.column === column),
  );
  if (exists && absent.length > 0 && survey.rows > 0)
    notes.push(
      `${file} has no column ${absent.map(({ name }) => name).join(", ")}; new rows get the default`,
    );
  for (const { place, column } of fields) {
    const { odd, literal, undated } = survey.at(place);
    const kind = kindOf(column.type);
    if (undated !== null && kind === "date" && flags.dates === undefined)
      notes.push(
        `${file}, line ${undated.line}: ${shownText(undated.text)} is no ISO date, and is stored as written although ${column.name} is ${column.type} (--dates dmy or mdy converts dates)`,
      );
    if (literal !== null && ["integer", "real", "number", "boolean"].includes(kind))
      notes.push(
        `${file}, line ${literal.line}: ${shownText(literal.text)} is quoted as in an export, so it stays text although ${column.name} is ${column.type}`,
      );
    if (
      odd !== null &&
      /^0\d+$/.test(odd.text) &&
      !["TEXT", "BLOB"].includes(affinityOf(column.type).toUpperCase())
    )
      notes.push(
        `${file}, line ${odd.line}: ${column.name} is ${column.type}, which drops the leading zeros of ${odd.text}`,
      );
  }
  const { line, cells = [] } = survey.last ?? {};
  const label = cells.find((cell) => cell !== null);
  if (typeof label === "string" && /^(?:grand )?(?:totals?|sum|summe):?$/i.test(label.trim()))
    notes.push(
      `${file}, line ${line}: this looks like a row of totals, and is imported like any other`,
    );
  return notes;
}
