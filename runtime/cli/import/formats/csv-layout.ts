/** Finds the delimiter and the header of a CSV file from its first lines. */
import { parse } from "csv-parse/sync";
import { usageError } from "../../common/exit-codes.ts";
import { headBytes, type Input, wrongAt } from "../input.ts";
import { looseName, shownText } from "./records.ts";
import type { ImportFlags } from "../source.ts";

export interface Layout {
  readonly delimiter: string;
  /** Null if the file has no header. */
  readonly headerLine: number | null;
  /** Whether the header may really be a row: only its position marks it as the header, as in a file with nothing but text. */
  readonly mayHeaderBeRow: boolean;
  /** The number of lines before the header, or before the first row. */
  readonly skipped: number;
  /** Null if quotes are ordinary characters. */
  readonly quote: '"' | null;
  /** Whether a space follows each delimiter. */
  readonly isSpaced: boolean;
  /** Whether the first rows are written as `patina export` writes them, and other programs seldom do. */
  readonly isLikeExport: boolean;
  /** Whether `patina export` may have written the first rows, although other programs would write them alike or line ends differ. */
  readonly mayBeExport: boolean;
}

interface Line {
  readonly number: number;
  readonly cells: readonly string[];
  readonly filled: number;
  readonly isAfterGap: boolean;
}

export const delimiterNames: Readonly<Record<string, string>> = {
  ",": "comma",
  ";": "semicolon",
  "\t": "tab",
  "|": "bar",
};

export const dialect = {
  record_delimiter: ["\r\n", "\n", "\r"],
  relax_column_count: true,
  relax_quotes: true,
};

const titleLines = 30;
const isFigure = (cell: string): boolean => /^\s*[-+]?\d[\d.,:/ T-]*$/.test(cell);
const isNames = ({ cells }: Line): boolean => !cells.some(isFigure);

/** Chooses the delimiter that finds the most of the table's `columns`, or else splits lines most evenly. @throws CliError */
export function layoutOf(
  input: Input,
  isTsv: boolean,
  flags: ImportFlags,
  columns: readonly string[],
): Layout {
  const head = new TextDecoder(input.encoding).decode(input.head);
  if (head.startsWith("```")) throw wrongAt(input.name, 1, "a Markdown code fence; remove it");
  const [sepLine = "", stated] = /^"?sep=(.)"?[,;\t]*(?=[\r\n])/i.exec(head) ?? [];
  const text = head.slice(sepLine.length);
  const given = flags.delimiter === undefined ? stated : delimiterOf(flags.delimiter);
  const candidates = given !== undefined ? [given] : [isTsv ? "\t" : ",", ";", "\t", ",", "|"];
  const known = new Set(columns.map(looseName));
  const matches = ({ cells }: Line): number => cells.filter((c) => known.has(looseName(c))).length;
  const quote = flags.quotes === false ? null : '"';
  const readings = [...new Set(candidates)].map((delimiter) => {
    const lines = linesOf(text, delimiter, quote).filter(
      (l) => l.number >= (flags.headerLine ?? 0),
    );
    const named = Math.max(0, ...lines.slice(0, titleLines).map(matches));
    // A delimiter that splits no line of names, as in a column of decimal commas, is none.
    const headers = (flags.headerLine ?? 0) > 0 ? lines.slice(0, 1) : lines;
    const hasNames = headers.some(({ cells }) => cells.length > 1 && !cells.every(isFigure));
    const { width, count } = usualWidth(lines);
    const even = width > 1 && (hasNames || lines[0]?.cells.length === width) ? count : 0;
    return { delimiter, lines, named, even, width };
  });
  const [best] = readings.toSorted(
    (a, b) => b.named - a.named || b.even - a.even || (a.even === 0 ? a.width - b.width : 0),
  );
  const { delimiter, lines, named } = best as (typeof readings)[number];
  let header = lines[0];
  if (flags.headerLine === undefined)
    header = named > 0 ? lines.find((line) => matches(line) === named) : likelyHeader(lines);
  if (header === undefined) throw usageError(`${input.name} has no header and no rows`);
  const isGuess = flags.headerLine === undefined && named === 0;
  if (isGuess) checkGuess(input.name, lines, header, delimiter);
  return {
    delimiter,
    headerLine: flags.headerLine === 0 ? null : header.number,
    mayHeaderBeRow: isGuess && !standsOut(header, lines.slice(lines.indexOf(header) + 1)),
    skipped: header.number - 1,
    quote,
    isSpaced: header.cells.length > 1 && header.cells.slice(1).every((c) => c.startsWith(" ")),
    ...exportSigns(head, input.head.length < headBytes, delimiter, header.number),
  };
}

