/** Reads CSV and TSV. */
import { type CsvError, parse } from "csv-parse";
import { fromSheetText } from "../../service/csv.ts";
import { formatBytes, plural } from "../format.ts";
import { kindOf } from "./cell-reader.ts";
import { breaksIn, delimiterNames, dialect, type Layout, layoutOf } from "./csv-layout.ts";
import { type Input, wrongAt } from "./input.ts";
import {
  type Cell,
  type FileRow,
  looseName,
  maxRowBytes,
  type Records,
  shownText,
} from "./records.ts";
import type { ImportFlags } from "./source.ts";
import type { Column } from "./table-shape.ts";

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
  const { delimiter, headerLine, hasTitle } = layout;
  const names: string[] = [];
  return {
    names,
    facts: [
      ["delimiter", delimiterNames[delimiter] ?? delimiter],
      ["header", headerLine === null ? "none" : `line ${headerLine}`],
    ],
    notes: hasTitle
      ? [`${input.name}: the header is on line ${headerLine}; the lines above it are skipped`]
      : [],
    hasSemicolons: delimiter === ";",
    read: () => new CsvReader(input, layout, names, columns, flags.null).read(),
  };
}

class CsvReader {
  readonly #input: Input;
  readonly #layout: Layout;
  readonly #names: string[];
  readonly #columns: readonly Column[];
  readonly #nullText: string | undefined;
  #line: number;
  #hasBegun = false;
  /** Programs that quote everything quote the header too. In other files a needless quote marks text. */
  #doQuotesMarkText = true;
  /** Only an export of this table may put text into its columns of numbers and dates. */
  #isExport = false;
  /** The places where quotes do not excuse a cell from fitting its column. */
  #isChecked: readonly boolean[] = [];

  constructor(
    input: Input,
    layout: Layout,
    names: string[],
    columns: readonly Column[],
    nullText: string | undefined,
  ) {
    this.#input = input;
    this.#layout = layout;
    this.#names = names;
    this.#columns = columns;
    this.#nullText = nullText;
    this.#line = layout.skipped + 1;
  }

  async *read(): AsyncGenerator<readonly FileRow[]> {
    const { delimiter, isSpaced: ltrim, skipped } = this.#layout;
    const parser = parse({ ...dialect, delimiter, ltrim, raw: true, max_record_size: maxRowBytes });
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
  }

  *#rows(parsed: readonly Parsed[], failure: Error | null): Generator<readonly FileRow[]> {
    const rows: FileRow[] = [];
    try {
      for (const one of parsed) {
        const cells = this.#cellsOf(one);
        if (cells !== null) rows.push({ line: this.#line, cells });
        this.#line += 1 + (one.raw.includes('"') ? breaksIn(one.record.join()) : 0);
      }
    } finally {
      yield rows;
    }
    if (failure === null) return;
    const isLong = (failure as CsvError).code === "CSV_MAX_RECORD_SIZE";
    const what = isLong
      ? `a row of more than ${formatBytes(maxRowBytes)}; is a closing quote missing?`
      : "a quote is opened and never closed";
    throw wrongAt(this.#input.name, this.#line, what);
  }

  /** @returns null for the header and for empty rows. */
  #cellsOf({ record, raw }: Parsed): Cell[] | null {
    const quoted = raw.includes('"') ? this.#quotedCells(record, raw) : null;
    if (!this.#hasBegun && this.#begin(record, quoted)) return null;
    const isMarked = quoted !== null && this.#doQuotesMarkText;
    if (record.every((text) => text.trim() === "") && !isMarked) return null;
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
        const value = isMarked ? fromSheetText(text) : text;
        if (this.#isChecked[i] === true)
          cells.push(text === "" || text === this.#nullText ? null : text);
        else if (text === "" && !this.#isExport) cells.push("");
        else if (text === "" || (isMarked && !this.#needsQuotes(text)))
          cells.push({ value, isLiteral: true });
        else cells.push(quotesAllText ? { value } : value);
      } else if (text === "" || text === this.#nullText) cells.push(null);
      else if (text.startsWith("x'") && /^x'[0-9a-fA-F]*'$/.test(text) && text.length % 2 === 1)
        cells.push({ value: Buffer.from(text.slice(2, -1), "hex") });
      else cells.push(text);
    }
    return cells;
  }

  /** Takes the names from the first record. @returns whether that is the header. */
  #begin(record: readonly string[], quoted: readonly boolean[] | null): boolean {
    this.#hasBegun = true;
    const hasHeader = this.#layout.headerLine !== null;
    // Some programs quote whatever has a space.
    const isNeedless = (text: string, i: number): boolean =>
      quoted?.[i] === true && !this.#needsQuotes(text) && !text.includes(" ");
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
        const what = `misplaced quote in ${shownText(text)}; write a quote inside a cell as ""`;
        throw wrongAt(this.#input.name, this.#line, what, this.#names[i] ?? String(i + 1));
      }
      at += (isQuoted ? inQuotes : text).length + 1;
      return isQuoted;
    });
  }
}
