/** Reads the rows of a CSV or TSV file for `patina import`. */
import { type CsvError, parse } from "csv-parse";
import { fromSheetText } from "../../../client/wire/csv.ts";
import { formatBytes, plural } from "../../common/format.ts";
import { kindOf } from "../cell-reader.ts";
import { breaksIn, delimiterNames, dialect, type Layout, layoutOf } from "./csv-layout.ts";
import { type Input, wrongAt } from "../input.ts";
import {
  type Cell,
  type FileRow,
  looseName,
  maxRowBytes,
  type Records,
  shownText,
} from "./records.ts";
import type { ImportFlags } from "../source.ts";
import { statedType } from "../stated-types.ts";
import type { Column } from "../table-shape.ts";

const maxListedLines = 20;

interface Parsed {
  readonly record: string[];
  readonly raw: string;
}

/** @param columns those of the table, if it exists. @throws CliError */
export function csvRecords(
  input: Input,
  isTsv: boolean,
  flags: ImportFlags,
  columns: readonly Column[],
): Records {
  const layout = layoutOf(
    input,
    isTsv,
    flags,
    columns.map(({ name }) => name),
  );
  const { delimiter, headerLine, skipped, isSpaced } = layout;
  const names: string[] = [];
  const notes: string[] = [];
  if (skipped > 0) {
    const above = skipped === 1 ? "line 1 is" : `lines 1 to ${skipped} are`;
    notes.push(
      `the ${headerLine === null ? "first row" : "header"} is on line ${skipped + 1}; ${above} skipped`,
    );
  }
  if (isSpaced) notes.push("the spaces after each delimiter are removed");
  return {
    names,
    facts: [
      ["delimiter", delimiterNames[delimiter] ?? delimiter],
      ["header", headerLine === null ? "none" : `line ${headerLine}`],
    ],
    notes: notes.map((note) => `${input.name}: ${note}`),
    doubtfulHeaderLine: layout.mayHeaderBeRow ? headerLine : null,
    delimiter,
    read: () => new CsvReader(input, layout, names, columns, flags).read(),
  };
}

class CsvReader {
  readonly #input: Input;
  readonly #layout: Layout;
  readonly #names: string[];
  readonly #columns: readonly Column[];
  readonly #flags: ImportFlags;
  #line: number;
  #hasBegun = false;
  /** Programs that quote everything quote the header too. In other files a needless quote marks text. */
  #doQuotesMarkText = true;
  /** Whether the file seems to be this table's `patina export`. Only then may it put text into its columns of numbers and dates. */
  #isExport = false;
  /** For each column of the file: whether even a quoted cell must fit the column's type. */
  #isChecked: readonly boolean[] = [];
  /** For each column: whether to undo the escapes of `patina export`, an apostrophe before a formula and `x'…'` for a BLOB. */
  #isEscaped: readonly boolean[] = [];
  readonly #empty = { count: 0, first: [] as number[] };
  #hasJoinedRows = false;

  constructor(
    input: Input,
    layout: Layout,
    names: string[],
    columns: readonly Column[],
    flags: ImportFlags,
  ) {
    this.#input = input;
    this.#layout = layout;
    this.#names = names;
    this.#columns = columns;
    this.#flags = flags;
    this.#line = layout.skipped + 1;
  }

  async *read(): AsyncGenerator<readonly FileRow[]> {
    const { delimiter, quote, isSpaced: ltrim, skipped } = this.#layout;
    const parser = parse({
      ...dialect,
      delimiter,
      quote,
      ltrim,
      raw: true,
      max_record_size: maxRowBytes,
    });
    const parsed: Parsed[] = [];
    // Errors are taken from `errored`, after the rows before them.
    parser.on("error", () => {});
    const drain = (): void => {
      for (let one: unknown; (one = parser.read()) !== null; ) parsed.push(one as Parsed);
    };
    let toSkip = skipped;
    for await (let text of this.#input.text()) {
      for (; toSkip > 0; toSkip--) text = text.replace(/^[^\r\n]*(?:\r\n?|\n)/, "");
      parser.write(text);
      drain();
      yield* this.#rows(parsed.splice(0), parser.errored);
    }
    await new Promise((resolve) => {
      parser.on("data", (one: Parsed) => parsed.push(one)).once("close", resolve);
      parser.end();
    });
    yield* this.#rows(parsed, parser.errored);
    const { count, first } = this.#empty;
    const more = count > first.length ? ", …" : "";
    if (count > 0)
      this.#input.note(`skipped ${plural(count, "empty line")}: ${first.join(", ")}${more}`);
  }