/** Guesses whether `patina export` wrote the file: it ends lines with LF, and quotes all text, even needlessly, but nothing else. */
function exportSigns(
  head: string,
  isWhole: boolean,
  delimiter: string,
  headerLine: number,
): Pick<Layout, "isLikeExport" | "mayBeExport"> {
  let hasNeedless = false;
  const bare = head.replace(/(?:"[^"]*(?:"|$))+/g, (cell) => {
    hasNeedless ||= !/["\r\n]/.test(cell.slice(1, -1)) && !cell.includes(delimiter);
    return '"';
  });
  const cells = bare
    .split(/\r?\n/)
    .slice(headerLine, isWhole ? undefined : -1)
    .flatMap((line) => line.split(delimiter));
  const exported = /^(?:"?|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:e[-+]?\d+)?|x'[0-9a-f]*')$/;
  const fits = cells.every((cell) => exported.test(cell));
  const isUntouched = headerLine === 1 && !bare.includes("\r");
  return {
    isLikeExport: fits && hasNeedless && isUntouched && cells.length > 0,
    mayBeExport: fits && (hasNeedless || isUntouched),
  };
}

function delimiterOf(given: string): string {
  const named = Object.entries(delimiterNames).find(([, name]) => name === given)?.[0];
  const delimiter = named ?? (given === "\\t" ? "\t" : given);
  if (!/^[^"\r\n\P{ASCII}]$/u.test(delimiter))
    throw usageError("--delimiter must be one ASCII character, or tab");
  return delimiter;
}

/** Counts line breaks: CRLF, CR or LF. */
export function breaksIn(text: string): number {
  return text.match(/\r\n?|\n/g)?.length ?? 0;
}

/** The first lines that are not empty. */
function linesOf(text: string, delimiter: string, quote: Layout["quote"]): Line[] {
  const options = { ...dialect, delimiter, quote, to: 1100, skip_records_with_error: true };
  const lines: Line[] = [];
  let [number, isAfterGap] = [1, false];
  for (const cells of parse(text, options)) {
    const filled = cells.filter((cell) => cell.trim() !== "").length;
    if (filled > 0) lines.push({ number, cells, filled, isAfterGap });
    isAfterGap = filled === 0;
    number += 1 + breaksIn(cells.join());
  }
  return lines;
}

function usualWidth(lines: readonly Line[]): { readonly width: number; readonly count: number } {
  const widths = Map.groupBy(lines, ({ cells }) => cells.length);
  const all = [...widths].map(([width, some]) => ({ width, count: some.length }));
  return (
    all.toSorted((a, b) => b.count - a.count || b.width - a.width)[0] ?? { width: 0, count: 0 }
  );
}

/** The first line that is about as full as the rows, unless a fuller line of names begins the table soon after. */
function likelyHeader(lines: readonly Line[]): Line | undefined {
  const { width } = usualWidth(lines);
  const full = Math.max(...lines.map(({ cells, filled }) => (cells.length === width ? filled : 0)));
  const top = lines.slice(0, titleLines);
  // pandas and R leave the column of row labels without a name.
  const lacksLabel = ({ cells, filled }: Line, i: number): boolean =>
    cells.length === width &&
    cells[0] === "" &&
    filled === width - 1 &&
    lines[i + 1]?.isAfterGap !== true;
  const first = top.find((line, i) => line.filled > full / 2 || lacksLabel(line, i)) ?? lines[0];
  if (first !== undefined && lacksLabel(first, lines.indexOf(first))) return first;
  const fuller = top.find((line) => line.filled > (first?.filled ?? 0));
  if (first === undefined || fuller === undefined || !isNames(fuller)) return first;
  const next = lines[lines.indexOf(fuller) + 1];
  // A line without rows below it is a footer.
  if (next?.cells.length !== fuller.cells.length) return first;
  const isSecond = fuller.number === first.number + 1 && !isNames(next);
  return fuller.isAfterGap || isSecond ? fuller : first;
}

/** @throws CliError if the header may be a row, or the lines above it may be. */
function checkGuess(file: string, lines: readonly Line[], header: Line, delimiter: string): void {
  const at = lines.indexOf(header);
  const [above, rows] = [lines.slice(0, at), lines.slice(at + 1)];
  const [top] = above;
  if (top === undefined) {
    if (!header.cells.some(isData)) return;
    const advice = `use --header-line 0 if there are none, or --header-line ${header.number} if these are the names`;
    throw wrongAt(file, header.number, `this looks like data, not column names; ${advice}`);
  }
  const recurs = rows.some(({ cells }) => cells.some((c, i) => c !== "" && c === header.cells[i]));
  // A single word may be a title, or the name of a column whose cells contain the delimiter.
  const mayBeName =
    (header.filled <= 2 || delimiter === "|") && !/\S\s+\S/.test(top.cells.join(""));
  const isBelowNames = !header.isAfterGap && (recurs || mayBeName);
  const isBelowTable = above.filter(({ filled }) => filled > 1).length > Math.max(1, rows.length);
  // A year or a fourth word marks a title.
  const mayBeOneColumn =
    top.cells.length === 1 &&
    !/\s\d{4}|(?:\S\s+\S.*){3}/.test(shownText(top.cells.join())) &&
    !lines.slice(1, at + 1).some(({ isAfterGap }) => isAfterGap);
  // Figures below a line of names show where a table begins.
  if (
    !header.cells.some(isData) &&
    (!mayBeOneColumn || standsOut(header, rows)) &&
    !(rows.every(isNames) && (isBelowNames || isBelowTable || rows.length === 0))
  )
    return;
  const [first, second] = [top, header].map(
    ({ cells, number }) => `${shownText(cells.join(", "))} with --header-line ${number}`,
  );
  throw wrongAt(file, top.number, `the header is ambiguous: ${first}, or ${second}`);
}

/** Whether a line has a usual name of a column, or lacks something that most cells of a column below it have. */
function standsOut({ cells }: Line, rows: readonly Line[]): boolean {
  if (cells.some((cell) => /(?:^|[ _])(?:id|name)$/i.test(cell))) return true;
  // A space after the delimiter suggests prose, whose parts vary by chance.
  const signs = cells[1]?.startsWith(" ") === true ? [] : [/\d/, /@/, /^\p{Lu}/u, /^\p{Ll}/u];
  const traits = [isData, ...signs.map((sign) => (cell: string) => sign.test(cell))];
  const columns = cells.map((_, i) => rows.flatMap((row) => row.cells[i] || []));
  return traits.some(
    (has) => !cells.some(has) && columns.some((all) => all.filter(has).length > all.length / 2),
  );
}

/** Years are usual names of columns; other numbers are not. */
function isData(cell: string): boolean {
  return isFigure(cell) && !/^\s*(?:19|20)\d\d(?:-\d\d)?\s*$/.test(cell);
}
