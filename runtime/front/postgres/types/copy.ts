/** Reads and writes COPY's text, CSV and binary formats. Input may be split at any byte, and is parsed in linear time. */
import type { Value } from "../../../../core/crdt/value.ts";
import {
  type Allowance,
  allowedBytes,
  unlimited,
  withinAllowance,
} from "../../common/allowance.ts";
import { decodeUtf8 } from "../../../base/sqlite/pg-values/text-forms.ts";
import { notSupported, PgError } from "../errors.ts";
import { withLengths } from "./binary-forms.ts";
import { type Column, metered, decodeValue, encodeValue } from "./types.ts";

export interface CopyOptions {
  readonly format: "text" | "csv" | "binary";
  readonly header?: boolean | undefined;
  readonly delimiter?: string | undefined;
  readonly null?: string | undefined;
  readonly quote?: string | undefined;
  readonly escape?: string | undefined;
}

/** A row that is not decoded yet: a line, or the fields of the binary format. */
export interface RawRow {
  readonly line: number;
  readonly data: Buffer | readonly (Buffer | null)[];
}

type Rows = (Value[] | RawRow)[];

type Syntax = { readonly [Key in keyof CopyOptions]-?: NonNullable<CopyOptions[Key]> };

function syntaxOf(options: CopyOptions): Syntax {
  const { format, header = false, quote = '"', escape = quote } = options;
  const isCsv = format === "csv";
  const { delimiter = isCsv ? "," : "\t", null: nullText = isCsv ? "" : "\\N" } = options;
  const syntax = { format, header, delimiter, null: nullText, quote, escape };
  if (format === "binary") return syntax;
  if ([delimiter, quote, escape].some((sign) => Buffer.byteLength(sign) !== 1))
    throw notSupported("COPY delimiter, quote and escape must be single one-byte characters");
  if (/[\r\n]/.test(delimiter + nullText + quote + escape))
    throw new PgError("22023", "COPY options cannot contain a newline or carriage return");
  if (isCsv ? delimiter === quote : /[\\.a-z\d]/.test(delimiter))
    throw new PgError("22023", `COPY delimiter cannot be "${delimiter}"`);
  if (nullText.includes(delimiter) || (isCsv && nullText.includes(quote)))
    throw new PgError("22023", "COPY delimiter and quote must not appear in the NULL text");
  return syntax;
}

const signature = Buffer.from("PGCOPY\n\xff\r\n\0", "latin1");
const endMarker = "\\.";
const [lineFeed, carriageReturn, backslash] = [10, 13, 92];
const escapes: Readonly<Record<string, string>> = {
  b: "\b",
  f: "\f",
  n: "\n",
  r: "\r",
  t: "\t",
  v: "\v",
};
const letters = new Map(Object.entries(escapes).map(([letter, sign]) => [sign, letter]));
const badData = (message: string): PgError => new PgError("22P04", message);
/** Any of these ASCII characters, in a regular expression. */
const anyOf = (signs: string): string =>
  `[${Buffer.from(signs).toString("hex").replace(/../g, "\\x$&")}]`;

export class CopyReader {
  readonly #syntax: Syntax;
  readonly #columns: readonly Column[];
  readonly #maxRowBytes: number;
  /** The input that is not yet part of a whole row or, in the binary format, of a whole field. */
  #pending: Buffer[] = [];
  #pendingBytes = 0;
  #line = 1;
  #isOver = false;
  #isQuoted = false;
  #isEscaped = false;
  #followsReturn = false;
  /** Whether lines end with a carriage return alone. The first line decides. */
  #endsWithReturn = false;
  readonly #binary = this.#readBinary();
  #wanted = 0;
  #rows: Rows = [];
  #isBetweenRows = false;

  constructor(options: CopyOptions, columns: readonly Column[], maxRowBytes = 64 * 2 ** 20) {
    this.#syntax = syntaxOf(options);
    this.#columns = columns;
    this.#maxRowBytes = maxRowBytes;
    this.#wanted = this.#binary.next().value as number;
  }

