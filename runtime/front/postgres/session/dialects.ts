/** How a listener reads a client's text: as PostgreSQL's SQL, which is translated, or as SQLite's, which is not. */
import type { PgConfig } from "../../../engine/config/node-config.ts";
import { allowedBytes } from "../../common/allowance.ts";
import { TimeSlice, turn } from "../../../base/process/time-slice.ts";
import { usualStyle } from "../../../base/sqlite/pg-values/text-forms.ts";
import { ServiceError } from "../../../engine/service/node-service.ts";
import { firstWord } from "../../../../core/sql/sql-text.ts";
import { scan, statementsOf } from "../sqlite-text.ts";
import type { Translated } from "../sql/statement.ts";
import { type PgType, styled, typeOfDeclared, typeOfOid, types } from "../types/types.ts";
import type { Source } from "./portal.ts";
import type { SessionState } from "./state.ts";
import { sourcesOf as postgres } from "./translation.ts";
import { unsupported } from "../sql/tree.ts";

/** Splits a text into its statements. @throws PgError */
export type Dialect = (session: SessionState, text: string) => Source[] | Promise<Source[]>;

/** The first words of the statements that go to SQLite. The session itself carries out the others, such as BEGIN and SET. */
const passed = /^(SELECT|INSERT|REPLACE|UPDATE|DELETE|WITH|VALUES|PRAGMA|EXPLAIN)$/;
/** What drivers and tools ask of any PostgreSQL server, and SQLite does not have. */
const ofPostgres =
  /\b(pg_\w+|information_schema|(version|set_config|current_(schema|database|setting))\s*\()/i;

const sqlite: Dialect = async (session, text) => {
  const sources: Source[] = [];
  const slice = new TimeSlice();
  const statements =
    text.length > allowedBytes ? await session.offload("statementsOf", text) : statementsOf(text);
  for (const sql of statements) {
    if (passed.test(firstWord(sql))) sources.push(passThrough(session, sql));
    else if (/^(?:CREATE|ALTER|DROP|COMMENT)$/.test(firstWord(sql)))
      throw unsupported(
        "changing the schema in SQLite's dialect",
        "Use `patina schema apply`, or a listener with PostgreSQL's dialect.",
      );
    else {
      const command = sql.replace(/^\s*begin\s+(deferred|immediate|exclusive)\b/i, "BEGIN");
      for (const source of await postgres(session, command)) sources.push(source);
    }
    if (slice.isOver) await slice.next();
  }
  return sources;
};

export const dialects: Readonly<Record<PgConfig["dialect"], Dialect>> = { postgres, sqlite };

function passThrough(session: SessionState, text: string): Source {
  let known: { readonly key: string; readonly plan: Translated } | null = null;
  return async (oids) => {
    const { version } = session.shared.service.node.schema();
    const key = `${version} ${session.settings.get("bytea_output")}`;
    if (known?.key !== key) known = { key, plan: await planOf(session, text, oids) };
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
  const { sql, count, verb } =
    text.length > allowedBytes ? await session.offload("scan", text) : scan(text);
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
  await turn();
  // SQLite has no types for parameters and expressions. If the text is valid in PostgreSQL too, its translation supplies them.
  const isOpen = count > 0 || columns.some(({ declared }) => declared === null);
  const guess = isOpen ? await translate().catch(() => undefined) : undefined;
  const like = guess?.kind === "query" ? guess : null;
  const style = { ...usualStyle, bytea: session.settings.timeStyle.bytea };
  const isQuery = described.readonly || /^(SELECT|VALUES)$/.test(firstWord(sql));
  return {
    kind: "query",
    verb: isQuery ? "SELECT" : verb,
    changesSequence: isQuery && !described.readonly ? "nextval() or setval()" : undefined,
    parameters: Array.from(
      { length: Math.max(count, oids.length) },
      (_, i) => typeOfOid(oids[i] ?? 0) ?? plainType(like?.parameters[i]),
    ),
    columns:
      columns.length === 0
        ? null
        : columns.map(({ name, declared }, i) => ({
            name,
            type: styled(
              declared === null ? plainType(like?.columns?.[i]?.type) : typeOfDeclared(declared),
              style,
            ),
          })),
    table: null,
    locks: [],
    bind: (values) => ({ sql, parameters: values.slice(0, count) }),
  };
}

/** Keeps only types whose values SQLite holds as they are. */
function plainType(type: PgType | undefined): PgType {
  if (type === types.int2 || type === types.int4) return types.int8;
  // Without its scale, which SQLite does not have.
  if (type?.name === "numeric") return types.numeric;
  return type !== undefined && /^(int8|float8|bool|bytea)$/.test(type.name) ? type : types.text;
}
