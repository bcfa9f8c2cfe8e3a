/** An error as PostgreSQL's clients receive it: a SQLSTATE, a message and optional fields. */

export interface ErrorFields {
  readonly severity?: "ERROR" | "FATAL";
  readonly detail?: string;
  readonly hint?: string;
  /** The position in the statement, in characters from 1. */
  readonly position?: number;
  /** The context, such as the line of a COPY. */
  readonly where?: string;
  readonly schema?: string;
  readonly table?: string;
  readonly column?: string;
  readonly constraint?: string;
  /** PostgreSQL's function that raises the error, where drivers depend on it. */
  readonly routine?: string;
}

export class PgError extends Error {
  override name = "PgError";
  /** The SQLSTATE. */
  readonly code: string;
  readonly fields: ErrorFields;

  constructor(code: string, message: string, fields: ErrorFields = {}) {
    super(message);
    this.code = code;
    this.fields = fields;
  }
}

export function notSupported(message: string, hint?: string): PgError {
  return new PgError("0A000", message, hint === undefined ? {} : { hint });
}

/** A client's text in a message. It may be megabytes long, and a message cannot hold a zero byte. */
export function quoted(text: string): string {
  return `"${(text.length > 100 ? `${text.slice(0, 100)}...` : text).replaceAll("\0", "\\0")}"`;
}

export function invalidInput(type: string, text: string): PgError {
  return new PgError("22P02", `invalid input syntax for type ${type}: ${quoted(text)}`);
}

/** Removes the white space that PostgreSQL ignores around a value; `trim` would also remove Unicode's. */
export function trimmed(text: string): string {
  const isSpace = (code: number): boolean => code === 32 || (code >= 9 && code <= 13);
  let [start, end] = [0, text.length];
  while (isSpace(text.charCodeAt(start))) start++;
  while (end > start && isSpace(text.charCodeAt(end - 1))) end--;
  return text.slice(start, end);
}
