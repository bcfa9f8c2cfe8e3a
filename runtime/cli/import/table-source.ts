/** Opens a CSV or JSON file as the source of an import into one table, and designs that table if it does not exist. */
import { basename } from "node:path";
import { CliError, exitCodes, usageError } from "../common/exit-codes.ts";
import { type Habits, kindOf } from "./cell-reader.ts";
import { csvRecords } from "./formats/csv-records.ts";
import { jsonRecords } from "./formats/json-records.ts";
import { newTable } from "./new-table.ts";
import { ownReferences, parentsFirst } from "./parents-first.ts";
import { looseName, nameAt, type Records, shownText, typeOption } from "./formats/records.ts";
import { isIgnored, RowMaker } from "./row-maker.ts";
import type { Format, ImportFlags, Opening, Row, Source } from "./source.ts";
import { checkStatedNames, statedType, withStatedTypes } from "./stated-types.ts";
import { beforeWriting, type Survey, surveyed } from "./survey.ts";
import { checkKey, describeTable, type TableShape } from "./table-shape.ts";

/** @throws CliError, PatinaError */
export async function openTable(format: Format, opening: Opening): Promise<Source> {
  const { input, flags, client } = opening;
  const name = flags.lastTable ?? flags.table ?? tableNameOf(input.path, flags);
  const existing = client === null ? null : await describeTable(client, name);
  if (existing === null && flags.create !== true && flags.dryRun !== true) {
    const advice = `--create creates it${flags.table === undefined ? ", --table names another" : ""}`;
    throw new CliError(exitCodes.notFound, `no such table: ${name} (${advice})`);
  }
  if (client !== null && existing !== null && flags.key !== undefined)
    await checkKey(client, existing, flags.key);
  const columns = existing?.columns.filter((c) => !c.isGenerated) ?? [];
  const isJson = format === "json" || format === "ndjson";
  if (!isJson && flags.rows !== undefined)
    throw usageError(`--rows is for JSON, and ${input.name} is ${format.toUpperCase()}`);
  const records = withStatedTypes(
    isJson ? jsonRecords(input, flags) : csvRecords(input, format === "tsv", flags, columns),
    flags,
  );
  const { survey, rows } = await surveyed(records, opening, existing === null);
  const notes = [...records.notes];
  if (name !== (flags.table ?? name))
    notes.push(`warning: ${input.name} holds one table, so only the last --table is used`);
  const created = existing === null ? design(name, records, survey, opening, notes) : null;
  const shape = existing ?? (created?.shape as TableShape);
  checkStatedNames(
    shape.columns.map((column) => column.name),
    flags,
  );
  const habitsOf = (place: number): Habits => survey.habitsOf(place);
  const maker = new RowMaker({ input, shape, flags, names: records.names, habitsOf });
  try {
    for (const field of maker.fields) {
      const { doubt, odd, marks, orders } = survey.at(field.place);
      if (doubt !== null && marks.size + orders.size === 0)
        maker.check(field, doubt.text, doubt.line);
      if (odd !== null && existing === null) maker.check(field, odd.text, odd.line);
    }
  } catch (error) {
    throw beforeWriting(error);
  }
  for (const wanted of survey.rows > 0 ? (flags.key?.split(",") ?? []) : []) {
    if (!maker.fields.some(({ column }) => looseName(column.name) === looseName(wanted)))
      throw usageError(`--key: ${input.name} has no column ${wanted}`);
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

function design(
  name: string,
  { names, doubtfulHeaderLine = null }: Records,
  survey: Survey,
  { input, flags }: Opening,
  notes: string[],
): ReturnType<typeof newTable> {
  const found = names.flatMap((given, place) => {
    const column = nameAt(names, place);
    const seen = survey.at(place);
    if (isIgnored(column, flags) || (given === "" && seen.filled === 0)) return [];
    const stated = statedType(column, flags);
    if (stated !== undefined) return [{ name: column, type: stated }];
    const { odd, lead } = seen;
    if (odd !== null && lead > 0)
      notes.push(`${column} is TEXT because of ${shownText(odd.text)} on line ${odd.line}`);
    const type = seen.typeWith(survey.habitsOf(place).mark);
    const doubt = /^(?:TEXT|)$/.test(type) ? null : survey.lookalikeAt(place);
    if (doubt === null) return [{ name: column, type }];
    notes.push(`${column} is TEXT because ${doubt} (${typeOption(column, type)} converts it)`);
    return [{ name: column, type: "TEXT" }];
  });
  if (found.length === 0) throw usageError(`${input.name} has no columns to make a table from`);
  if (doubtfulHeaderLine !== null && found.every(({ type }) => type === "TEXT"))
    notes.push(
      `${input.name}: line ${doubtfulHeaderLine} is taken for the column names; if it is a row, use --header-line 0`,
    );
  return newTable(name, found, flags.key, survey.id);
}

/** Notes on what is imported as it stands, but may not be what the user expects. */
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
  const unmatched = shape.columns.find((c) => c.isKey && !fields.some((f) => f.column === c));
  if (exists && unmatched !== undefined && (flags.onConflict ?? "fail") !== "fail")
    notes.push(
      `${file} lacks the key ${unmatched.name}, so --on-conflict applies only to rows that repeat a UNIQUE value; the others are added`,
    );
  for (const { place, column } of fields) {
    const { literal, undated, orders } = survey.at(place);
    const kind = kindOf(column.type);
    if (undated !== null && kind === "date" && flags.dates !== "text")
      notes.push(
        `${file}, line ${undated.line}: ${shownText(undated.text)} is no ISO date, and is not converted to one although ${column.name} is ${column.type} (--dates dmy or mdy converts dates)`,
      );
    if (literal !== null && ["integer", "real", "number", "boolean"].includes(kind))
      notes.push(
        `${file}, line ${literal.line}: ${shownText(literal.text)} is quoted as in an export, so it stays text although ${column.name} is ${column.type}`,
      );
    const hasDates = flags.dates !== undefined && orders.size > 0;
    const isKept =
      statedType(column.name, flags) === undefined && !survey.habitsOf(place).isAllDates;
    if (exists && kind === "text" && hasDates && isKept)
      notes.push(
        `${file}: ${column.name} is stored as written, since it may hold more than dates (${typeOption(column.name, "DATE")} converts it)`,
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
