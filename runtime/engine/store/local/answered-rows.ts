/** Collects the result rows of a transaction's statements, from RETURNING or SELECT. */
import { OpError } from "../../../../core/crdt/op-values.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import type { Statement } from "../../../base/sqlite/db.ts";
import { fromSqlExact } from "../../../base/sqlite/sql-value.ts";

export interface AnsweredRows {
  readonly columns: readonly string[];
  readonly rows: readonly (readonly Value[])[];
}

/**
 * The size limit for all results of a transaction, estimated as JSON: other writers wait meanwhile, and the rows stay
 * in memory until the response is sent.
 */
const maxBytes = 8 * 1024 * 1024;

export class ResultCollector {
  /** The bytes remaining under the limit. */
  room = maxBytes;

  /** @param found the statement's rows, with INTEGERs as bigints. @throws OpError if they exceed the limit */
  read(statement: Statement, found: Iterable<unknown>): AnsweredRows {
    const rows: Value[][] = [];
    for (const raw of found as Iterable<unknown[]>) {
      const row = raw.map(fromSqlExact);
      for (const value of row) this.room -= bytesOf(value);
      if (this.room < 0) throw tooMuch();
      rows.push(row);
    }
    return { columns: statement.columns().map(({ name }) => name), rows };
  }
}

/** Concatenates two results. The second may lack columns of the first. */
export function joined(answer: AnsweredRows, more: AnsweredRows | null): AnsweredRows {
  if (more === null || more.rows.length === 0) return answer;
  const { columns, rows } = answer;
  const isAlike = columns.length === more.columns.length;
  const places = columns.map((name, i) => (isAlike ? i : more.columns.indexOf(name)));
  const added = more.rows.map((row) => places.map((place) => row[place] ?? null));
  return { columns, rows: [...rows, ...added] };
}

/** Estimates the size in JSON, where a number has some digits and a BLOB is a list of bytes. */
function bytesOf(value: Value): number {
  if (typeof value === "string") return value.length + 3;
  return value instanceof Uint8Array ? 4 * value.length + 3 : 16;
}

function tooMuch(): OpError {
  return new OpError(
    "SQLITE_TOOBIG",
    `a transaction can return at most ${maxBytes / 1024 / 1024} MB of rows`,
    "return fewer columns, split the transaction into several, or read the rows with a query",
  );
}