  *#rows(parsed: readonly Parsed[], failure: Error | null): Generator<readonly FileRow[]> {
    const rows: FileRow[] = [];
    try {
      for (const one of parsed) {
        const cells = this.#cellsOf(one);
        if (cells !== null) rows.push({ line: this.#line, cells });
        const breaks = one.raw.includes('"') ? breaksIn(one.record.join()) : 0;
        if (breaks > 0) this.#noteJoinedRows(one.raw, breaks);
        this.#line += 1 + breaks;
      }
    } finally {
      yield rows;
    }
    if (failure === null) return;
    const isLong = (failure as CsvError).code === "CSV_MAX_RECORD_SIZE";
    const what = isLong
      ? `a row of more than ${formatBytes(maxRowBytes)}; is a closing quote missing?`
      : "a quote is opened and never closed (--no-quotes reads quotes as ordinary characters)";
    throw wrongAt(this.#input.name, this.#line, what);
  }

  /** Two stray quotes make one valid cell of all that is between them. */
  #noteJoinedRows(raw: string, breaks: number): void {
    const { delimiter, isLikeExport } = this.#layout;
    const width = this.#names.length;
    if (this.#hasJoinedRows || isLikeExport || width === 1) return;
    const lines = raw.split(/\r\n?|\n/, Math.min(breaks + 1, maxListedLines));
    if (lines.some((line) => line.split(delimiter, width + 1).length !== width)) return;
    this.#hasJoinedRows = true;
    const what = `quotes join ${breaks + 1} lines into one row (--no-quotes reads each as a row)`;
    this.#input.note(what, this.#line);
  }

  /** @returns null for the header and for empty rows. */
  #cellsOf({ record, raw }: Parsed): Cell[] | null {
    const { quote } = this.#layout;
    const quoted = quote !== null && raw.includes(quote) ? this.#quotedCells(record, raw) : null;
    if (!this.#hasBegun && this.#begin(record, quoted)) return null;
    const isMarked = quoted !== null && this.#doQuotesMarkText;
    if (record.every((text) => text.trim() === "") && !isMarked) {
      if (this.#empty.count++ < maxListedLines) this.#empty.first.push(this.#line);
      return null;
    }
    const width = this.#names.length;
    if (record.length !== width) this.#checkWidth(record);
    // `""` beside cells that are empty without quotes, or numbers without them, is an empty string.
    const isAllQuoted = !this.#doQuotesMarkText && quoted?.every(Boolean) === true;
    const quotesAllText =
      this.#isExport ||
      (isMarked && record.some((text, i) => quoted[i] === true && !this.#needsQuotes(text)));
    const cells: Cell[] = [];
    for (let i = 0; i < width; i++) {
      const text = record[i] ?? "";
      if (quoted?.[i] === true && !isAllQuoted) {
        const value = this.#isEscaped[i] === true ? fromSheetText(text) : text;
        if (this.#isChecked[i] === true)
          cells.push(text === "" || text === this.#flags.null ? null : text);
        else if (text === "" && !this.#isExport) cells.push("");
        else if (text === "" || (isMarked && !this.#needsQuotes(text)))
          cells.push({ value, written: text, isLiteral: true });
        else cells.push(quotesAllText || value !== text ? { value, written: text } : value);
      } else if (text === "" || text === this.#flags.null) cells.push(null);
      else if (text.startsWith("x'") && /^x'[0-9a-fA-F]*'$/.test(text) && text.length % 2 === 1)
        cells.push({
          value: Buffer.from(text.slice(2, -1), "hex"),
          ...(this.#isEscaped[i] === true ? {} : { digits: text }),
        });
      else cells.push(text);
    }
    return cells;
  }

  /** Takes the names from the first record. @returns whether that is the header. */
  #begin(record: readonly string[], quoted: readonly boolean[] | null): boolean {
    this.#hasBegun = true;
    const hasHeader = this.#layout.headerLine !== null;
    // Some programs quote whatever has a space, and an export whatever has any of the usual delimiters.
    const isNeedless = (text: string, i: number): boolean =>
      quoted?.[i] === true && !this.#needsQuotes(text) && !/[ ,;|\t]/.test(text);
    // Exports use commas or tabs. In other files "1,5" is a number, quoted or not.
    this.#doQuotesMarkText = /[,\t]/.test(this.#layout.delimiter) && !record.some(isNeedless);
    const names = record.map((name, i) =>
      hasHeader
        ? fromSheetText(name).trim().replace(/\s+/g, " ")
        : (this.#columns[i]?.name ?? `column${i + 1}`),
    );
    this.#names.splice(0, Infinity, ...names);
    // The key may be one that --create added.
    const own = this.#columns.filter(({ name, isKey }) => !isKey || names.includes(name));
    const places = own.map(({ name }) => names.indexOf(name));
    const isInOrder = places.every((place, i) => place > (places[i - 1] ?? -1));
    this.#isExport = this.#layout.isLikeExport && this.#doQuotesMarkText && hasHeader && isInOrder;
    const { isLikeExport, mayBeExport } = this.#layout;
    this.#isEscaped = names.map(
      (name) =>
        this.#doQuotesMarkText &&
        (statedType(name, this.#flags) === "TEXT" ? isLikeExport : mayBeExport),
    );
    const types = new Map(this.#columns.map(({ name, type }) => [looseName(name), type]));
    this.#isChecked = names.map(
      (name) =>
        !this.#isExport && !["text", "any"].includes(kindOf(types.get(looseName(name)) ?? "")),
    );
    return hasHeader;
  }

  #needsQuotes(text: string): boolean {
    return /["\r\n]/.test(text) || text.includes(this.#layout.delimiter);
  }

  /** Only empty cells may be extra, and only cells without a name may be missing. */
  #checkWidth(record: readonly string[]): void {
    const names = this.#names;
    const rest = [...record.slice(names.length), ...names.slice(record.length)];
    if (rest.every((text) => text.trim() === "")) return;
    const first = this.#layout.headerLine === null ? "the first row" : "the header";
    const advice =
      record.length > names.length
        ? "put quotes around cells that contain the delimiter"
        : `it ends before column ${names[record.length]}`;
    const what = `${plural(record.length, "cell")}, but ${first} has ${names.length}; ${advice}`;
    throw wrongAt(this.#input.name, this.#line, what);
  }

  /** The parser tells which cells were quoted only at ten times the cost, so this walks along the line. */
  #quotedCells(record: readonly string[], raw: string): boolean[] {
    let at = 0;
    return record.map((text, i) => {
      if (this.#layout.isSpaced) while (raw[at] === " ") at++;
      const inQuotes = raw[at] === '"' ? `"${text.replaceAll('"', '""')}"` : null;
      const isQuoted = inQuotes !== null && raw.startsWith(inQuotes, at);
      // `"Big" Joe` is taken as it stands, but a stray quote must not swallow cells and rows.
      const isStray = /[\r\n]|\\"/.test(text) || text.includes(this.#layout.delimiter);
      if (inQuotes !== null && !isQuoted && (isStray || !raw.startsWith(text, at))) {
        const what = `misplaced quote in ${shownText(text)}; write a quote inside a cell as "", or use --no-quotes`;
        throw wrongAt(this.#input.name, this.#line, what, this.#names[i] ?? String(i + 1));
      }
      at += (isQuoted ? inQuotes : text).length + 1;
      return isQuoted;
    });
  }
}
