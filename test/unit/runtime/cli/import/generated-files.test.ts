/** Generated CSV files, read by the importer and stored by SQLite. */
import Database from "better-sqlite3";
import fc from "fast-check";
import { afterAll, expect, test } from "vitest";
import { isReal, type Value } from "../../../../../core/crdt/value.ts";
import { CliError } from "../../../../../runtime/cli/common/exit-codes.ts";
import type { ImportFlags } from "../../../../../runtime/cli/import/source.ts";
import { deep } from "../../../../depth.ts";
import { readImport } from "../../../../support/import-file.ts";
import { temporaryFolder } from "../../../../support/patina-process.ts";

const folder = temporaryFolder();
afterAll(() => folder.remove());

/** Each has the cells of one sort of column. */
const sorts = [
  /^-?[1-9]\d{0,20}$/,
  /^0\d{1,4}$/,
  /^[1-3]\.[019]{1,2}$/,
  /^[1-9]\d{11,16}\.\d{1,3}$/,
  /^\d(\.\d{1,18})?[eE]-?\d{1,3}$/,
  /^[1-9]\d?(,\d{1,3}){0,2}$/,
  /^[1-9](\.\d{3}){1,2}(,\d\d)?$/,
  /^1\d\d(\.1\d\d){3}$/,
  /^\+?6\d\d \d{3} \d{3}$/,
  /^[1-9]\.[1-9]\.\d{1,2}$/,
  /^202\d[.-]0?[1-9][.-]1\d$/,
  /^[012][1-8]\/0[1-9]\/(20)?2\d( 1\d:30)?$/,
  /^(true|FALSE|yes|n)$/,
  /^'{0,2}[=@-][a1](, b)?$/,
  /^x'(0f){0,2}'$/,
  /^ ?[a1]? ?$/,
  /^[a-cé]{1,4}([ ,;|"\n][a-c]{1,3})?$/,
].map((pattern) => fc.stringMatching(pattern));

const sort = fc.constantFrom(...sorts);
const columnOf = (length: number) =>
  fc.tuple(sort, sort).chain(([usual, rare]) =>
    fc.record({
      type: fc.constantFrom(
        "TEXT",
        "TEXT",
        "TEXT",
        "",
        "INTEGER",
        "REAL",
        "DATE",
        "BOOLEAN",
        "UUID",
      ),
      cells: fc.array(fc.oneof({ arbitrary: usual, weight: 12 }, rare), {
        minLength: length,
        maxLength: length,
      }),
    }),
  );
const files = fc.record({
  columns: fc
    .integer({ min: 1, max: 6 })
    .chain((rows) => fc.array(columnOf(rows), { minLength: 1, maxLength: 4 })),
  delimiter: fc.constantFrom(",", ";", "\t"),
  lineEnd: fc.constantFrom("\n", "\r\n"),
  quotesAll: fc.boolean(),
  encoding: fc.constantFrom("utf8", "latin1"),
  top: fc.constantFrom("names", "names", "title", "unnamed column"),
  exists: fc.boolean(),
  flags: fc.constantFrom<ImportFlags>(
    {},
    {},
    { dates: "dmy" },
    { decimal: "comma" },
    { allText: true },
  ),
});
type File = typeof files extends fc.Arbitrary<infer T> ? T : never;

/** As RFC 4180 says. @returns the text, and each row with its line. */
function written({ columns, delimiter, lineEnd, quotesAll, top }: File) {
  const quoted = (cell: string): string =>
    quotesAll || /["\n]/.test(cell) || cell.includes(delimiter)
      ? `"${cell.replaceAll('"', '""')}"`
      : cell;
  const lineOf = (cells: string[]): string => cells.map(quoted).join(delimiter) + lineEnd;
  const isWide = columns.length > 1;
  const names = columns.map((_, i) =>
    i === 0 && isWide && top === "unnamed column" ? "" : `column${i + 1}`,
  );
  let text = (isWide && top === "title" ? `A title${lineEnd}${lineEnd}` : "") + lineOf(names);
  const rows = (columns[0]?.cells ?? []).map((_, i) => {
    const row = {
      line: text.split("\n").length,
      cells: columns.map(({ cells }) => cells[i] ?? ""),
    };
    text += lineOf(row.cells);
    return row;
  });
  return { text, rows };
}

const bound = (value: Value): unknown =>
  isReal(value) ? value.real : Number.isInteger(value) ? BigInt(value as number) : value;

function readsBack(value: unknown, cell: string): boolean {
  if (Buffer.isBuffer(value)) return cell === `x'${value.toString("hex")}'`;
  const text = String((value as string | number | bigint | null) ?? "").replace(
    "Infinity",
    "1e999",
  );
  return cell === text || (typeof value === "number" && cell === `${text}.0`);
}

/** @returns false if the file is refused. */
async function check(file: File, db: Database.Database): Promise<boolean> {
  const { text, rows } = written(file);
  if (file.exists)
    db.exec(
      `CREATE TABLE t (${file.columns.map(({ type }, i) => `column${i + 1} ${type}`).join()})`,
    );
  const read = await readImport(
    folder.path("t.csv"),
    Buffer.from(text, file.encoding),
    file.flags,
    db,
  ).catch((error: unknown) => {
    if (error instanceof CliError) return null;
    throw error;
  });
  if (read === null) return false;
  const { items, notes, schema } = read;
  const about = `${text}\n${notes}\n`;
  db.exec(schema);
  if (file.encoding === "latin1" && text.includes("é")) expect(notes).toContain("windows-1252");
  const skipped = /empty lines?: (.*)/.exec(notes)?.[1]?.split(", ").map(Number) ?? [];
  const kept = rows.filter(({ line }) => !skipped.includes(line));
  expect(
    items.map(({ at }) => at),
    about,
  ).toEqual(kept.map(({ line }) => line));
  const stored = items.map(({ target, values }) => {
    const sql = `INSERT INTO t ("${target.columns.join('","')}") VALUES (${values.map(() => "?").join()})`;
    const { lastInsertRowid } = db.prepare(sql).run(values.map(bound));
    return db
      .prepare("SELECT * FROM t WHERE rowid = ?")
      .safeIntegers()
      .get(lastInsertRowid) as Record<string, unknown>;
  });
  for (const place of file.columns.keys()) {
    const name = `column${place + 1}`;
    const all = kept.map(({ line, cells }, i) => ({
      line,
      cell: cells[place] ?? "",
      value: stored[i]?.[name],
    }));
    const changed = all.filter(({ cell, value }) => !readsBack(value, cell));
    const [first] = changed;
    if (first === undefined) continue;
    expect(file.flags.allText === true && !file.exists, about).toBe(false);
    expect(notes, about).toContain(
      `line ${first.line}, column ${name}: ${JSON.stringify(first.cell)} is stored as`,
    );
    const isDate = ({ value }: typeof first): boolean => /^\d{4}-\d\d-\d\d/.test(String(value));
    const texts = all.filter(({ cell, value }) => typeof value === "string" && cell.trim() !== "");
    if (changed.some(isDate)) expect(texts.every(isDate), about).toBe(true);
  }
  return true;
}

test("a value reads back as its cell or its conversion is reported, and a line is a row or is reported", async () => {
  const numRuns = deep(350);
  let imported = 0;
  const property = fc.asyncProperty(files, async (file) => {
    const db = new Database(":memory:");
    if (await check(file, db).finally(() => db.close())) imported++;
  });
  await fc.assert(property, { numRuns });
  expect(imported).toBeGreaterThan(numRuns / 2);
});
