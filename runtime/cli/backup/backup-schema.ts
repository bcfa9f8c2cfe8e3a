/**
 * Predicts the effect of a node's schema files on a backup, which may be older or newer than they
 * are. The files are tried on in-memory databases that have the schema and no rows.
 */
import { writeFileSync } from "node:fs";
import Database from "better-sqlite3";
import { schemaChange } from "../../../core/schema/schema-change.ts";
import { describeDifference, schemaDifferences } from "../../../core/schema/schema-difference.ts";
import type { SchemaRow } from "../../../core/schema/schema-rows.ts";
import { ConfigError } from "../../engine/config/config-error.ts";
import type { NodeConfig } from "../../engine/config/node-config.ts";
import { configuredSchema } from "../../engine/catalog/schema.ts";
import { storedSchema, storedStatements } from "../../engine/store/file/stored-statements.ts";
import { openStoreFile } from "../../engine/store/open-file.ts";
import { describeSchemaChange } from "../../engine/store/schema/change-summary.ts";
import { SchemaRefusedError } from "../../engine/store/schema/schema-refusal.ts";
import type { SchemaSource } from "../../../core/schema/schema-source.ts";
import type { SqliteStore } from "../../engine/store/sqlite-store.ts";
import { CliError, exitCodes } from "../common/exit-codes.ts";
import { clusterRowsOf, followClusterRows } from "../schema/stored-schema.ts";

export interface SchemaOutlook {
  /** Descriptions of what the first start will do, shown to the operator. */
  readonly remarks: readonly string[];
  /** Why nodes that start empty with these files would not show the backup's rows; null if they would. */
  readonly unfit: string | null;
}

interface BackupSchema {
  readonly statements: readonly string[];
  /** The rows of the cluster's schema table. Empty unless `patina schema apply` has been used. */
  readonly rows: readonly SchemaRow[];
}

export function schemaOutlook(backup: string, config: NodeConfig): SchemaOutlook {
  const stores: SqliteStore[] = [];
  try {
    const files = configuredSchema(config);
    const { statements, rows } = schemaOf(backup);
    if (files.every(({ builtIn }) => builtIn === true)) {
      const remark =
        "no schema files are configured: this node keeps the backup's schema, but nodes that start empty need the files";
      return { remarks: rows.length === 0 && statements.length > 0 ? [remark] : [], unfit: null };
    }
    for (const schema of [statements, files]) {
      const store = openStoreFile(":memory:", { schema });
      stores.push(store);
      followClusterRows(store, rows);
    }
    const [restored, joined] = stores as [SqliteStore, SqliteStore];
    return tryFiles(restored, joined, files);
  } catch (error) {
    // On a new machine the files may be installed, or corrected, after the restore.
    if (!(error instanceof ConfigError || error instanceof SchemaRefusedError)) throw error;
    return { remarks: [`the schema files were not checked: ${error.message}`], unfit: null };
  } finally {
    for (const store of stores) store.close();
  }
}

/** `restored` stands for the node that starts from the backup, and `joined` for a node that starts empty with the files. */
function tryFiles(
  restored: SqliteStore,
  joined: SqliteStore,
  files: readonly SchemaSource[],
): SchemaOutlook {
  const before = storedSchema(restored.engine.db);
  let kept = restored.cluster.compare(files).map(({ what }) => what);
  try {
    const lacking = (all: readonly string[]) => (kept = all.map((one) => `the files lack ${one}`));
    restored.migrate(Date.now(), files, { lacking });
  } catch (error) {
    if (!(error instanceof SchemaRefusedError)) throw error;
    const remark =
      `the schema files do not match this backup (${error.message}); the node keeps the ` +
      "backup's schema until you run patina schema apply on it or on a peer";
    return { remarks: [remark], unfit: error.message };
  }
  const changes = describeSchemaChange(before, storedSchema(restored.engine.db));
  const remarks = [
    ...kept.map((what) => `the backup's schema remains in effect: ${what}`),
    ...changes.map(
      (what) => `the schema files will change the backup's schema at the first start: ${what}`,
    ),
  ];
  const lasting = schemaDifferences(restored.tables, joined.tables).find((one) => one.lasting);
  const unfit =
    schemaChange(restored.tables, joined.tables) ??
    (lasting === undefined ? null : `${describeDifference(lasting)} (there: in the files)`);
  return { remarks, unfit };
}

function schemaOf(backup: string): BackupSchema {
  // Not read-only, which would leave -wal and -shm files behind.
  const db = new Database(backup, { fileMustExist: true });
  try {
    return { statements: storedStatements(db), rows: clusterRowsOf(db) };
  } finally {
    db.close();
  }
}

/**
 * The error for a reseed whose schema files do not match the backup. Writes the backup's schema
 * next to the database, as a replacement for them.
 */
export function unfitFilesError(backup: string, path: string, why: string): CliError {
  // The name has no .sql extension, because the database's folder may be one of `db.schema_paths`.
  const file = `${path}-schema`;
  const { statements } = schemaOf(backup);
  writeFileSync(file, statements.map((sql) => `${sql};\n`).join("\n"));
  return new CliError(
    exitCodes.schemaRefused,
    "the schema files do not match this backup, so the nodes that join would not show its " +
      `rows (${why}). Nothing was changed. The backup's schema is in ${file}: replace the ` +
      "schema files with it on all nodes, and run this again",
  );
}
