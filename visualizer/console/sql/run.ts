/** Runs the statements in the console's SQL editor. Reads run one by one, and a script that writes runs as one transaction. */
import { type PatinaClient, PatinaError, type Value } from "../../../runtime/client/client.ts";
import { type LastWrite, namesAsWritten } from "../../../runtime/client/last-write.ts";
import type { Rows } from "../follow.ts";
import { asStored } from "../values.ts";
import { changeSchema } from "./schema-change.ts";
import { placeOf, type ScriptStatement, type Span } from "./script.ts";

export const maxRows = 1000;
/** A result stops early once its values are this long together. */
const maxLength = 20_000_000;

export interface Result {
  readonly statement: ScriptStatement;
  /** Empty if the statement returns no rows. */
  readonly columns: readonly string[];
  readonly rows: Rows;
  /** Whether the query has more rows than these. */
  readonly isCut: boolean;
  /** The number of rows changed; null for a read. */
  readonly changed: number | null;
  readonly seconds: number;
}

export interface Outcome {
  readonly results: readonly Result[];
  /** What became of a schema change. */
  readonly report?: HTMLElement;
  readonly failure: { readonly error: unknown; readonly place: Span | null } | null;
}

const writes = new Set(["INSERT", "REPLACE", "UPDATE", "DELETE", "SAVEPOINT", "RELEASE"]);
const schemaVerbs = new Set(["CREATE", "ALTER", "DROP"]);

export function isWrite(script: readonly ScriptStatement[]): boolean {
  return script.some(({ verb }) => writes.has(verb) || schemaVerbs.has(verb));
}

/** Never throws. @param signal stops reads; a transaction cannot be stopped. */
export async function runScript(
  client: PatinaClient,
  last: LastWrite,
  script: readonly ScriptStatement[],
  signal: AbortSignal,
): Promise<Outcome> {
  const isWrapped =
    script[0]?.verb === "BEGIN" && /^(?:COMMIT|END)$/.test(script.at(-1)?.verb ?? "");
  const statements = isWrapped ? script.slice(1, -1) : script;
  const results: Result[] = [];
  const isDdl = statements.some(({ verb }) => schemaVerbs.has(verb));
  try {
    if (isDdl) return { results, report: await changeSchema(client, statements), failure: null };
    if (isWrite(statements))
      return { results: await transact(client, last, statements), failure: null };
    for (const statement of statements) results.push(await read(client, last, statement, signal));
    return { results, failure: null };
  } catch (error) {
    if (!(error instanceof PatinaError) || error.code === "unreachable")
      return { results, failure: { error, place: null } };
    const failed = statements[isWrite(statements) ? (error.statement ?? -1) : results.length];
    // These calls only compile the statement and change nothing, so they are safe for locating the error.
    const failsAlike = (sql: string): Promise<boolean> =>
      (isDdl ? client.draftSchema(sql) : client.textParameters(sql)).then(
        () => false,
        (other: unknown) => (other as Error).message === error.message,
      );
    const place = failed === undefined ? null : await placeOf(failed, error.message, failsAlike);
    return { results, failure: { error, place } };
  }
}

async function transact(
  client: PatinaClient,
  last: LastWrite,
  statements: readonly ScriptStatement[],
): Promise<Result[]> {
  const results = await last.transaction(
    client,
    statements.map(({ sql }) => sql),
    asStored,
  );
  return results.map(({ columns = [], rows = [], rows_affected, time }, i) => {
    const statement = statements[i] as ScriptStatement;
    const changed = writes.has(statement.verb) ? rows_affected : null;
    return {
      statement,
      columns: namesAsWritten(columns),
      rows,
      isCut: false,
      changed,
      seconds: time,
    };
  });
}

async function read(
  client: PatinaClient,
  last: LastWrite,
  statement: ScriptStatement,
  signal: AbortSignal,
): Promise<Result> {
  const began = performance.now();
  const answer = await client.query(last.carry(statement.sql), [], { ...asStored, signal });
  const rows: (readonly Value[])[] = [];
  let length = 0;
  let isCut = false;
  // Leaving the loop cancels the query.
  for await (const row of answer) {
    isCut = rows.length === maxRows || length > maxLength;
    if (isCut) break;
    rows.push(row);
    for (const value of row)
      if (typeof value === "string" || value instanceof Uint8Array) length += value.length;
  }
  const seconds = answer.seconds ?? (performance.now() - began) / 1000;
  return {
    statement,
    columns: namesAsWritten(answer.columns),
    rows,
    isCut,
    changed: null,
    seconds,
  };
}
