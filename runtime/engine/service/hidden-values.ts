/**
 * Keeps stored values out of the errors of writes. SQLite evaluates generated columns, CHECK constraints and indexes on
 * rows that the writer may have no right to read, and some of its errors quote their argument.
 */
import { quoteText } from "../../../core/sql/quoting.ts";
import { holds, type Principal } from "../rights/authenticator.ts";
import { ServiceError } from "./node-service.ts";

/** The parts of SQLite's messages that are known to be fixed text. */
const fixedStart =
  /^(?:bad JSON path|JSON path error|malformed JSON|JSON cannot hold BLOB values|integer overflow|LIKE or GLOB pattern too complex|ESCAPE expression must be a single character|too many levels of trigger recursion)/;

/**
 * @param writes the tables that the transaction writes, also through triggers and foreign keys.
 * @param schema the `CREATE` statements.
 */
export function withoutHiddenValues(
  error: ServiceError,
  principal: Principal,
  writes: Iterable<string>,
  schema: readonly string[],
): ServiceError {
  if (principal.admin || principal.read.has("*") || !mayQuote(error, schema)) return error;
  const readsAll = [...writes].every((table) => holds(principal.read, table));
  if (readsAll && !mayFeedVirtualTables(schema)) return error;
  const { code, message, sqlite } = error;
  const what = sqlite === "SQLITE_ERROR" ? "an expression failed" : "a trigger refused the write";
  const reported = fixedStart.exec(message)?.[0] ?? what;
  if (reported === message) return error;
  return new ServiceError(code, reported, {
    sqlite,
    hint: 'details are hidden because they may quote a value that this token may not read; a token with read = ["*"] sees them',
  });
}

/** Failed constraints name only parts of the schema. So do the node's own errors, which have hints. */
function mayQuote({ sqlite, message, hint }: ServiceError, schema: readonly string[]): boolean {
  if (sqlite !== "SQLITE_CONSTRAINT_TRIGGER") return sqlite === "SQLITE_ERROR" && hint === null;
  // The message of RAISE may be any expression.
  const literal = quoteText(message);
  return !schema.some((sql) => sql.includes(literal));
}

/** Triggers that only maintain virtual tables need no rights, so they may read any table. */
function mayFeedVirtualTables(schema: readonly string[]): boolean {
  const has = (kind: RegExp): boolean => schema.some((sql) => kind.test(sql));
  return has(/^CREATE\b[^(]*\bVIRTUAL\b/i) && has(/^CREATE\b[^(]*\bTRIGGER\b/i);
}
