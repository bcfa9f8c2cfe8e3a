/**
 * Replaces the database of a node that was left behind with a snapshot of a peer's. Writes that only this node had are
 * carried over (`core/rejoin/carry-over.ts`), and so are its local tables and idempotency keys. The new contents are
 * prepared in a file of their own, and then written into the database. A copy of the former ones is kept beside it.
 */
import { existsSync, renameSync } from "node:fs";
import { carryOver } from "../../../../core/rejoin/carry-over.ts";
import { VersionSet } from "../../../../core/sync/version-set.ts";
import { closing } from "../../../base/closing.ts";
import { copyMode } from "../../store/copies/backup-access.ts";
import { storedStatements } from "../../store/file/stored-statements.ts";
import { openReader } from "../../store/local/reader.ts";
import { UndoRecords } from "../../store/migration/schema-undo.ts";
import { readSchemaRows } from "../../store/schema/cluster-sources.ts";
import { hasSchemaTable } from "../../store/schema/stored-objects.ts";
import { keepLeftOut } from "../../store/database/left-out-table.ts";
import { SchemaRefusedError } from "../../store/schema/schema-refusal.ts";
import type { SchemaSource } from "../../../../core/schema/schema-source.ts";
import { readIsComplete, writeIsComplete } from "../../store/database/complete.ts";
import { copyCredentials } from "../../store/database/credentials.ts";
import { readLineage, writeLineage } from "../../store/database/lineage-table.ts";
import { asLongMerge } from "../../store/merge/long-merge.ts";
import { openStoreFile } from "../../store/open-file.ts";
import type { SqliteStore } from "../../store/sqlite-store.ts";
import { sealsOf, takeFreshActor } from "../process/signing-key.ts";
import { overwriteDatabase } from "../../store/copies/overwrite.ts";
import { carryAnswers } from "./carry-answers.ts";
import { carryLocal } from "./carry-local.ts";
import { FormerTables } from "./former-tables.ts";
import type { SigningKey } from "../signing-key.ts";
import { nextOf, removeDatabase, removeSnapshots } from "./database-files.ts";
import { removeDownloadNote } from "./download-note.ts";
import { hasRegionalTables, takeRegionBackup, waitingRegionOf } from "./region-backup.ts";
import type { Proof } from "./build-store.ts";
import { carryRevocations, dropVoidActors } from "./carry-revocations.ts";
import { type ActorId, rebuiltNodeId } from "../../../../core/base/ids.ts";
import { randomHexId } from "../../../base/process/random.ts";
import { isBracket } from "../../../../core/order/brackets.ts";
import { StoreOpenError } from "../../store/database/open-database.ts";

export interface Installed {
  /** The number of versions carried over, which only this node had. */
  readonly written: number;
  /** The number of rows added to `patina_left_out`. */
  readonly leftOut: number;
  /** The path of the former database. Null if it was empty. */
  readonly aside: string | null;
  /** The path of a reseed's regional backup that could not be imported; otherwise null. */
  readonly regionLeft: string | null;
}

/**
 * The schema to apply to a snapshot: the schema files, or the database's own if there are neither files nor a cluster
 * schema (SC16).
 */
export function schemaForSnapshot(
  path: string,
  files: readonly SchemaSource[],
): readonly SchemaSource[] {
  if (files.some(({ builtIn }) => builtIn !== true)) return files;
  using db = closing(openReader(path));
  if (hasSchemaTable(db) && readSchemaRows(db).length > 0) return files;
  return [...storedStatements(db).map((text) => ({ name: path, text })), ...files];
}

/**
 * Applies this node's schema files to a snapshot. The result is `unfit` if the peers have columns that the files lack.
 * @throws StoreOpenError
 */
export function fitSnapshot(snapshot: string, schema: readonly SchemaSource[]): Proof {
  try {
    openStoreFile(snapshot, { schema }).close();
    return { type: "proven" };
  } catch (error) {
    if (error instanceof SchemaRefusedError) return { type: "unfit", why: error.message };
    throw error;
  }
}

