/**
 * Translates the schema to PostgreSQL's SQL for an export. It starts from the statements with which the PostgreSQL front end
 * builds its system catalogs, so tables are exported as clients see them there. Each statement is tried in an empty PostgreSQL
 * (PGlite), so what would not load is named in advance.
 */
import { setFlagsFromString } from "node:v8";
import { PGlite } from "@electric-sql/pglite";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import type { SchemaObject } from "../../../../core/schema/schema-source.ts";
import { isWord, quoteName } from "../../../../core/sql/quoting.ts";
import { tokenize } from "../../../../core/sql/sql-tokens.ts";
import { operator } from "../../../engine/rights/authenticator.ts";
import {
  type Relation,
  type RelationColumn,
  Relations,
} from "../../../front/postgres/sql/relations.ts";
import { mirrorOf, type Step } from "../../../front/postgres/system-catalogs/mirror.ts";
import { CliError, exitCodes } from "../../common/exit-codes.ts";
import { type Names, translate, varyingDefault } from "./expressions.ts";

export interface PostgresSchema {
  readonly statements: string[];
  /** The columns that COPY fills, by table. */
  readonly tables: Map<string, readonly RelationColumn[]>;
}

/** Statements that only the system catalogs need: they set the oids of enums, and show a view's source. */
const onlyForCatalogs = /^(?:(?:RE)?SET ROLE|WITH |COMMENT ON VIEW .* IS 'CREATE\s+VIEW)/is;
/** How the catalogs wrap an expression in SQLite's SQL. Quoted text matches too, so that it is skipped. */
const wrapped =
  /"[^"]*"|'[^']*'|( GENERATED ALWAYS AS \()?sqlite\('((?:[^']|'')*)', NULL::((?:"[^"]*"|\([^)]*\)|[^"()])+)\)(\) STORED)?/g;

/** @throws CliError if PostgreSQL refuses a table */
export async function postgresSchema(
  objects: readonly SchemaObject[],
  tables: readonly string[],
  leaveOut: (what: string) => void,
): Promise<PostgresSchema> {
  objects.flatMap(withoutEquivalent).forEach((what) => leaveOut(what));
  const kept = objects.filter(({ kind, name }) => kind !== "virtual" || tables.includes(name));
  const texts = kept.map(({ sql }) => sql);
  const relations = new Relations(texts, () => []);
  const schema: PostgresSchema = { statements: [], tables: new Map() };
  // Optimizing PostgreSQL's code would take longer than these statements do.
  setFlagsFromString("--liftoff-only");
  const db = await PGlite.create({
    initDbStartParams: ["--wal-segsize=1", "--set=shared_buffers=1MB"],
  });
  /** @returns why it failed; null if it is part of the schema now */
  const attempt = async (write: () => string): Promise<(Error & { code?: string }) | null> => {
    try {
      const sql = write();
      await db.query(sql);
      schema.statements.push(sql);
      return null;
    } catch (error) {
      return error as Error;
    }
  };
  try {
    let steps = mirrorOf(texts)
      .steps.map(({ step }) => step)
      .filter(([sql]) => sql !== undefined && !onlyForCatalogs.test(sql));
    // A view may read one that is declared after it.
    for (let isLast = false; steps.length > 0; ) {
      const failed: Step[] = [];
      for (const step of steps) {
        const [sql = ""] = step;
        const why = await attempt(() => statementOf(step, relations));
        if (why === null) continue;
        if (sql.startsWith("CREATE TABLE")) {
          const refusal = await attempt(() =>
            sql.replace(wrapped, (all, generated) => (generated ? "" : all)),
          );
          if (refusal !== null)
            throw new CliError(
              exitCodes.failure,
              `PostgreSQL refuses ${headOf(sql)}: ${refusal.message}`,
            );
          leaveOut(
            `the expressions of generated columns in ${headOf(sql)}, but not their values: ${why.message}`,
          );
        } else if (isLast) leaveOut(`${headOf(sql)}: ${why.message}`);
        // In PostgreSQL, two tables cannot have keys of the same name.
        else failed.push(duplicateNames.includes(why.code ?? "") ? step.map(unnamed) : step);
      }
      isLast = failed.length === steps.length;
      steps = failed;
    }
    for (const name of tables)
      schema.tables.set(name, await copiedColumns(db, relations.permitted(name, "read", operator)));
    return schema;
  } finally {
    relations.close();
    await db.close();
  }
}

const duplicateNames = ["42P07", "42710"];
const unnamed = (sql: string): string => sql.replace(/ ADD CONSTRAINT (?:"[^"]*")+/, " ADD");
const headOf = (sql: string): string => /^(?:"[^"]*"|[A-Z ])+/.exec(sql)?.[0].trim() ?? sql;

function withoutEquivalent({ kind, name, tokens }: SchemaObject): string[] {
  if (kind === "trigger") return [`trigger ${name}`];
  if (kind === "virtual") return [`the module and rowids of virtual table ${name}`];
  return tokens.flatMap((token, i) => {
    const next = tokens[i + 1];
    if (next === undefined || !("name" in next) || /^(?:binary|abort)$/i.test(next.name)) return [];
    if (isWord(token, "COLLATE")) return `COLLATE ${next.name} in ${kind} ${name}`;
    const isClause = isWord(tokens[i - 1], "ON") && isWord(token, "CONFLICT");
    return isClause ? `ON CONFLICT ${next.name} in ${kind} ${name}` : [];
  });
}

/** A step lists alternative statements. Except in a view, the last one wraps the expressions to translate. @throws PgError */
function statementOf(step: Step, relations: Relations): string {
  const [first = "", last = ""] = [step[0], step.at(-1)];
  if (first.startsWith("CREATE VIEW")) {
    const at = tokenize(first).find((token) => isWord(token, "AS"))?.end;
    return `${first.slice(0, at)} ${translate(first.slice(at), namesIn(first.slice(at), relations))}`;
  }
  const isDefault = headOf(last).endsWith("SET DEFAULT");
  let isKnown = false;
  const sql = last.replace(wrapped, (all, open = "", quoted?: string, type = "", close = "") => {
    if (quoted === undefined) return all;
    const text = quoted.replaceAll("''", "'");
    const varying = isDefault ? varyingDefault(text, type) : null;
    isKnown = isDefault && varying === null && step.length > 1;
    return isKnown
      ? all
      : open + (varying ?? translate(text, namesIn(headOf(last), relations), open !== "")) + close;
  });
  return isKnown ? first : sql;
}

/** The tables and views that the SQL names, and their columns. */
function namesIn(sql: string, relations: Relations): Names {
  const named = tokenize(sql).flatMap((token) =>
    token.kind === "name" && relations.has(token.name)
      ? relations.permitted(token.name, "read", operator)
      : [],
  );
  const all = [...named, ...named.toReversed().flatMap(({ columns }) => columns)];
  return new Map(all.map((one) => [foldCase(one.name), one]));
}

async function copiedColumns(db: PGlite, { name, columns }: Relation): Promise<RelationColumn[]> {
  const { rows } = await db.query<{ at: number; attnotnull: boolean }>(
    `SELECT at::int - 1 AS at, attnotnull FROM unnest($2::name[]) WITH ORDINALITY AS given (attname, at)
      JOIN pg_attribute USING (attname) WHERE attrelid = $1::text::regclass AND attgenerated = '' ORDER BY at`,
    [`public.${quoteName(name)}`, columns.map((column) => column.name)],
  );
  return rows.map(({ at, attnotnull }) => ({
    ...(columns[at] as RelationColumn),
    notNull: attnotnull,
  }));
}
