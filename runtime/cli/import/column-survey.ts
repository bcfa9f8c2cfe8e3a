/** Infers from the cells of an imported column which type holds them all, and how its numbers and dates are written. */
import { storageClassOf } from "../../../core/crdt/value.ts";
import { isExact } from "../../client/wire/value-text.ts";
import { isIsoDate, isoDate, type Order } from "./dates.ts";
import { Lookalikes } from "./lookalikes.ts";
import { isSmallInteger, type Mark, plainDigits, plainNumber } from "./numbers.ts";
import type { Cell, Line } from "./formats/records.ts";
import type { ImportFlags } from "./source.ts";

type Kind = "integer" | "long" | "real" | "boolean" | "date" | "datetime" | "blob" | "text";

interface Found {
  readonly text: string;
  readonly line: Line;
}

export class ColumnSurvey {
  /** The number of cells that are not NULL. */
  filled = 0;
  /** Each decimal mark, and each order of day and month, that is the only valid reading of some cell. In the order seen. */
  readonly marks = new Set<Mark>();
  readonly orders = new Set<Order>();
  /** The first ambiguous cell, such as 1,234 or 01/02/2024. */
  doubt: Found | null = null;
  /** The first cell that forces the type TEXT: it is plain text, or its decimal mark or date order contradicts earlier cells. */
  odd: Found | null = null;
  /** The first cell that is no number and whose quotes mark it as text. */
  literal: Found | null = null;
  /** The first cell that the file states to be text, and that is no date. */
  undated: Found | null = null;
  /** Positive if most cells are not plain text: the count of numbers, dates and booleans, minus the count of plain texts. */
  lead = 0;
  /** Whether every cell is a date that `--dates` can rewrite. */
  isAllDates = true;
  readonly lookalikes = new Lookalikes();
  readonly #flags: ImportFlags;
  readonly #kinds = new Set<Kind>();
  /** Marks with which some number has a fraction. */
  readonly #fractions = new Set<Mark>();
  #hasTyped = false;

  constructor(flags: ImportFlags) {
    this.#flags = flags;
  }

  /** Takes one cell into account. @param isFinal whether to skip cells after the first 100 once the column is known to be text. */
  add(cell: Cell, line: Line, isFinal: boolean): void {
    if (cell === null || cell === undefined) return;
    this.filled++;
    if (typeof cell !== "string") {
      // An empty string says nothing about the type.
      if (cell.value === "" && cell.isLiteral === true) {
        this.literal ??= { text: "", line };
        return;
      }
      this.#hasTyped = true;
      if (this.literal === null && cell.isLiteral === true && Number.isNaN(Number(cell.value)))
        this.literal = { text: cell.value as string, line };
      if (typeof cell.value !== "string") this.isAllDates = false;
      else if (this.undated === null) this.#addText(cell.value, cell.isLiteral === true, line);
      const kind = typeof cell.value === "bigint" ? "long" : storageClassOf(cell.value);
      this.#kinds.add(
        cell.digits === "true" || cell.digits === "false" ? "boolean" : (kind as Kind),
      );
      return;
    }
    if (isFinal && this.odd !== null && this.filled > 100) return;
    const text = cell.trim();
    if (text === "") return;
    const kind = this.#numberKind(text, line) ?? this.#dateKind(text, line) ?? this.#wordKind(text);
    this.#kinds.add(kind);
    this.isAllDates &&= kind === "date" || kind === "datetime";
    this.lead += kind === "text" ? -1 : 1;
    if (this.odd !== null) return;
    if (kind === "text" || this.marks.size > 1 || this.orders.size > 1) this.odd = { text, line };
  }

  /** Whether the column has numbers with fractions, written with this mark and no other. */
  hasDecimals(mark: Mark): boolean {
    return this.odd === null && this.marks.has(mark) && this.#fractions.has(mark);
  }

  /** The type that changes no value; "" if only a column without a type does that. */
  typeWith(mark: Mark | null): string {
    const kinds = new Set(this.#kinds);
    if (mark === null ? this.#fractions.size > 0 : this.#fractions.has(mark)) kinds.add("real");
    const only = (...some: Kind[]): boolean => kinds.isSubsetOf(new Set(some));
    if (kinds.size === 0 || this.odd !== null) return "TEXT";
    if (only("integer", "long")) return "INTEGER";
    if (only("integer", "real")) return "REAL";
    if (only("boolean")) return "BOOLEAN";
    if (only("date")) return "DATE";
    if (only("date", "datetime")) return "DATETIME";
    if (only("blob")) return "BLOB";
    if (only("integer", "long", "real")) return "NUMERIC";
    return this.#hasTyped && !only("text", "date", "datetime") ? "" : "TEXT";
  }

  /** Text that the file marks as text is read as a date only with `--dates`. */
  #addText(text: string, isLiteral: boolean, line: Line): void {
    if (text === "" || isIsoDate(text)) return;
    const isDate = this.#flags.dates !== undefined && this.#dateKind(text.trim(), line) !== null;
    if (!isDate) this.undated = { text, line };
    this.isAllDates &&= isDate && !isLiteral;
  }

  #numberKind(text: string, line: Line): Kind | null {
    if (isSmallInteger(text)) return "integer";
    // Most cells are like those before them.
    if (this.marks.has("point") && /^-?(?:0|[1-9]\d{0,6})\.\d{1,8}$/.test(text)) {
      this.lookalikes.addNumber(text);
      this.#fractions.add("point");
      return "integer";
    }
    if (text[4] === "-" && text[7] === "-") return null;
    const { decimal } = this.#flags;
    const point = decimal === "comma" ? null : plainDigits(text, "point");
    const comma = decimal === "point" ? null : plainDigits(text, "comma");
    const digits = point ?? comma;
    if (digits === null) return null;
    if (point === null || comma === null) this.marks.add(point === null ? "comma" : "point");
    else if (point !== comma) this.doubt ??= { text, line };
    const value = plainNumber(digits);
    // Postcodes, telephone numbers and codes such as 12E3 would not be written back as they came.
    if (value === null || /^(?:\+\d[\d ]*$|-?0\d|\d+E\d+$)/.test(text)) return "text";
    if (typeof value !== "bigint" && !isExact(digits)) return "text";
    this.lookalikes.addNumber(text);
    if (/[.e]/i.test(point ?? "")) this.#fractions.add("point");
    if (/[.e]/i.test(comma ?? "")) this.#fractions.add("comma");
    return typeof value === "bigint" ? "long" : "integer";
  }

  #dateKind(text: string, line: Line): Kind | null {
    const { dates } = this.#flags;
    if (dates === "text") return null;
    if (isIsoDate(text)) return text.length > 10 ? "datetime" : "date";
    const dmy = dates === "mdy" ? null : isoDate(text, "dmy", dates !== undefined);
    const mdy = dates === "dmy" ? null : isoDate(text, "mdy", dates !== undefined);
    const date = dmy ?? mdy;
    if (date === null) return null;
    this.lookalikes.addDate(text);
    if (dmy === null || mdy === null) this.orders.add(dmy === null ? "mdy" : "dmy");
    else if (dmy !== mdy) this.doubt ??= { text, line };
    return date.length > 10 ? "datetime" : "date";
  }

  #wordKind(text: string): Kind {
    return /^(?:true|false)$/i.test(text) ? "boolean" : "text";
  }
}
