/** Exports the database as a script for psql. The script is one transaction, so it loads nothing if it fails or is cut short. */
import { isUtf8 } from "node:buffer";
import { isDeepStrictEqual } from "node:util";
import { quoteName, quoteText } from "../../../../core/sql/quoting.ts";
import type { PatinaClient } from "../../../client/client.ts";
import { literalText } from "../../../client/wire/row-writer.ts";
import { CopyWriter } from "../../../front/postgres/types/copy.ts";
import { types } from "../../../front/postgres/types/types.ts";
import { CliError, exitCodes } from "../../common/exit-codes.ts";
import { plural } from "../../common/format.ts";
import { withoutCatalog } from "../../../engine/catalog/schema.ts";
import { objectsOf } from "../../schema/schema-model.ts";
import { type ExportedTable, type ExportPlan, planOfSchema } from "../export-plan.ts";
import { type TableRow, tablesByQuery } from "../read-tables.ts";
import { positionsOf } from "../sequence-positions.ts";
import { type PostgresSchema, postgresSchema } from "./schema.ts";
import { textWriterOf } from "./values.ts";

export interface DumpHost {
  readonly client: PatinaClient;
  /** Reads tables in one snapshot. */
  read(tables: readonly ExportedTable[]): AsyncIterable<readonly TableRow[]>;
  warn(text: string): void;
  /** Reports a part of the schema that the script lacks. `read` may then refuse to go on. */
  readonly leaveOut: (what: string) => void;
  /** @throws CliError unless the user has accepted such omissions */
  readonly leaveOutData: (what: readonly string[]) => void;
}

const preamble = `\\set ON_ERROR_STOP on
SET client_encoding = 'UTF8';
SET standard_conforming_strings = on;
SET search_path = public;
SET TimeZone = 'UTC';
SET IntervalStyle = postgres;
SET statement_timeout = 0;
BEGIN;
`;

const conflicts: ExportedTable = {
  name: "patina_conflicts",
  columns: ["kind", "table", "n"],
  from: '(SELECT kind, "table", count(DISTINCT "key") AS n FROM patina_conflicts GROUP BY 1, 2)',
  isInternal: true,
};

const script = (statements: readonly string[]): string =>
  statements.map((sql) => `${sql};\n`).join("");
const precedesRows = (sql: string): boolean => /^CREATE (?:TYPE|TABLE)/.test(sql);

/** @throws CliError */
export async function* postgresDump(host: DumpHost): AsyncGenerator<string> {
  const { client } = host;
  const source = await client.schema();
  const plan = await planOfSchema(client, source, []);
  const names = plan.tables.map(({ name }) => name);
  const schema = await postgresSchema(withoutCatalog(objectsOf(source)), names, host.leaveOut);
  yield preamble + script(schema.statements.filter(precedesRows));
  const broken = yield* copyRows(host, schema, plan);
  if (!isDeepStrictEqual(await client.schema(), source))
    throw new CliError(exitCodes.failure, "the schema changed during the export; run it again");
  const rest = schema.statements.filter((sql) => !precedesRows(sql));
  const positions = await setPositions(host, plan, schema);
  yield script([...rest.map((sql) => tolerant(sql, broken)), ...positions, "COMMIT"]);
}

