/** Decides what an export contains: its tables, and the statements that come before and after their rows. */
import { closing } from "../../base/closing.ts";
import { foldCase } from "../../../core/schema/parse-schema.ts";
import { takeApart } from "../../../core/schema/schema-text.ts";
import { type Sequence, sequencesOf } from "../../../core/schema/sequences.ts";
import { SchemaError, tokenize } from "../../../core/sql/sql-tokens.ts";
import type { PatinaClient } from "../../client/client.ts";
import { schemaCopy } from "../../base/sqlite/schema-copy.ts";
import { columnNames } from "../../base/sqlite/table-info.ts";
import { isPunctuation, quoteName } from "../../../core/sql/quoting.ts";
import type { SchemaObject } from "../../../core/schema/schema-source.ts";
import { readTrigger } from "../../base/sqlite/text/trigger-text.ts";
import { readVirtual } from "../../base/sqlite/text/virtual-table.ts";
import { VirtualTriggers } from "../../base/sqlite/text/virtual-triggers.ts";
import { CliError, exitCodes, usageError } from "../common/exit-codes.ts";
import { withoutCatalog } from "../../engine/catalog/schema.ts";
import { objectsOf, sameName } from "../schema/schema-model.ts";

export interface ExportedTable {
  readonly name: string;
  readonly columns: readonly string[];
  /** A table's name or a subquery, as SQL. */
  readonly from: string;
  /** Set for a table that is read with the others, but is not itself exported. */
  readonly isInternal?: true;
  readonly isRegional?: boolean;
}

export interface ExportPlan {
  readonly before: readonly string[];
  readonly tables: readonly ExportedTable[];
  /** The positions of `sequences` are added once the rows have been read. */
  readonly after: string[];
  readonly sequences?: readonly Sequence[];
}

/** Plans the export of a query. Its result becomes a table whose columns have no type, so that every value keeps its own. */
export async function planOfQuery(
  client: PatinaClient,
  sql: string,
  name: string,
): Promise<ExportPlan> {
  const from = `(${withoutSemicolon(sql)}\n)`;
  const table = { name, columns: await resultColumns(client, from), from };
  return { before: [untypedTable(table)], tables: [table], after: [] };
}

/** Plans the export of one table, for an API token that may read the table, but not the schema. */
export async function planOfTable(client: PatinaClient, name: string): Promise<ExportPlan> {
  const from = quoteName(name);
  const table = { name, columns: await resultColumns(client, from), from };
  return { before: [untypedTable(table)], tables: [table], after: [] };
}

async function resultColumns(client: PatinaClient, from: string): Promise<string[]> {
  const answer = await client.query(`SELECT * FROM ${from} LIMIT 0`);
  await answer.all();
  return [...answer.columns];
}

function withoutSemicolon(sql: string): string {
  try {
    return sql.slice(0, tokenize(sql).findLast((token) => !isPunctuation(token, ";"))?.end);
  } catch (error) {
    if (error instanceof SchemaError) throw usageError(`--query: ${error.message}`);
    throw error;
  }
}

function untypedTable({ name, columns }: ExportedTable): string {
  return `CREATE TABLE ${quoteName(name)} (${columns.map(quoteName).join(", ")})`;
}

/** @param names the tables and views to export; none for the whole schema. @throws CliError */
export async function planOfSchema(
  client: PatinaClient,
  statements: readonly string[],
  names: readonly string[],
): Promise<ExportPlan> {
  const all = objectsOf(statements);
  using model = closing(schemaCopy(statements));
  const isWhole = names.length === 0;
  const objects = isWhole ? withoutCatalog(all) : pick(all, names);
  const [before, after]: [string[], string[]] = [[], []];
  const tables: ExportedTable[] = [];
  for (const object of objects) {
    const { kind, name, sql, local } = object;
    const isResult = !isWhole && (kind === "view" || kind === "virtual");
    const hasRows = kind === "table" || (kind === "virtual" && local && storesRows(object));
    if (isResult || hasRows) {
      // A view may read tables that only the node has.
      const columns = isResult
        ? await resultColumns(client, quoteName(name))
        : columnNames(model, name);
      if (!isResult && kind === "virtual" && readVirtual(object).module.startsWith("fts")) {
        columns.unshift("rowid");
      }
      const isRegional = kind === "table" && takeApart(sql).regional;
      const table = { name, columns, from: quoteName(name), isRegional };
      tables.push(table);
      before.push(isResult ? untypedTable(table) : sql);
    } else (kind === "virtual" || kind === "view" ? before : after).push(sql);
  }
  const sequences = [...sequencesOf(objects).values()];
  if (!isWhole) return { before, tables, after, sequences };
  const fill = fillVirtualTables(objects);
  return {
    before: [...before, ...fill.before],
    tables,
    after: [...fill.after, ...after],
    sequences,
  };
}

function storesRows(object: SchemaObject): boolean {
  const { shows, content } = readVirtual(object);
  return !shows && content === null;
}

/** The named tables and views, with their indexes, and the triggers that name no other table. */
function pick(all: readonly SchemaObject[], names: readonly string[]): SchemaObject[] {
  const tables = all.filter(({ kind }) => kind !== "index" && kind !== "trigger");
  const missing = names.find((name) => !tables.some((table) => sameName(table.name, name)));
  if (missing !== undefined) throw new CliError(exitCodes.notFound, `no such table: ${missing}`);
  const isNamed = (table: string): boolean => names.some((name) => sameName(name, table));
  const absent = new Set(
    tables.flatMap(({ name, kind }) => (isNamed(name) && kind === "table" ? [] : foldCase(name))),
  );
  return all.filter((object) =>
    object.kind === "trigger"
      ? isNamed(readTrigger(object)?.table ?? "") &&
        !object.tokens.some((token) => token.kind === "name" && absent.has(foldCase(token.name)))
      : isNamed(object.table),
  );
}

/**
 * Triggers are created after the rows, so they do not fill the virtual tables. Temporary copies of the triggers do that instead;
 * the copies contain only the writes to those tables.
 */
function fillVirtualTables(objects: readonly SchemaObject[]): Omit<ExportPlan, "tables"> {
  const triggers = new VirtualTriggers(objects);
  const [before, after]: [string[], string[]] = [[], []];
  for (const [folded, object] of triggers.virtual) {
    if (object.local) continue;
    const name = quoteName(object.name);
    if (readVirtual(object).content !== null && triggers.feeds(folded).length === 0) {
      after.push(`INSERT INTO ${name} (${name}) VALUES ('rebuild')`);
    }
    for (const [, { head, statements }] of triggers.feeds(folded)) {
      const copy = `patina_fill_${before.length}`;
      const body = statements.flatMap(({ sql, writes }) => (writes === folded ? `${sql};` : []));
      before.push(`CREATE TEMP TRIGGER ${copy} ${head} ${body.join(" ")} END`);
      after.push(`DROP TRIGGER ${copy}`);
    }
  }
  return { before, after };
}
