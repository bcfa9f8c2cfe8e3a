/** Converts the cells of one column of an imported file to values of the column's declared type. An ambiguous cell is refused. */
import { affinityOf } from "../../../core/crdt/affinity.ts";
import { isReal, type Value } from "../../../core/crdt/value.ts";
import { isIsoDate, isoDate, type Order } from "./dates.ts";
import { isSmallInteger, type Mark, plainDigits, plainNumber } from "./numbers.ts";
import { shownText, type Typed, typeOption } from "./formats/records.ts";
import type { ImportFlags } from "./source.ts";
import { type Column, unknownType } from "./table-shape.ts";
import { isSerialType } from "../../../core/schema/sequences.ts";

/** A cell that cannot be stored. The caller adds its position in the file to the message. */
export class WrongCell extends Error {
  override name = "WrongCell";
}

type Kind = "integer" | "real" | "number" | "boolean" | "date" | "text" | "any";

export function kindOf(type: string): Kind {
  const affinity = affinityOf(type).toLowerCase();
  if (affinity === "integer" || affinity === "real" || affinity === "text") return affinity;
  if (isSerialType(type)) return "integer";
  if (type.startsWith("BOOL")) return "boolean";
  if (/^(?:DATE|TIMESTAMP)/.test(type)) return "date";
  return /^(?:NUM|DEC|MONEY)/.test(type) || type === unknownType ? "number" : "any";
}

export interface Habits {
  /** How the column writes values: its decimal mark, and whether day or month is first. Each is null until a cell decides it. */
  mark: Mark | null;
  order: Order | null;
  /** Whether 1.234 is read as a fraction when nothing decides it. */
  readonly prefersPoint: boolean;
  /** Whether `--dates` applies although the column is TEXT. */
  readonly isAllDates: boolean;
}

export class CellReader {
  readonly #column: Column;
  readonly #kind: Kind;
  readonly #habits: Habits;
  readonly #flags: ImportFlags;

  constructor(column: Column, habits: Habits, flags: ImportFlags) {
    this.#column = column;
    this.#kind = kindOf(column.type);
    this.#habits = habits;
    this.#flags = flags;
  }