/** @returns the tables in which merged rows break a check or a foreign key */
async function* copyRows(
  host: DumpHost,
  schema: PostgresSchema,
  plan: ExportPlan,
): AsyncGenerator<string, string[]> {
  const copies = new Map(
    plan.tables.map((planned) => {
      const columns = schema.tables.get(planned.name) ?? [];
      const table: ExportedTable = { ...planned, columns: columns.map((one) => one.name) };
      const lines = new CopyWriter(
        { format: "text" },
        table.columns.map((name) => ({ name, type: types.text })),
      );
      return [table, { columns, lines, writers: columns.map(textWriterOf) }];
    }),
  );
  const broken: string[] = [];
  /** By column: `misfits` says why a value does not fit, and `suspects` has a query for text that may not be UTF-8. */
  const [misfits, suspects] = [new Map<string, string>(), new Map<string, string>()];
  let [text, current]: [string, ExportedTable | null] = ["", null];
  const tables = [conflicts, ...copies.keys()];
  if (tablesByQuery(tables).length > 1)
    host.leaveOutData(["parts of transactions, if any write during the export"]);
  for await (const [table, values] of singly(host.read(tables))) {
    const copy = copies.get(table);
    if (copy === undefined) {
      const [kind, name, n] = values as [string, string, number];
      if (kind === "check" || kind === "foreign key") {
        broken.push(name);
        host.warn(
          `a ${kind} of table ${name} will be NOT VALID: patina_conflicts lists ${plural(n, "row")}`,
        );
      }
      continue;
    }
    if (table !== current)
      text += `${current ? "\\.\n" : ""}COPY public.${table.from} (${table.columns.map(quoteName).join(", ")}) FROM stdin;\n`;
    current = table;
    const fields = copy.writers.map((write, i) => {
      const [value = null, column = ""] = [values[i], table.columns[i]];
      const place = `${table.name}.${column}`;
      if (typeof value === "string" && value.includes("\ufffd"))
        suspects.set(
          place,
          `SELECT CAST(v AS BLOB) FROM (SELECT ${quoteName(column)} AS v FROM ${table.from}) WHERE typeof(v) = 'text'`,
        );
      try {
        return misfits.has(place) ? null : write(value);
      } catch (error) {
        const key = values
          .filter((_, k) => copy.columns[k]?.isKey)
          .map((part) => (typeof part === "string" ? quoteText(part) : literalText(part)));
        misfits.set(
          place,
          `${(error as Error).message}${key.length > 0 ? ` (key ${key.join(", ")})` : ""}`,
        );
        return null;
      }
    });
    if (misfits.size === 0) text += copy.lines.row(fields).toString();
    if (text.length < 1 << 16) continue;
    yield text;
    text = "";
  }
  // A local table may hold invalid UTF-8. The API shows it as U+FFFD, which valid text may contain too.
  for (const [place, sql] of suspects) {
    for await (const [bytes] of await host.client.query(sql, [], { exact: true, timeout: 0 }))
      if (!isUtf8(bytes as Uint8Array)) misfits.set(place, "some text is not valid UTF-8");
  }
  for (const [place, why] of misfits) host.warn(`${place}: ${why}`);
  if (misfits.size > 0) {
    const why = `PostgreSQL cannot store some values of ${[...misfits.keys()].join(", ")}`;
    throw new CliError(exitCodes.failure, `${why}; update them, or change the column's type`);
  }
  yield current ? `${text}\\.\n` : "";
  return broken;
}

/** If `sql` adds a CHECK or foreign key to one of `tables`, makes it fall back to NOT VALID when existing rows break it. */
function tolerant(sql: string, tables: readonly string[]): string {
  const [, table] =
    /^ALTER TABLE ((?:"[^"]*")+) ADD (?:CONSTRAINT (?:"[^"]*")+ )?(?:CHECK|FOREIGN)/.exec(sql) ??
    [];
  if (!tables.some((name) => quoteName(name) === table)) return sql;
  return `DO ${quoteText(`BEGIN ${sql}; EXCEPTION WHEN integrity_constraint_violation THEN ${sql} NOT VALID; END`)}`;
}

/** Makes each sequence continue after every number that a node may have handed out, and after the keys that clients chose. */
async function setPositions(
  host: DumpHost,
  { sequences = [] }: ExportPlan,
  { tables }: PostgresSchema,
): Promise<string[]> {
  const highest = (table: string, column: string, below: number | bigint): string =>
    `(SELECT max(${quoteName(column)}) FROM public.${quoteName(table)} WHERE ${quoteName(column)} < ${below})`;
  const set = (sequence: string, start: number, values: readonly (string | number)[]): string =>
    `SELECT setval(${sequence}, n) FROM greatest(${values.join(", ")}) AS n WHERE n >= ${start}`;
  const positions = await positionsOf(host.client, sequences, host.leaveOutData);
  const statements = positions.map(([{ name, start, maxvalue, columns }, last]) =>
    set(quoteText(quoteName(name)), start, [
      last,
      ...columns.map((one) => highest(one.table, one.name, maxvalue)),
    ]),
  );
  for (const [table, columns] of tables) {
    const key = columns.find(({ isRowid }) => isRowid)?.name;
    if (key === undefined) continue;
    const sequence = `pg_get_serial_sequence(${quoteText(`public.${quoteName(table)}`)}, ${quoteText(key)}::name)`;
    statements.push(set(sequence, 1, [highest(table, key, 2n ** 63n - 1n)]));
  }
  return statements;
}

async function* singly(lists: AsyncIterable<readonly TableRow[]>): AsyncGenerator<TableRow> {
  for await (const rows of lists) for (const row of rows) yield row;
}
