/** Gives every error the SQLSTATE, wording and fields that PostgreSQL has for it: programs branch on them. */
import { foldCase } from "../../../core/schema/parse-schema.ts";
import { PgError } from "../../base/sqlite/pg-values/pg-error.ts";
import { ServiceError, type ServiceErrorCode } from "../../engine/service/node-service.ts";
import { TransactionError } from "../../engine/service/transaction-error.ts";
import { partsOf } from "./constraints.ts";
import { isNotNullCheck } from "./schema-marks.ts";

export { type ErrorFields, notSupported, PgError } from "../../base/sqlite/pg-values/pg-error.ts";

const ofService: Partial<Record<ServiceErrorCode, string>> = {
  timeout: "57014",
  version_timeout: "57014",
  not_readonly: "25006",
  no_statements: "42601",
  unauthorized: "28P01",
  forbidden: "42501",
  bad_parameter: "22023",
  refused: "0A000",
  schema_changed: "40001",
  not_found: "42P01",
  overloaded: "53000",
  slow_consumer: "53000",
  disk_full: "53100",
  store_failed: "58030",
  shutting_down: "57P01",
  body_too_large: "54000",
};

const ofTransaction = {
  conflict: "40001",
  too_large: "54000",
  cancelled: "57014",
  locked: "55P03",
  deadlock: "40P01",
  absent: "55000",
};

const ofSqlite: Readonly<Record<string, string>> = {
  SQLITE_CONSTRAINT_PRIMARYKEY: "23505",
  SQLITE_CONSTRAINT_UNIQUE: "23505",
  SQLITE_CONSTRAINT_ROWID: "23505",
  SQLITE_CONSTRAINT_NOTNULL: "23502",
  SQLITE_CONSTRAINT_FOREIGNKEY: "23503",
  SQLITE_CONSTRAINT_CHECK: "23514",
  SQLITE_CONSTRAINT_TRIGGER: "P0001",
  SQLITE_CONSTRAINT_DATATYPE: "42804",
  SQLITE_MISMATCH: "42804",
  SQLITE_TOOBIG: "54000",
  SQLITE_RANGE: "08P01",
  SQLITE_SEQUENCE_AWAITED: "53000",
  SQLITE_SEQUENCE_TAKEN: "2200H",
  SQLITE_SEQUENCE_EXHAUSTED: "2200H",
};

/** SQLite has one code for all of these errors, so their SQLSTATE is chosen by the message. */
const ofMessage: readonly (readonly [RegExp, string])[] = [
  [/^no such table/, "42P01"],
  [/^no such column|has no column named/, "42703"],
  [/^no such function|^wrong number of arguments/, "42883"],
  [/^no such savepoint/, "3B001"],
  [/^ambiguous column name/, "42702"],
  [/syntax error|^unrecognized token|^incomplete input|values for \d+ columns/, "42601"],
  [/^misuse of (?:aliased )?(?:aggregate|window)|^aggregate functions are not allowed/, "42803"],
  [/^ON CONFLICT clause does not match|term out of range/, "42P10"],
  [/^cannot (?:INSERT into|UPDATE) generated column/, "428C9"],
  [/^cannot modify .* because it is a view/, "55000"],
  [/^integer overflow/, "22003"],
  [/^malformed JSON/, "22P02"],
  [/^too many |too (?:large|deep|complex)/, "54000"],
];

/** What PostgreSQL allows and the translator passes on, but SQLite refuses. */
const beyondSqlite: readonly (readonly [RegExp, string])[] = [
  [
    /^HAVING clause on a non-aggregate/,
    "HAVING without GROUP BY or an aggregate in the select list",
  ],
  [/^no such column: "?#\d/, "a reference to an outer query in this place"],
];

/** @param schema the node's statements, which are needed to name a violated constraint */
export function toPgError(error: unknown, schema: readonly string[] = []): PgError {
  if (error instanceof PgError) return error;
  if (!(error instanceof ServiceError)) {
    return new PgError("XX000", error instanceof Error ? error.message : String(error));
  }
  const hint = error.hint === null ? {} : { hint: error.hint };
  if (error instanceof TransactionError) {
    return new PgError(ofTransaction[error.reason], error.message, hint);
  }
  if (error.code !== "sql") {
    const isFatal = error.code === "unauthorized" || error.code === "shutting_down";
    const code = ofSqlite[error.sqlite ?? ""] ?? ofService[error.code] ?? "XX000";
    return new PgError(code, error.message, isFatal ? { ...hint, severity: "FATAL" } : hint);
  }
  const { code, message, fields } = statementError(error, schema);
  return new PgError(code, message, { ...hint, ...fields });
}

function statementError({ message, sqlite }: ServiceError, schema: readonly string[]): PgError {
  const known = ofSqlite[sqlite ?? ""];
  if (known !== undefined) return constraintError(known, message, schema);
  // Only the message of an error in a SQL function reaches this process (pg-values/functions.ts).
  const own = /^(.*) \(SQLSTATE (\w{5})\)$/s.exec(message);
  if (own !== null) return new PgError(own[2] as string, own[1] as string);
  const what = beyondSqlite.find(([pattern]) => pattern.test(message))?.[1];
  if (what !== undefined) return new PgError("0A000", `${what} is not supported`);
  if (sqlite?.startsWith("SQLITE_CONSTRAINT")) return new PgError("23000", message);
  return new PgError(ofMessage.find(([pattern]) => pattern.test(message))?.[1] ?? "42000", message);
}

/** SQLite names the table and columns of a key, the name or expression of a check, and nothing of a foreign key. */
function constraintError(code: string, message: string, schema: readonly string[]): PgError {
  const subject = /^(?:UNIQUE|NOT NULL|CHECK) constraint failed: (.*)$/s.exec(message)?.[1];
  if (subject === undefined) return new PgError(code, message);
  const table = subject.slice(0, subject.indexOf("."));
  const columns = subject.slice(table.length + 1).split(`, ${table}.`);
  if (code === "23502") {
    const column = columns[0] as string;
    const what = `null value in column "${column}" of relation "${table}" violates not-null constraint`;
    return new PgError(code, what, { schema: "public", table, column });
  }
  const found = partsOf(schema).constraints.filter((one) => {
    if (one.kind === "check")
      return code === "23514" && [one.name, one.expression].includes(subject);
    const isKey = one.kind === "pkey" || one.kind === "key" || (one.kind === "index" && one.unique);
    const key = one.columns.map((column) => `${one.table}.${column}`).join(", ");
    return isKey && (foldCase(key) === foldCase(subject) || subject === `index '${one.name}'`);
  });
  // Two tables may have the same check.
  const [one] = found;
  if (one === undefined || (code === "23514" && found.length > 1))
    return new PgError(code, message);
  const fields = { schema: "public", table: one.table, constraint: one.name };
  if (isNotNullCheck(one))
    return constraintError(
      "23502",
      `NOT NULL constraint failed: ${one.table}.${one.columns[0]}`,
      schema,
    );
  if (code === "23514") {
    const what = `new row for relation "${one.table}" violates check constraint "${one.name}"`;
    return new PgError(code, what, fields);
  }
  const what = `duplicate key value violates unique constraint "${one.name}"`;
  if (one.columns.includes(null)) return new PgError(code, what, fields);
  return new PgError(code, what, {
    ...fields,
    detail: `Key (${columns.join(", ")}) already exists.`,
  });
}