  /** @throws WrongCell */
  read(cell: string | Typed | null): Value {
    if (cell === null) return this.#kind === "text" && this.#isEmptyText() ? "" : null;
    if (typeof cell !== "string") return this.#typed(cell);
    if (this.#kind === "text") return this.#text(cell);
    if (this.#kind === "any")
      return /^-?(?:0|[1-9]\d*)(?:\.\d+)?(?:e[-+]?\d+)?$/.test(cell)
        ? (plainNumber(cell) ?? cell)
        : cell;
    const text = cell.trim();
    if (text === "") return null;
    return this.#kind === "date" ? this.#date(text) : this.#number(text);
  }

  /** An empty cell can only mean empty text where NULL is not allowed; but an empty key is a mistake. */
  #isEmptyText(): boolean {
    return this.#column.isNotNull && !this.#column.isKey;
  }

  #typed({ value, digits, isLiteral, isJson }: Typed): Value {
    const kind = this.#kind;
    if (kind === "text" && digits !== undefined) return digits;
    if (value instanceof Uint8Array || (isLiteral === true && kind !== "date")) return value;
    if (kind === "text") return this.#text(value as string);
    if (isJson === true && this.#column.type === "BLOB") return bytesOf(value as string) ?? value;
    if (kind === "any") return value;
    if (kind === "date") return typeof value === "string" ? this.#text(value) : value;
    if (typeof value === "string") return this.#number(value);
    return this.#fitted(value, digits ?? "");
  }

  /** Text is left as it is, unless `--dates` asks for dates to be rewritten. */
  #text(text: string): string {
    const { dates } = this.#flags;
    if (dates === undefined || dates === "text") return text;
    if (this.#kind === "text" && !this.#habits.isAllDates) return text;
    return isoDate(text.trim(), dates, true) ?? text;
  }

  #number(text: string): Value {
    if (isSmallInteger(text)) return Number(text);
    if (/^(?:true|false)$/i.test(text)) return Number(/^t/i.test(text));
    if (this.#kind === "boolean" && /^(?:t|f|y|n|yes|no)$/i.test(text))
      return Number(/^[ty]/i.test(text));
    const digits = this.#digits(text);
    if (digits === null) {
      if (this.#column.type === unknownType && isIsoDate(text)) return text;
      const { mark } = this.#habits;
      const isOther =
        mark !== null && plainDigits(text, mark === "point" ? "comma" : "point") !== null;
      if (isOther)
        return this.#unfit(
          text,
          `is not a number with a decimal ${mark}, as others in the column are`,
        );
      const what = { integer: "an integer", boolean: "true or false" }[this.#kind as string];
      return this.#unfit(text, `is not ${what ?? "a number"}`);
    }
    const value = plainNumber(digits);
    // Kept as text, it would be rounded by the column.
    if (value === null) throw this.#tooLong(text);
    return this.#fitted(value, text);
  }

  #digits(text: string): string | null {
    const habits = this.#habits;
    if (habits.mark !== null) return plainDigits(text, habits.mark);
    const [point, comma] = [plainDigits(text, "point"), plainDigits(text, "comma")];
    if (point === comma) return point;
    if (point !== null && comma !== null && !(habits.prefersPoint && point.includes("."))) {
      throw new WrongCell(
        `${shownText(text)} is ambiguous: ${point} with --decimal point, or ${comma} with --decimal comma (in a new table, ${typeOption(this.#column.name, "TEXT")} keeps it as written)`,
      );
    }
    habits.mark = point === null ? "comma" : "point";
    return point ?? comma;
  }

  #fitted(value: Exclude<Value, null>, text: string): Value {
    if (this.#kind === "real" && typeof value === "bigint" && BigInt(Number(value)) !== value)
      throw this.#tooLong(text);
    if (this.#kind !== "integer" || this.#flags.keepText === true) return value;
    // 1.23457E+17 is what a spreadsheet leaves of a long integer.
    const isWhole = isReal(value) ? Number.isSafeInteger(value.real) : !isFraction(value);
    return isWhole ? value : this.#unfit(text, "is not an integer");
  }

  #date(text: string): Value {
    const { dates } = this.#flags;
    if (dates === "text" || isIsoDate(text)) return text;
    const habits = this.#habits;
    const read = (order: Order): string | null =>
      (habits.order ?? order) === order ? isoDate(text, order, dates !== undefined) : null;
    const [dmy, mdy] = [read("dmy"), read("mdy")];
    if (dmy !== null && mdy !== null && dmy !== mdy) {
      throw new WrongCell(
        `${shownText(text)} is ambiguous: ${dmy} with --dates dmy, or ${mdy} with --dates mdy (--dates text keeps it as written)`,
      );
    }
    if (dmy !== mdy) habits.order = dmy === null ? "mdy" : "dmy";
    const date = dmy ?? mdy;
    if (date !== null) return date;
    // Unix times and Julian days are dates to SQLite; the five digits of a spreadsheet's day are not.
    if (/^(?:0|-?\d{6,}(?:\.\d+)?)$/.test(text)) return plainNumber(text) ?? text;
    if (
      dates === undefined &&
      (isoDate(text, "dmy", true) ?? isoDate(text, "mdy", true)) !== null
    ) {
      const why = habits.order === null ? "has a short year" : "is unlike the column's other dates";
      return this.#unfit(text, `${why}; state the order with --dates dmy or --dates mdy`);
    }
    return this.#unfit(text, "is not a date");
  }

  #unfit(text: string, what: string): string {
    if (this.#flags.keepText === true) return text;
    const asNull = /^(?:null|nan?|n\/a|#n\/a|none|\\N|-)$/i.test(text)
      ? `--null '${text}' reads it as NULL, `
      : "";
    // An INTEGER PRIMARY KEY cannot hold text.
    const isIntegerKey = this.#column.isKey && this.#kind === "integer";
    const asText = isIntegerKey
      ? "a key of type TEXT can hold it"
      : "--keep-text stores it as it is";
    throw new WrongCell(`${shownText(text)} ${what} (${asNull}${asText})`);
  }

  #tooLong(text: string): WrongCell {
    const { type } = this.#column;
    return new WrongCell(
      `${shownText(text)} has more digits than ${type} holds; use a TEXT column`,
    );
  }
}

function isFraction(value: Value): boolean {
  return typeof value === "number" && !Number.isInteger(value);
}

/** The API writes a BLOB as a list of bytes. */
function bytesOf(json: string): Uint8Array | null {
  if (!/^\[[\d,]*\]$/.test(json)) return null;
  const bytes = JSON.parse(json) as number[];
  return bytes.every((byte) => byte < 256) ? Uint8Array.from(bytes) : null;
}
