/** Reads the latencies between a scenario's regions or nodes from a CSV file, in the forms that spreadsheets and scripts save. */
import { readFileSync } from "node:fs";
import { ScenarioError, show } from "../../../sim/scenario/json-reader.ts";
import type { LatencyMatrix } from "../../../sim/scenario/scenario.ts";
import { textOf } from "../../engine/config/read-text.ts";

interface Line {
  readonly number: number;
  readonly cells: readonly string[];
}

interface Cell {
  readonly line: number;
  readonly text: string;
}

/** The file's cells by row and column; undefined where a cell is empty. */
interface Grid {
  readonly regions?: string[];
  readonly cells: readonly (readonly (Cell | undefined)[])[];
}

const blank = /^(|[-–—]+|x|n\/?a|nan|null|none)$/i;
const numeric = /^[-+−]?[\d.,][\d.,\s'’]*(e[-+]?\d+)?\s*(ms)?$/i;
const isValue = (text: string): boolean => numeric.test(text) || blank.test(text);

/** Reads a latency matrix from a CSV file. @throws ScenarioError that names the file and the line */
export function readLatencyMatrix(file: string): LatencyMatrix {
  let bytes: Buffer;
  try {
    bytes = readFileSync(file);
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    throw new ScenarioError(file, code === "ENOENT" ? "no such file" : message);
  }
  try {
    if (bytes.toString("latin1", 0, 4) === "PK\x03\x04")
      throw new Error("is a workbook or an archive; save it as CSV");
    const lines = linesOf(textOf(bytes));
    return matrixOf(pairsOf(lines) ?? squareOf(lines));
  } catch (error) {
    throw new ScenarioError(file, (error as Error).message);
  }
}

/** The lines from the first to the last that belong to the table, without empty rows and columns. */
function linesOf(text: string): Line[] {
  const texts = text.split(/\r?\n/).map((line) => (/^\s*(#|sep=)/.test(line) ? "" : line));
  const filled = texts.filter((line) => /\d/.test(line));
  const isCommon = (sign: string): boolean =>
    2 * filled.filter((line) => line.replaceAll(/"[^"]*"/g, "").includes(sign)).length >
    filled.length;
  const separator = ["\t", ";", "|", ","].find(isCommon);
  const field =
    separator === undefined
      ? /"((?:[^"]|"")*)"|(\S+)/g
      : new RegExp(`(?<=^|[${separator}])(?: *"((?:[^"]|"")*)" *|([^${separator}]*))`, "g");
  const all = texts.map((line, i) => ({
    number: i + 1,
    cells: Array.from(line.matchAll(field), ([, quoted, plain = ""]) =>
      (quoted?.replaceAll('""', '"') ?? plain).trim().normalize(),
    ),
  }));
  // A title or a note has one cell, and no number.
  const lines = all.filter(({ cells }) => {
    const given = cells.filter((cell) => cell !== "");
    return given.length > 1 || given.some((cell) => numeric.test(cell));
  });
  const start = lines.findIndex(({ cells }) => cells.some((cell) => numeric.test(cell)));
  if (start < 0) throw new Error("has no delays; write one row of milliseconds for each region");
  const table = lines.slice(Math.max(0, start - 1));
  const length = table.reduce((most, { cells }) => Math.max(most, cells.length), 0);
  const isUsed = Array.from({ length }, (_, i) => table.some(({ cells }) => Boolean(cells[i])));
  return table.map(({ number, cells }) => ({ number, cells: cells.filter((_, i) => isUsed[i]) }));
}

/** A list of `from, to, ms`, which has two columns of names; null if the lines are something else. */
function pairsOf(lines: readonly Line[]): Grid | null {
  const [first, last] = [lines[0] as Line, lines.at(-1) as Line];
  const columns = [...last.cells.keys()];
  const body = lines.length > 1 ? lines.slice(1) : lines;
  const titled = [/^(from|source|src|origin)$/i, /^(to|target|dst|dest|destination)$/i].map(
    (title) => first.cells.findIndex((text) => title.test(text)),
  );
  const named = titled.includes(-1)
    ? columns.filter((i) => body.every(({ cells }) => !isValue(cells[i] ?? "")))
    : titled;
  if (named.length < 2) return null;
  const [delay, ...more] = columns.filter((i) => !named.includes(i));
  if (delay === undefined || more.length > 0) {
    throw new Error(
      `line ${last.number}: has several names but no number; keep only the columns from, to ` +
        "and ms, or those of a square matrix",
    );
  }
  const [from, to] = named as [number, number];
  const isHeader =
    !isValue(first.cells[delay] ?? "") &&
    !body.some(({ cells }) => cells.includes(first.cells[from] ?? ""));
  const regions: string[] = [];
  const grid: Cell[][] = [];
  const rowOf = (name = ""): number => {
    const known = indexIn(regions, name);
    if (known >= 0) return known;
    grid.push([]);
    return regions.push(name) - 1;
  };
  // Places that are numbered keep their order, as nodes take them in turn.
  const names = body.flatMap(({ cells }) => [cells[from] ?? "", cells[to] ?? ""]);
  if (names.every((name) => /^\d+$/.test(name)))
    for (const name of new Set(names.toSorted((a, b) => Number(a) - Number(b)))) rowOf(name);
  for (const { number, cells } of isHeader ? body : lines) {
    const [row, column] = [grid[rowOf(cells[from])] as Cell[], rowOf(cells[to])];
    const before = row[column]?.line;
    if (before !== undefined)
      throw new Error(
        `line ${number}: ${cells[from]} to ${cells[to]} is already given in line ${before}`,
      );
    row[column] = { line: number, text: cells[delay] ?? "" };
  }
  return { regions, cells: grid };
}

/** pandas numbers rows and columns that have no names. */
function isNumbered(texts: readonly string[]): boolean {
  return texts.length > 1 && texts.every((text, i) => text === `${i}`);
}

/** Rows of delays, with names above, on the left, both or neither. */
function squareOf(lines: readonly Line[]): Grid {
  const [{ cells: top }, ...others] = lines as [Line, ...Line[]];
  const hasNames =
    top.slice(1).some(Boolean) && !top.slice(1).some((text) => text && isValue(text));
  const hasNumbers =
    isNumbered(top.slice(-others.length)) &&
    (top.length === others.length || (top.length === lines.length && !numeric.test(top[0] ?? "")));
  const rows = hasNames || hasNumbers ? others : lines;
  const lefts = rows.map(({ cells }) => cells[0] ?? "");
  const hasLeft =
    2 * lefts.filter((text) => !isValue(text)).length > rows.length ||
    (rows !== lines && isNumbered(lefts) && rows.some(({ cells }) => cells.length > rows.length));
  const skip = Number(hasLeft);
  const width = Math.max(...rows.map(({ cells }) => cells.length)) - skip;
  // The header row may omit its top-left cell.
  const columns = rows === lines ? null : top.slice(-Math.max(width, top.length - skip));
  const names = [hasLeft ? lefts : null, columns].find((list) => list && !isNumbered(list)) ?? null;
  const order = lefts.map((name, i) =>
    hasNames && columns !== null && names === lefts ? indexIn(columns, name) : i,
  );
  const extra = order.indexOf(-1);
  if (extra >= 0)
    throw new Error(`line ${rows[extra]?.number}: no column is named ${show(lefts[extra])}`);
  const count = Math.max(columns?.length ?? 0, width);
  if (count !== rows.length) {
    throw new Error(
      `has ${rows.length} rows of delays from line ${rows[0]?.number} on, and ${count} columns; it needs one of each for every region`,
    );
  }
  const twice = names?.find((name, i) => indexIn(names, name) !== i);
  if (twice !== undefined) throw new Error(`names ${show(twice)} twice`);
  // The lower triangle may be written without the empty cells after it.
  const isTriangle = rows.every(
    ({ cells }, i) => cells.length === (rows[0] as Line).cells.length + i,
  );
  const cells = rows.map(({ number, cells: texts }) => {
    const given = texts.length - skip;
    if (given !== count && !isTriangle)
      throw new Error(`line ${number}: has ${given} delays, not ${count}`);
    return order.map((j) => ({ line: number, text: texts[j + skip] ?? "" }));
  });
  return names === null ? { cells } : { regions: names, cells };
}

function indexIn(names: readonly string[], name: string): number {
  return names.findIndex((other) => other.toLowerCase() === name.toLowerCase());
}

/** A missing delay is that of the other direction; within a region it is 0. */
function matrixOf({ regions, cells }: Grid): LatencyMatrix {
  const point = decimalPointOf(cells.flat().filter((cell) => cell !== undefined));
  const given = (i: number, j: number): number | undefined => {
    const cell = cells[i]?.[j];
    return cell === undefined || blank.test(cell.text) ? undefined : numberOf(cell, point);
  };
  const nameOf = (i: number): string => regions?.[i] ?? `node ${i}`;
  const ms = cells.map((_row, i) =>
    cells.map((_column, j) => {
      const delay = given(i, j) ?? given(j, i) ?? (i === j ? 0 : undefined);
      if (delay !== undefined) return delay;
      throw new Error(`has no delay between ${nameOf(i)} and ${nameOf(j)}`);
    }),
  );
  return regions === undefined ? { ms } : { regions, ms };
}

/** Detects the decimal separator. "1,234" is ambiguous, and so is "1.234" if other cells have a decimal comma. */
function decimalPointOf(cells: readonly Cell[]): "." | "," {
  const hasDecimal = (sign: string): boolean =>
    cells.some(({ text }) =>
      new RegExp(
        `[${sign}](\\d{1,2}|\\d{4,})(?![\\d.,])|^(0|\\d{4,})[${sign}]|[.,]\\d{3}[${sign}]\\d+(?![\\d.,])`,
      ).test(text),
    );
  if (hasDecimal(",")) return ",";
  const unclear = cells.find(({ text }) => numeric.test(text) && text.includes(","));
  if (unclear === undefined || hasDecimal(".")) return ".";
  throw new Error(
    `line ${unclear.line}: the comma in ${show(unclear.text)} may mark decimals or thousands; write decimals with a point, and thousands without a mark`,
  );
}

function numberOf({ line, text }: Cell, point: "." | ","): number {
  const thousands = new RegExp(
    `(?<=^[1-9]\\d{0,2})[\\s'’${point === "." ? "," : "."}](?=\\d{3}(?!\\d))`,
  );
  const digits = text.replace(/\s*ms$/i, "").replace(thousands, "");
  if (new RegExp(`^\\+?(\\d+[${point}]?\\d*|[${point}]\\d+)(e[-+]?\\d+)?$`, "i").test(digits))
    return Number(digits.replace(",", "."));
  throw new Error(
    `line ${line}: ${show(text)} is not a number of milliseconds such as 12${point}5`,
  );
}
