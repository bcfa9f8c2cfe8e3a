/**
 * Imports a SQLite database, SQL text or the output of pg_dump. The last two are first run into a scratch SQLite database. The
 * schema is then rewritten for the cluster, the rows are checked, and they are read in an order that their foreign keys allow.
 */
import { statSync } from "node:fs";
import { join } from "node:path";
import Database from "better-sqlite3";
import { quotedJsonIn } from "../../../../core/schema/nested-json.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { type PatinaClient, PatinaError } from "../../../client/client.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { schemaCopy } from "../../../base/sqlite/schema-copy.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import type { SchemaObject } from "../../../../core/schema/schema-source.ts";
import { readTrigger } from "../../../base/sqlite/text/trigger-text.ts";
import { CliError, exitCodes, usageError } from "../../common/exit-codes.ts";
import { objectsOf, sameName } from "../../schema/schema-model.ts";
import type { Dump, Group, Opening, Source } from "../source.ts";
import { bytesOf, tableOf } from "../statements.ts";
import { checkRows } from "./check-rows.ts";
import { SchemaRewrite } from "./rewrite-schema.ts";
import { RowOrder } from "./row-order.ts";
import {
  asideTablesOf,
  type FoundObject,
  openSnapshot,
  positionsOf,
  userObjectsOf,
} from "./source-file.ts";
import { tableCopy } from "./table-copy.ts";

/** Groups (rows that must share a transaction) are handed to the loader in portions of about this size. */
const portionBytes = 64 * 1024;

const triggersOff = "PRAGMA fire_triggers = OFF";

/** Opens the source. In this file, `model` is an empty in-memory copy of the cluster's schema. @throws CliError, PatinaError */
export async function openDatabase(
  format: "sqlite" | "sql" | "pg_dump",
  opening: Opening,
): Promise<Source> {
  const { input, client } = opening;
  const cluster = objectsOf((await client?.schema()) ?? []);
  const model = schemaCopy(cluster.map(({ sql }) => sql));
  let db: Db | undefined;
  const close = (): void => {
    db?.close();
    model.close();
  };
  try {
    model.pragma("foreign_keys = OFF");
    let path = join(await input.scratch(), "text.db");
    let dump: Dump | undefined;
    if (format === "sqlite") path = await input.file();
    else if (format === "pg_dump")
      dump = await (await import("../postgres/restore-dump.ts")).restoreDump(input, path, model);
    else await (await import("./run-sql-text.ts")).runSqlText(input, path, model);
    for (const note of dump?.notes ?? []) input.onNote(note);
    // A dump without rows is only planned, so its tables need not match the cluster's.
    if (dump?.hasData === false && dump.schema.length > 0 && opening.flags.create !== true) {
      const notes = dump.schema.flatMap((object) => object.notes ?? []);
      return {
        dump,
        leftOutRules: dump.leftOutRules.map(({ what }) => what),
        schema: dump.schema,
        facts: [],
        notes,
        isRepeatable: true,
        read: () => [],
        close,
      };
    }
    db = await openSnapshot(path, input);
    // SQLite reads the missing part of the last page as zeros, and those as rows of NULLs.
    if (statSync(path).size % (db.pragma("page_size", { simple: true }) as number) !== 0) {
      throw new CliError(exitCodes.failure, `cannot read ${input.name}: the file is cut short`);
    }
    const source = await sourceOf(db, model, cluster, opening);
    if (dump === undefined) return { ...source, close };
    // With --table, data that was left out of other parts of the dump is not reported.
    const { leftOutData = [] } = opening.flags.table === undefined ? dump : source;
    const asked = picked(userObjectsOf(db).objects, opening.flags.table);
    const rules = dump.leftOutRules.filter(
      ({ table }) =>
        opening.flags.table === undefined ||
        table === null ||
        asked.some(({ name }) => sameName(name, table)),
    );
    const leftOutRules = [
      ...new Set([...rules.map(({ what }) => what), ...(source.leftOutRules ?? [])]),
    ];
    return { ...source, leftOutData, leftOutRules, dump, close };
  } catch (error) {
    close();
    throw readError(input.name, error);
  }
}

function readError(name: string, error: unknown): unknown {
  if (!(error instanceof Database.SqliteError)) return error;
  return new CliError(exitCodes.failure, `cannot read ${name}: ${error.message}`);
}

