/** Reads a JSON array of objects, or objects one after the other (NDJSON), holding one object at a time. */
import { realValue } from "../../../../core/crdt/value.ts";
import { formatBytes } from "../../common/format.ts";
import { type Input, wrongAt } from "../input.ts";
import { asOneRow, Envelope, rowsPathOf, severalLists } from "./json-envelope.ts";
import { plainNumber } from "../numbers.ts";
import {
  type Cell,
  type FileRow,
  type Line,
  maxRowBytes,
  type Records,
  shownText,
} from "./records.ts";
import type { ImportFlags } from "../source.ts";
import { jsonMistakeIn } from "../../../../core/base/json-mistake.ts";

/** Keeps a number's digits. Missing from TypeScript's library. */
const rawJson = JSON as unknown as {
  rawJSON(text: string): object;
  isRawJSON(value: unknown): value is { readonly rawJSON: string };
};

/** Whether a number may be written otherwise than JavaScript would write it. */
const unusualNumber = /[:,[]\s*(?:-?\d+(?:\.\d*0\b|(?:\.\d+)?[eE])|-?[\d.]{16}|-0\b|-?0\.0{6})/;

/** @throws CliError */
export function jsonRecords(input: Input, flags: ImportFlags): Records {
  const { path, note } = rowsPathOf(input, flags);
  const names: string[] = [];
  const places = new Map<string, number>();
  const placeOf = (key: string): number => {
    let place = places.get(key);
    if (place === undefined) {
      place = names.findIndex((name) => name.toLowerCase() === key.toLowerCase());
      if (place < 0) place = names.push(key) - 1;
      places.set(key, place);
    }
    return place;
  };
  let firstRepeat: Line | undefined;
  const rowOf = (text: string, line: Line, keys: number): FileRow => {
    const cells: Cell[] = [];
    const members = Object.entries(parsed(text, input.name, line));
    if (members.length < keys)
      input.note("a key is repeated; only its last value is stored", (firstRepeat ??= line));
    for (const [key, value] of members) {
      const place = placeOf(key);
      if (names.length > 2000) throw wrongAt(input.name, line, "more than 2,000 different keys");
      if (cells[place] !== undefined)
        throw wrongAt(input.name, line, "two keys differ only in case", key);
      if (typeof value === "string" && !value.isWellFormed())
        throw wrongAt(input.name, line, "the text has half of a surrogate pair", key);
      cells[place] = cellOf(value);
    }
    return { line, cells };
  };
  async function* read(): AsyncGenerator<readonly FileRow[]> {
    const splitter = new Splitter(input.name, path, flags.rows === undefined);
    for await (const text of input.text()) {
      const rows: FileRow[] = [];
      try {
        splitter.add(text, (object, line, keys) => rows.push(rowOf(object, line, keys)));
      } finally {
        yield rows;
      }
    }
    splitter.end();
  }
  const notes = note === undefined ? [] : [`${input.name}: ${note}`];
  return {
    names,
    facts: path === undefined ? [] : [["rows", path]],
    notes,
    delimiter: null,
    read,
  };
}

function parsed(text: string, name: string, line: Line): Record<string, unknown> {
  const keepDigits = (_key: string, value: unknown, context?: { source: string }): unknown =>
    typeof value === "number" ? rawJson.rawJSON(context?.source ?? "") : value;
  try {
    const reviver = unusualNumber.test(text) ? keepDigits : undefined;
    return JSON.parse(text, reviver) as Record<string, unknown>;
  } catch {
    const mistake = jsonMistakeIn(text);
    const below = mistake.line - 1;
    const place = below === 0 ? line : Number.parseInt(String(line), 10) + below;
    throw wrongAt(name, place, `not valid JSON: ${mistake.why}`);
  }
}

function cellOf(value: unknown): Cell {
  if (value === null) return null;
  if (typeof value === "string") return { value };
  if (typeof value === "boolean") return { value: Number(value), digits: String(value) };
  if (typeof value === "number" || rawJson.isRawJSON(value)) {
    const digits = typeof value === "number" ? String(value) : value.rawJSON;
    // An integer beyond 64 bits keeps its digits as text.
    const isWhole = /^-?\d+$/.test(digits);
    return { value: plainNumber(digits) ?? (isWhole ? digits : (realValue(+digits) ?? 0)), digits };
  }
  const { $blob: hex } = value as { readonly $blob?: unknown };
  const isBlob = typeof hex === "string" && /^[0-9a-f]*$/i.test(hex) && hex.length % 2 === 0;
  if (isBlob && Object.keys(value as object).length === 1)
    return { value: Buffer.from(hex, "hex") };
  return { value: JSON.stringify(value), isJson: true };
}

/**
 * Finds where each object ends; `JSON.parse` checks what is inside. A streaming parser such as @streamparser/json gives
 * neither a row's line nor its repeated keys, which the messages need.
 */
class Splitter {
  readonly #name: string;
  readonly #path: string | undefined;
  readonly #isDetected: boolean;
  readonly #envelope = new Envelope();
  #line = 1;
  #isInArray = false;
  #depth = 0;
  #isInString = false;
  #isEscaped = false;
  /** The unfinished object, the number of its keys, and its first line. */
  #held = "";
  #keys = 0;
  #heldLine: Line = 1;
  /** The rows begun so far, and the last line with anything but white space. */
  #rows = 0;
  #usedLine = 0;

  /** @param path of the array with the rows, if an object encloses it. */
  constructor(name: string, path: string | undefined, isDetected: boolean) {
    this.#path = path;
    this.#isDetected = isDetected;
    this.#name = name;
  }

  add(text: string, take: (object: string, line: Line, keys: number) => void): void {
    let start = 0;
    for (let i = 0; i < text.length; i++) {
      const c = text[i] as string;
      if (c === "\n") {
        if (this.#isInString)
          throw this.#wrong(
            typeof this.#heldLine === "number" ? this.#line : this.#placeOf(this.#rows),
            "a string is not closed",
          );
        this.#line++;
      } else if (this.#isInString) {
        this.#isInString = this.#isEscaped || c !== '"';
        this.#isEscaped = !this.#isEscaped && c === "\\";
      } else if (this.#depth > 0) {
        if (c === '"') this.#isInString = true;
        else if (c === ":" && this.#depth === 1) this.#keys++;
        else if (c === "{") this.#depth++;
        else if (c === "}" && --this.#depth === 0) {
          take(this.#held + text.slice(start, i + 1), this.#heldLine, this.#keys);
          [this.#held, this.#keys] = ["", 0];
        }
      } else if (this.#path !== undefined && this.#isOfEnvelope(c)) this.#envelope.add(c);
      else if (c === "{")
        [start, this.#depth, this.#heldLine] = [i, 1, this.#placeOf(++this.#rows)];
      else if (this.#path === undefined && c === (this.#isInArray ? "]" : "["))
        this.#isInArray = !this.#isInArray;
      else if (c !== "," && c.trim() !== "") {
        const found = shownText(text.slice(i, i + 30).split(/[\r\n]/)[0] ?? "");
        throw this.#wrong(
          this.#placeOf(this.#rows + 1),
          `expected an object, one for each row, but found ${found}`,
        );
      }
      if (c > " ") this.#usedLine = this.#line;
    }
    if (this.#depth > 0) this.#held += text.slice(start);
    if (this.#held.length > maxRowBytes)
      throw this.#wrong(this.#heldLine, `an object of more than ${formatBytes(maxRowBytes)}`);
  }

  end(): void {
    if (this.#depth > 0) throw this.#wrong(this.#heldLine, "this object is not closed");
    if (this.#isInArray) throw this.#wrong(this.#line, "the file ends before its array does");
    if (this.#path === undefined) return;
    const { isOpen, lists } = this.#envelope;
    if (isOpen) throw this.#wrong(this.#line, "the file ends before its object does");
    if (lists.has(this.#path)) return;
    const has = [...lists.keys()].join(", ") || "none";
    throw this.#wrong(1, `--rows: no such array: ${this.#path}; the file has ${has}`);
  }

  /** A row's position for messages: its line, and also its number unless it begins that line. */
  #placeOf(row: number): Line {
    return this.#usedLine === this.#line ? `${this.#line}, row ${row}` : this.#line;
  }

  /** The path was detected from the first bytes, so the rest of the file may contradict it. */
  #isOfEnvelope(c: string): boolean {
    const { list, isOpen, isInString, count } = this.#envelope;
    const path = this.#path as string;
    if (list === path) return c === "]";
    if (this.#isDetected && c === "{" && !isInString) {
      if (list !== null) throw this.#wrong(this.#line, severalLists([path, list]));
      if (!isOpen && count > 0)
        throw this.#wrong(
          this.#line,
          `a second object; --rows ${path} reads that array of each (${asOneRow})`,
        );
    }
    return isOpen || c === "{";
  }

  #wrong(line: Line, what: string): Error {
    return wrongAt(this.#name, line, what);
  }
}
