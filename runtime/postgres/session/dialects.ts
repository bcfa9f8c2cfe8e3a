/** How a listener reads a client's text: as PostgreSQL's SQL, which is translated, or as SQLite's, which is not. */
import type { PgConfig } from "../../config/node-config.ts";
import { TimeSlice } from "../../process/time-slice.ts";
import { ServiceError } from "../../service/node-service.ts";
import { eachPart, firstWord } from "../../../core/crdt/sql-text.ts";
import { PgError } from "../errors.ts";
import type { Query, Translated } from "../sql/statement.ts";
import { type PgType, typeOfDeclared, typeOfOid, types } from "../types/types.ts";
import type { Source } from "./portal.ts";
import type { SessionState } from "./state.ts";
import { sourcesOf as postgres } from "./translation.ts";

/** Splits a text into its statements. @throws PgError */
export type Dialect = (session: SessionState, text: string) => Source[] | Promise<Source[]>;

/** The first words of the statements that go to SQLite. The others, such as BEGIN and SET, are the session's. */
const passed = /^(SELECT|INSERT|REPLACE|UPDATE|DELETE|WITH|VALUES|PRAGMA|EXPLAIN)$/;
/** What drivers and tools ask of any PostgreSQL server, and SQLite does not have. */
const ofPostgres =
  /\b(pg_\w+|information_schema|(version|set_config|current_(schema|database|setting))\s*\()/i;
const maxStatements = 100_000;
const token = /'[^']*'|"[^"]*"|`[^`]*`|\[[^\]]*\]|--[^\n]*|\/\*[^]*?(?:\*\/|$)|['"`[][^]*|;/g;

const sqlite: Dialect = async (session, text) => {
  const sources: Source[] = [];
  const slice = new TimeSlice();
  for (const sql of statementsOf(text)) {
    if (passed.test(firstWord(sql))) sources.push(passThrough(session, sql));
    else {
      const command = sql.replace(/^\s*begin\s+(deferred|immediate|exclusive)\b/i, "BEGIN");
      for (const source of await postgres(session, command)) sources.push(source);
    }
    if (slice.isOver) await slice.next();
  }
  return sources;
};

export const dialects: Readonly<Record<PgConfig["dialect"], Dialect>> = { postgres, sqlite };

function statementsOf(text: string): string[] {
  const statements: string[] = [];
  let start = 0;
  for (const { 0: found, index } of text.matchAll(token)) {
    if (found !== ";") continue;
    if (statements.push(text.slice(start, index)) > maxStatements)
      throw new PgError("54000", `too many statements in one query: the limit is ${maxStatements}`);
    start = index + 1;
  }
  return [...statements, text.slice(start)].filter((sql) => sql.trim() !== "");
}

function passThrough(session: SessionState, text: string): Source {
  let known: { readonly version: number; readonly plan: Translated } | null = null;
  return async (oids) => {
    const { version } = session.shared.service.node.schema();
    if (known?.version === version) return known.plan;
    known = { version, plan: await planOf(session, text, oids) };
    return known.plan;
  };
}

async function planOf(
  session: SessionState,
  text: string,
  oids: readonly number[],
): Promise<Translated> {
  const translate = async (): Promise<Translated | undefined> =>
    (await postgres(session, text))[0]?.(oids);
  const { sql, count, verb } = scan(text);
  let described;
  try {
    described = await session.shared.service.describe(session.caller, { sql, parameters: [] });
  } catch (error) {
    const isUnknown =
      error instanceof ServiceError && error.code === "sql" && ofPostgres.test(text);
    const translated = isUnknown ? await translate() : undefined;
    if (translated === undefined) throw error;
    return translated;
  }
  const columns = described.columns;
  // SQLite has no types for parameters and expressions. Where the text is also PostgreSQL's, that tells which are numbers.
  const isOpen = count > 0 || columns.some(({ declared }) => declared === null);
  const guess = isOpen ? await translate().catch(() => undefined) : undefined;
  const like = guess?.kind === "query" ? guess : null;
  return {
    kind: "query",
    verb: described.readonly ? "SELECT" : verb,
    parameters: Array.from(
      { length: Math.max(count, oids.length) },
      (_, i) => typeOfOid(oids[i] ?? 0) ?? plainType(like?.parameters[i]),
    ),
    columns:
      columns.length === 0
        ? null
        : columns.map(({ name, declared }, i) => ({
            name,
            type:
              declared === null ? plainType(like?.columns?.[i]?.type) : typeOfDeclared(declared),
          })),
    table: null,
    locks: [],
    skipsLocked: false,
    bind: (values) => ({ sql, parameters: values.slice(0, count) }),
  };
}

/** Keeps only types whose values SQLite holds as they are. */
function plainType(type: PgType | undefined): PgType {
  if (type === types.int2 || type === types.int4) return types.int8;
  // Without its scale, which SQLite does not have.
  if (type?.name === "numeric") return types.numeric;
  const kept: readonly unknown[] = [types.int8, types.float8, types.bool, types.bytea];
  return type !== undefined && kept.includes(type) ? type : types.text;
}

/** Writes `$2` as `?2`: to SQLite, `$2` is a name, which is numbered by its place in the text. */
function scan(text: string): { sql: string; count: number; verb: Query["verb"] } {
  let [sql, copied, count] = ["", 0, 0];
  let verb: Query["verb"] | undefined;
  const names = new Set<string>();
  const isClosed = eachPart(text, (part, at) => {
    if (/^[$?]\d+$/.test(part)) {
      sql += `${text.slice(copied, at)}?`;
      copied = at + 1;
      count = Math.max(count, Number(part.slice(1)));
    } else if (part === "?") count++;
    else if (/^[:@$]/.test(part) && !names.has(part)) {
      names.add(part);
      count++;
    } else if (/^(insert|update|delete)$/i.test(part)) verb ??= part.toUpperCase() as Query["verb"];
  });
  if (!isClosed) throw new PgError("42601", "unterminated quoted string or identifier");
  return { sql: sql + text.slice(copied), count, verb: verb ?? "INSERT" };
}
