/**
 * Restores the output of pg_dump into a scratch SQLite database, which is then imported like any other. The dump is read
 * twice, since its keys follow its rows.
 */
import Database from "better-sqlite3";
import { loadModule } from "libpg-query";
import { closing } from "../../../base/closing.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { schemaCopy } from "../../../base/sqlite/schema-copy.ts";
import { CliError, exitCodes } from "../../common/exit-codes.ts";
import { SchemaRewrite } from "../database/rewrite-schema.ts";
import { userObjectsOf } from "../database/source-file.ts";
import type { Input } from "../input.ts";
import type { Dump } from "../source.ts";
import { DumpDefinitions } from "./definitions.ts";
import { copyRows } from "./dump-rows.ts";
import { statementsOf } from "./schema-text.ts";

/** @param model the cluster's schema. @throws CliError */
export async function restoreDump(input: Input, path: string, model: Db): Promise<Dump> {
  await Promise.all([input.keep(), loadModule()]);
  const dump = await DumpDefinitions.read(input);
  using db = closing(new Database(path));
  using empty = closing(schemaCopy([]));
  // Rows that break checks and foreign keys are listed later, all at once.
  db.exec(
    "PRAGMA synchronous = OFF; PRAGMA foreign_keys = OFF; PRAGMA ignore_check_constraints = ON; BEGIN",
  );
  for (const sql of statementsOf(dump)) {
    try {
      db.exec(sql);
    } catch (error) {
      const what = sql.split(/ \(|\n/, 1).join();
      throw new CliError(
        exitCodes.schemaRefused,
        `${input.name}: ${what}: ${(error as Error).message}`,
      );
    }
  }
  empty.pragma("foreign_keys = OFF");
  const rewrite = new SchemaRewrite(db, empty, userObjectsOf(db).objects);
  if (dump.hasData) await copyRows(input, dump, db, model);
  db.exec("COMMIT");
  return {
    schema: rewrite.schema,
    leftOutData: [...dump.leftOutData],
    leftOutRules: [...dump.leftOutRules, ...rewrite.leftOutRules],
    notes: [...dump.notes, ...rewrite.omissions],
    hasData: dump.hasData,
    positions: dump.positions,
  };
}