async function sourceOf(
  db: Db,
  model: Db,
  cluster: readonly SchemaObject[],
  { input, flags, client }: Opening,
): Promise<Source> {
  const { program, objects } = userObjectsOf(db);
  const rewrite = new SchemaRewrite(db, model, picked(objects, flags.table));
  const { schema, copies, omissions, leftOutData, leftOutRules } = rewrite;
  if (copies.length === 0 && schema.length === 0) {
    throw new CliError(exitCodes.failure, [`${input.name} has no tables`, ...omissions].join("\n"));
  }
  if (flags.create === true) refuseQuotedJson(schema.map(({ sql }) => sql));
  const ignored = flags.ignore?.split(",").map((name) => name.trim()) ?? [];
  const tables = copies.map((copy) => tableCopy(db, model, copy, ignored));
  const problems = await checkRows(db, model, tables, async (table) => {
    if (client === null || !cluster.some(({ name }) => sameName(name, table))) return false;
    return (await client.query(`SELECT 1 FROM ${quoteName(table)} LIMIT 1`).all()).length > 0;
  });
  if (problems.length > 0) {
    const head = `${input.name} has rows that the cluster would refuse:`;
    const advice = "Correct or delete them in the source. Nothing was written.";
    throw new CliError(
      exitCodes.failure,
      [head, ...problems.map((one) => `  ${one}`), advice].join("\n"),
    );
  }
  // Without --create, only the rows are asked for.
  const lacking = flags.create === true ? rewrite.lackingRules() : [];
  for (const what of lacking) input.onNote(`left out ${what}`);
  const written = new Set(tables.map(({ target }) => foldCase(target.table)));
  const triggers = cluster.flatMap((one) =>
    one.kind === "trigger" ? (readTrigger(one) ?? []) : [],
  );
  const silences = flags.fireTriggers !== true && triggers.some(({ table }) => written.has(table));
  if (silences && client !== null) await checkMaySilence(client);
  const order = new RowOrder(db, model, tables, flags.onConflict === "update");
  const total = tables.reduce((sum, { count }) => sum + count, 0);
  let done = 0;
  return {
    facts: program === "SQLite" ? [] : [["database of", program]],
    notes: flags.create === true ? omissions : [],
    leftOutData: [
      ...leftOutData,
      ...asideTablesOf(
        db,
        copies.map(({ from }) => from),
      ),
    ],
    leftOutRules: [...leftOutRules.map(({ what }) => what), ...lacking],
    schema,
    positions: positionsOf(db),
    isRepeatable: tables.every(({ target }) => target.key.length > 0),
    pragmas: () => [
      ...(silences ? [triggersOff] : []),
      ...(order.hasCycles ? ["PRAGMA defer_foreign_keys = ON"] : []),
    ],
    *read() {
      let [portion, bytes]: [Group[], number] = [[], 0];
      try {
        for (const group of order.groups()) {
          portion.push(group);
          done += group.length;
          bytes += bytesOf(group);
          if (bytes < portionBytes) continue;
          yield portion;
          [portion, bytes] = [[], 0];
        }
      } catch (error) {
        throw readError(input.name, error);
      }
      yield portion;
    },
    placeOf: (item) => `${input.name}, table ${tableOf(item)}, row ${item.at}`,
    progress: () => Math.min(1, done / Math.max(1, total)),
  };
}

/** Refuses such statements early. The node would too, but views and triggers are created only after the rows are written. */
function refuseQuotedJson(statements: readonly string[]): void {
  const reasons = quotedJsonIn(objectsOf(statements)).map(({ why }) => why);
  if (reasons.length === 0) return;
  const advice = "Correct this in the source. Nothing was written.";
  throw new CliError(exitCodes.schemaRefused, [...reasons, advice].join("\n"));
}

async function checkMaySilence(client: PatinaClient): Promise<void> {
  try {
    await client.transaction([triggersOff]);
  } catch (error) {
    if (!(error instanceof PatinaError) || error.code !== "forbidden") throw error;
    throw new CliError(
      exitCodes.unauthorized,
      "the tables have triggers, and only an admin token can keep them from firing; use one, or give --fire-triggers",
    );
  }
}

/** @param names tables, separated by commas. Their indexes and triggers come with them. @throws CliError */
function picked(
  objects: readonly FoundObject[],
  names: string | undefined,
): readonly FoundObject[] {
  if (names === undefined) return objects;
  const tables = objects.filter(({ kind }) => kind !== "index" && kind !== "trigger");
  const exists = (name: string): boolean => tables.some((table) => sameName(table.name, name));
  const list = exists(names) ? [names] : names.split(",").map((name) => name.trim());
  const missing = list.find((name) => !exists(name));
  if (missing !== undefined) {
    const all = tables.map(({ name }) => name).join(", ");
    throw usageError(`--table: the source has no table ${missing}; it has ${all || "none"}`);
  }
  return objects.filter(({ table }) => list.some((name) => sameName(name, table)));
}
