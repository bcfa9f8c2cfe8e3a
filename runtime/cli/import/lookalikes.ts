/** Recognizes imported columns that parse as numbers or dates, but may hold something else, such as versions or IP addresses. */
import { isIPv4 } from "node:net";

/** Distinct numbers kept for each column. Signs of version numbers, such as 1.1 beside 1.10, appear early if at all. */
const maxRemembered = 2000;

/** What the rest of the file suggests about a column. */
export interface Surroundings {
  /** Null for JSON. */
  readonly delimiter: string | null;
  /** These three say whether another column has decimal points, decimal commas, or non-ISO dates with four-digit years. */
  readonly hasPoints: boolean;
  readonly hasCommas: boolean;
  readonly hasFullYears: boolean;
}

export class Lookalikes {
  hasFullYears = false;
  /** How many numbers are not plain small integers, as with a point or a separator, and the first of them. */
  #marked = 0;
  #first = "";
  /** Whether each of them is grouped like an IP address or a telephone number. */
  #areCodes = true;
  /** The numbers that are two integers with a point or a comma between them. Null once another is seen, such as 4.05. */
  #pairs: Set<string> | null = new Set();
  /** The first spelling of each fraction, by its digits without the zeros at the end. */
  readonly #spellings = new Map<string, string>();
  /** Two cells that would become equal. */
  #twins: string | null = null;
  /** How many numbers look like a year and month, such as 2024.11, and the first that would lose its zero, such as 2024.10. */
  #months = 0;
  #october: string | null = null;
  #dottedDate: string | null = null;
  #shortDate: string | null = null;

  addNumber(text: string): void {
    if (this.#marked++ === 0) this.#first = text;
    this.#areCodes &&= isIPv4(text) || /^(?:\d{1,3} )?\d{3}([ .])\d{3}\1\d{3}$/.test(text);
    if (/^(?:19|20)\d\d\.(?:0?[1-9]|1[0-2])$/.test(text)) {
      this.#months++;
      if (text.endsWith("0")) this.#october ??= text;
    }
    const short = /^(\d{1,20}[.,]\d{1,20}?)0*$/.exec(text)?.[1];
    if (short !== undefined) {
      const known = this.#spellings.get(short) ?? text;
      if (known !== text) this.#twins ??= `"${known}" and "${text}"`;
      else if (this.#spellings.size < maxRemembered) this.#spellings.set(short, text);
    }
    if (this.#pairs === null) return;
    if (!/^(?:0\.|[1-9]\d*[.,])(?:0|[1-9]\d*)$/.test(text)) this.#pairs = null;
    else if (this.#pairs.size < maxRemembered) this.#pairs.add(text);
  }

  addDate(text: string): void {
    if (/^\d{4}\.(?:\d\.\d\d?|\d\d\.\d)$/.test(text)) this.#dottedDate ??= text;
    else if (/^\d\d?[-.]\d\d?[-.]\d\d$/.test(text)) this.#shortDate ??= text;
    else this.hasFullYears ||= /\d{4}/.test(text);
  }

  /** Why the cells may be no numbers; null if nothing suggests it. */
  ofNumbers(cells: number, { delimiter, hasPoints, hasCommas }: Surroundings): string | null {
    const first = this.#first;
    const isStray = /\..*\.\d+$/.test(first) && hasPoints && delimiter !== ";";
    if (this.#marked > 0 && (this.#areCodes || isStray))
      return `"${first}" may be an address, a version or a telephone number`;
    if (this.#twins !== null) return `${this.#twins} would become the same number`;
    if (this.#october !== null && this.#months === cells)
      return `"${this.#october}" may be a month or a version`;
    const pairs = this.#pairs;
    if (pairs === null) return null;
    // A program writes either all the zeros at the end of a fraction, or none.
    for (const text of pairs) {
      const rival = text.replace(/\.10$/, ".9");
      if (rival !== text && pairs.has(rival)) return `"${rival}" and "${text}" may be versions`;
    }
    // 1,234 may have a thousands separator, which is for the reader of cells to decide.
    const list = pairs.values().find((text) => /,/.test(text) && !/^\d{1,3},\d{3}$/.test(text));
    if (list === undefined || delimiter === ";") return null;
    const isUnusual = this.#marked < cells / 2 || /,\d{3}$/.test(list);
    return hasPoints || (delimiter === "," && !hasCommas && isUnusual)
      ? `"${list}" may be a list`
      : null;
  }

  /** Why the cells may be no dates; null if nothing suggests it. */
  ofDates({ hasFullYears }: Surroundings): string | null {
    const isStray = hasFullYears && !this.hasFullYears;
    const text = this.#dottedDate ?? (isStray ? this.#shortDate : null);
    return text === null ? null : `"${text}" may be a version or a code`;
  }
}