  /** @returns the rows that `chunk` completes. Rows too costly for this thread stay raw, for `decode`. */
  push(chunk: Buffer): Rows {
    return this.#collect(() => {
      if (this.#syntax.format === "binary") this.#pushBinary(chunk);
      else this.#pushText(chunk);
      this.#checkSize(this.#pendingBytes);
    });
  }

  /** @returns the last row, if no newline followed it */
  end(): Rows {
    return this.#collect(() => {
      if (this.#isOver) return;
      if (this.#isQuoted) throw badData("unterminated CSV quoted field");
      if (this.#syntax.format !== "binary") {
        if (this.#pendingBytes > 0) this.#readLine(this.#take());
      } else if (!this.#isBetweenRows || this.#pendingBytes > 0) {
        throw badData("unexpected EOF in COPY data");
      }
    });
  }

  /** @throws PgError, OverAllowance */
  decode({ line, data }: RawRow, allowance: Allowance = unlimited): Value[] {
    return inLine(
      () => line,
      () => this.#values(Buffer.isBuffer(data) ? this.#fields(data) : data, allowance),
    );
  }

  #collect(read: () => void): Rows {
    this.#rows = [];
    inLine(() => this.#line, read);
    return this.#rows;
  }

  #checkSize(bytes: number): void {
    if (bytes > this.#maxRowBytes)
      throw new PgError("54000", `a row of COPY data is longer than ${this.#maxRowBytes} bytes`);
  }

  #keep(bytes: Buffer): void {
    if (bytes.length > 0) this.#pending.push(bytes);
    this.#pendingBytes += bytes.length;
  }

  #take(): Buffer {
    const bytes = this.#pending.length === 1 ? this.#pending[0]! : Buffer.concat(this.#pending);
    [this.#pending, this.#pendingBytes] = [[], 0];
    return bytes;
  }

  #addRow(data: RawRow["data"]): void {
    const raw = { line: this.#line, data };
    const isLong = Buffer.isBuffer(data) && data.length > allowedBytes;
    this.#rows.push(
      isLong
        ? raw
        : withinAllowance(
            (allowance) => this.decode(raw, allowance),
            () => raw,
          ),
    );
  }

  #values(fields: readonly (string | Buffer | null)[], allowance: Allowance): Value[] {
    const missing = this.#columns[fields.length];
    if (missing !== undefined) throw badData(`missing data for column "${missing.name}"`);
    if (fields.length > this.#columns.length)
      throw badData("extra data after last expected column");
    return this.#columns.map(({ name, type }, i) => {
      const field = fields[i] ?? null;
      try {
        return metered(allowance, type.name, field, () =>
          typeof field === "string" ? type.fromText(field) : decodeValue(type, field, true),
        );
      } catch (error) {
        if (!(error instanceof PgError)) throw error;
        throw new PgError(error.code, error.message, { ...error.fields, column: name });
      }
    });
  }

  #pushText(chunk: Buffer): void {
    const isCsv = this.#syntax.format === "csv";
    const [quote, escape] = Buffer.from(this.#syntax.quote + this.#syntax.escape);
    let start = 0;
    for (let at = 0; at < chunk.length && !this.#isOver; at++) {
      const byte = chunk[at];
      if (this.#followsReturn && byte !== lineFeed && this.#line === 2) this.#endsWithReturn = true;
      const followsReturn = this.#followsReturn && !this.#endsWithReturn;
      this.#followsReturn = false;
      if (followsReturn && byte !== lineFeed)
        throw badData("literal carriage return found in data");
      if (this.#isEscaped) this.#isEscaped = false;
      else if (isCsv && byte === quote) this.#isQuoted = !this.#isQuoted;
      else if (isCsv ? this.#isQuoted && byte === escape : byte === backslash)
        this.#isEscaped = true;
      else if (followsReturn) start = at + 1;
      else if ((byte === lineFeed || byte === carriageReturn) && !this.#isQuoted) {
        if (byte === lineFeed && this.#endsWithReturn)
          throw badData("literal newline found in data");
        this.#keep(chunk.subarray(start, at));
        this.#readLine(this.#take());
        [start, this.#followsReturn] = [at + 1, byte === carriageReturn];
      }
    }
    if (!this.#isOver) this.#keep(chunk.subarray(start));
  }

  #readLine(bytes: Buffer): void {
    this.#checkSize(bytes.length);
    if (bytes.length === endMarker.length && bytes.toString() === endMarker) this.#isOver = true;
    else if (this.#line > 1 || !this.#syntax.header) this.#addRow(bytes);
    this.#line++;
  }

  #fields(bytes: Buffer): (string | null)[] {
    const line = decodeUtf8(bytes);
    return this.#syntax.format === "csv" ? this.#csvFields(line) : this.#textFields(line);
  }

  #textFields(line: string): (string | null)[] {
    const fields: (string | null)[] = [];
    for (let [start, at] = [0, 0]; at <= line.length; at++) {
      if (line[at] === "\\" && at + 1 < line.length) at++;
      else if (at === line.length || line[at] === this.#syntax.delimiter) {
        const field = line.slice(start, at);
        fields.push(field === this.#syntax.null ? null : unescapeText(field));
        if (fields.length > this.#columns.length) break;
        start = at + 1;
      }
    }
    return fields;
  }

  #csvFields(line: string): (string | null)[] {
    const { delimiter, quote, escape } = this.#syntax;
    const fields: (string | null)[] = [];
    let [text, start, isQuoted, wasQuoted] = ["", 0, false, false];
    for (let at = 0; at <= line.length && fields.length <= this.#columns.length; at++) {
      const sign = line[at];
      if (isQuoted && sign === escape && (line[at + 1] === quote || line[at + 1] === escape)) {
        text += line.slice(start, at);
        start = ++at;
      } else if (sign === quote) {
        text += line.slice(start, at);
        [start, isQuoted, wasQuoted] = [at + 1, !isQuoted, true];
      } else if (sign === undefined || (sign === delimiter && !isQuoted)) {
        text += line.slice(start, at);
        fields.push(!wasQuoted && text === this.#syntax.null ? null : text);
        [text, start, wasQuoted] = ["", at + 1, false];
      }
    }
    return fields;
  }

  #pushBinary(chunk: Buffer): void {
    this.#keep(chunk);
    if (!this.#isOver && this.#pendingBytes < this.#wanted) return;
    const bytes = this.#take();
    let at = 0;
    while (!this.#isOver && at + this.#wanted <= bytes.length) {
      this.#wanted = this.#binary.next(bytes.subarray(at, (at += this.#wanted))).value ?? 0;
    }
    if (this.#isOver && at < bytes.length) throw badData("received copy data after EOF marker");
    this.#keep(bytes.subarray(at));
  }

  /** Parses the binary format as a coroutine: it yields how many bytes it needs next, and is resumed with those bytes. */
  *#readBinary(): Generator<number, undefined, Buffer> {
    const header = yield signature.length + 8;
    if (!header.subarray(0, signature.length).equals(signature))
      throw badData("COPY file signature not recognized");
    if (header.readUInt16BE(signature.length) !== 0)
      throw badData("unrecognized critical flags in COPY file header");
    yield header.readUInt32BE(signature.length + 4);
    for (; ; this.#line++) {
      this.#isBetweenRows = true;
      const count = (yield 2).readInt16BE();
      this.#isBetweenRows = false;
      if (count === -1) break;
      if (count !== this.#columns.length)
        throw badData(`row field count is ${count}, expected ${this.#columns.length}`);
      const fields: (Buffer | null)[] = [];
      for (let bytes = 0; fields.length < count; ) {
        const length = (yield 4).readInt32BE();
        if (length < -1) throw badData("invalid field size");
        this.#checkSize((bytes += length));
        fields.push(length === -1 ? null : yield length);
      }
      this.#addRow(fields);
    }
    this.#isOver = true;
  }
}

function inLine<T>(line: () => number, read: () => T): T {
  try {
    return read();
  } catch (error) {
    if (!(error instanceof PgError)) throw error;
    const { column } = error.fields;
    const where = `COPY, line ${line()}${column === undefined ? "" : `, column ${column}`}`;
    throw new PgError(error.code, error.message, { ...error.fields, where });
  }
}

/** Octal and hexadecimal escapes stand for bytes, several of which may make one character. */
function unescapeText(field: string): string {
  if (!field.includes("\\")) return field;
  const bytes = Buffer.from(field)
    .toString("latin1")
    .replace(
      /\\(?:([0-7]{1,3})|x([\da-fA-F]{1,2})|(.?))/gs,
      (_, octal?: string, hex?: string, sign: string = "") => {
        if (octal === undefined && hex === undefined) return escapes[sign] ?? sign;
        return String.fromCharCode(Number.parseInt(octal ?? hex ?? "", octal ? 8 : 16) & 0xff);
      },
    );
  return decodeUtf8(Buffer.from(bytes, "latin1"));
}

/** Each result is the content of one CopyData message. */
export class CopyWriter {
  readonly #syntax: Syntax;
  readonly #columns: readonly Column[];
  /** What makes a field need quotes in CSV. */
  readonly #special: RegExp;
  readonly #escaped: RegExp;

  constructor(options: CopyOptions, columns: readonly Column[]) {
    const { format, delimiter, quote, escape } = (this.#syntax = syntaxOf(options));
    this.#columns = columns;
    this.#special = new RegExp(anyOf(`${delimiter}${quote}\r\n`));
    const escaped = format === "csv" ? quote + escape : `\\\b\f\n\r\t\v${delimiter}`;
    this.#escaped = new RegExp(anyOf(escaped), "g");
  }

  start(): Buffer | null {
    if (this.#syntax.format === "binary") return Buffer.concat([signature, Buffer.alloc(8)]);
    return this.#syntax.header ? this.#line(this.#columns.map(({ name }) => name)) : null;
  }

  /** @throws PgError, OverAllowance */
  row(values: readonly Value[], allowance: Allowance = unlimited): Buffer {
    const isBinary = this.#syntax.format === "binary";
    const fields = this.#columns.map(({ name, type }, i) =>
      metered(allowance, type.name, values[i] ?? this.#syntax.null, () =>
        encodeValue(type, values[i] ?? null, isBinary, name),
      ),
    );
    if (!isBinary) return this.#line(fields as (string | null)[]);
    const count = Buffer.of(fields.length >> 8, fields.length & 0xff);
    return Buffer.concat([count, ...withLengths(fields as (Buffer | null)[])]);
  }

  end(): Buffer | null {
    return this.#syntax.format === "binary" ? Buffer.of(0xff, 0xff) : null;
  }

  #line(fields: readonly (string | null)[]): Buffer {
    const { format, delimiter, quote, escape, null: nullText } = this.#syntax;
    const texts = fields.map((text) => {
      if (text === null) return nullText;
      if (format === "text")
        return text.replace(this.#escaped, (sign) => `\\${letters.get(sign) ?? sign}`);
      const isAmbiguous = text === nullText || (text === endMarker && fields.length === 1);
      if (!isAmbiguous && !this.#special.test(text)) return text;
      return quote + text.replace(this.#escaped, (sign) => escape + sign) + quote;
    });
    return Buffer.from(`${texts.join(delimiter)}\n`);
  }
}
