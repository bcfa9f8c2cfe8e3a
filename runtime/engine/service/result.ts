/** Serializable forms of statements and transaction results, as exchanged with the writer process. */
import {
  type Parameters,
  ServiceError,
  type ServiceErrorCode,
  type Statement,
  type TransactResult,
} from "./node-service.ts";

export interface PlainError {
  readonly code: ServiceErrorCode;
  readonly message: string;
  readonly sqlite: string | null;
  readonly hint: string | null;
}

/** A `TransactResult` whose error is a plain object. */
export type PlainResult =
  | Extract<TransactResult, { type: "committed" }>
  | (Omit<Extract<TransactResult, { type: "failed" }>, "error"> & { readonly error: PlainError });

/** Ends every rehearsal (an uncommitted run of an open transaction). No client sees it, so it is shared to save a stack trace. */
const rolledBack = new ServiceError("sql", "the rehearsal was rolled back");

export function resultOf(plain: PlainResult): TransactResult {
  if (plain.type !== "failed") return plain;
  return { ...plain, error: plain.replay?.end === "rehearsed" ? rolledBack : errorOf(plain.error) };
}

export function errorOf({ code, message, sqlite, hint }: PlainError): ServiceError {
  return new ServiceError(code, message, {
    ...(sqlite === null ? {} : { sqlite }),
    ...(hint === null ? {} : { hint }),
  });
}

/** Makes an error serializable for another process. An unexpected error keeps its stack trace. */
export function plainError(error: unknown): PlainError {
  if (error instanceof ServiceError) {
    const { code, message, sqlite, hint } = error;
    return { code, message, sqlite, hint };
  }
  const message = error instanceof Error ? (error.stack ?? error.message) : String(error);
  return { code: "internal", message, sqlite: null, hint: null };
}

/** The result of a transaction that failed and changed nothing. */
export function failedResult(
  statement: number,
  error: Omit<PlainError, "sqlite" | "hint"> & Partial<PlainError>,
  seconds: number,
): PlainResult {
  return { type: "failed", statement, error: { sqlite: null, hint: null, ...error }, seconds };
}

/** A statement on its way to the writer process. */
export type PlainStatement = readonly [
  sql: string,
  parameters: Parameters,
  asSent?: Statement["asSent"],
];

export function withoutSigns(list: readonly PlainStatement[]): Statement[] {
  return list.map(([sql, given, asSent]) => {
    const parameters = withoutPrefixes(given);
    return asSent === undefined ? { sql, parameters } : { sql, parameters, asSent };
  });
}

/** SQLite shows `:a` and `?1`, better-sqlite3 wants `a` and `1`. */
export function withoutPrefixes(parameters: Parameters): Parameters {
  if (Array.isArray(parameters)) return parameters as Parameters;
  const named = Object.entries(parameters).map(
    ([name, value]) => [name.replace(/^[:@$?]/, ""), value] as const,
  );
  return Object.fromEntries(named);
}
