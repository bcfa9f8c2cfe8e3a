/** An expression of a default, check, index or view, translated to SQLite's SQL, with what is known about its PostgreSQL type. */
import { unsupported } from "../sql/tree.ts";

export interface Term {
  /** SQL that can be used as an operand without further parentheses. */
  readonly sql: string;
  /** The family of its type, as in `ColumnType`, such as "int". It is "unknown" for a quoted constant, and "null" for NULL. */
  readonly family: string;
  readonly isLocal?: boolean | undefined;
  readonly ignoresCase?: boolean | undefined;
  /** The decimal places of a `numeric`, if they are known. */
  readonly scale?: number | undefined;
  /** The width of an integer, if it is known to be less than 64. */
  readonly bits?: number | undefined;
  /** The text of a constant. */
  readonly literal?: string | undefined;
  /** The time zone in which a constant was written. */
  readonly zone?: string | undefined;
  /** Present if this is the current time. */
  readonly clock?: Clock;
}

export interface Clock {
  /** The original expression, which PostgreSQL sessions evaluate in place of SQLite's. */
  readonly text: string;
  /** The modifiers by which SQLite moves the time. */
  readonly shifts: readonly string[];
}

export function refuse(what: string): never {
  throw unsupported(
    what,
    "Defaults, checks, indexes and views take fewer expressions than queries: see docs/start/from/postgresql.md.",
  );
}