/**
 * @param snapshot a complete backup; the file is consumed
 * @param signing null if versions are not signed
 * @param region the configured region, used for a database that has no regional tables yet
 * @throws StoreOpenError, CertificateError
 */
export async function installSnapshot(
  path: string,
  snapshot: string,
  signing: SigningKey | null,
  region?: string,
): Promise<Installed> {
  const next = nextOf(path);
  removeDatabase(next);
  removeDownloadNote(path);
  renameSync(snapshot, next);
  removeSnapshots(path);
  copyMode(path, next);
  const into = openStoreFile(next);
  const from = openStoreFile(path, region === undefined ? {} : { region });
  const held = from.holdings().length > 0;
  into.engine.renew(randomHexId() as ActorId, rebuiltNodeId(from.nodeId, into.nodeId));
  if (signing !== null) takeFreshActor(into, signing);
  // Peers will ask for the keys of the actors whose versions are carried over unchanged.
  copyCredentials(from.engine, into.engine);
  const voided = signing === null ? undefined : carryRevocations(from, into, signing.clusterId);
  const carried = asLongMerge(into.engine, () =>
    carryOver(
      from,
      into,
      Date.now(),
      signing === null ? undefined : sealsOf(into, signing),
      voided,
    ),
  );
  const { versions, copied = 0 } = carried;
  // Late rows are sent whole, and so might bring back what a revoked member wrote.
  const isTainted = (voided?.among(VersionSet.heldIn(from.holdings()).ranges()).count ?? 0) > 0;
  const trusted = isTainted ? null : from.engine;
  const leftOut = into.schemaChanges.lateRestore.carryRebuilt(Date.now(), trusted, carried.leftOut);
  keepLeftOut(into.engine, from.engine.db, leftOut);
  const corrected = into.schemaChanges.lateWrites.settleRebuilt(Date.now(), from.engine);
  if (corrected?.type === "failed") throw new StoreOpenError(`${next}: ${corrected.error}`);
  const backup = waitingRegionOf(path);
  const isDue = existsSync(backup) && hasRegionalTables(into);
  const isTaken = isDue && takeWaiting(backup, into);
  // The snapshot may come from another region, so a new node still has to find its region's rows (RD06).
  if (hasRegionalTables(into) && !readIsComplete(from.engine.db))
    writeIsComplete(into.engine.db, false);
  into.saveEpoch(from.epoch);
  // A verified snapshot lacks the record of its cluster's origin (`core/lineage`), so keep the former one. A node without it would
  // make all members give up theirs (LN07).
  const lineage = readLineage(into.engine.db) ?? readLineage(from.engine.db);
  if (lineage !== null) writeLineage(into.engine.db, lineage);
  into.engine.numbers.inherit(from.engine.numbers);
  carryAnswers(from, into);
  const former = new FormerTables(from.engine.db, into.engine.db);
  from.close();
  const undo = new UndoRecords(into.engine);
  for (const [id, tables] of former.toSave(into.engine.db)) undo.adoptLocal(id, tables);
  into.close();
  const aside = held
    ? `${path}.left-behind-${new Date().toISOString().replace(/[^0-9T]/g, "")}`
    : null;
  // The log of live queries describes the former contents.
  removeDatabase(`${path}-live`);
  // Other programs may write local tables until the last moment.
  const prepare = (): void => {
    const store = openStoreFile(next);
    carryLocal(path, former, store.engine.db);
    if (signing !== null && voided) dropVoidActors(store, voided, signing.clusterId);
    store.close();
  };
  await overwriteDatabase(path, next, { aside, prepare });
  if (isTaken) removeDatabase(backup);
  return {
    written: copied + versions.filter(({ chunks }) => !chunks.some(isBracket)).length,
    leftOut: leftOut.length,
    aside,
    regionLeft: isDue && !isTaken ? backup : null,
  };
}

function takeWaiting(backup: string, into: SqliteStore): boolean {
  const from = openStoreFile(backup);
  try {
    return from.region === into.region && ["taken", "held"].includes(takeRegionBackup(from, into));
  } finally {
    from.close();
  }
}
