/**
 * `patina reseed`: resets a whole cluster to a backup. One node restarts from a backup under a new reseed id, and the others join
 * it with empty databases, or with regional rows alone. A copy of each former database is kept.
 */
import { randomInt } from "node:crypto";
import { existsSync, renameSync } from "node:fs";
import Database from "better-sqlite3";
import { carriedFileOf } from "../../engine/catalog/own/carried.ts";
import type { LoadedConfig } from "../../engine/config/load-config.ts";
import { carryRetired, knownPeersPath } from "../../engine/replication/thread/peers/known-peers.ts";
import { makeEmpty } from "../../node/reseeded.ts";
import { restrictTo } from "../../engine/store/copies/backup-access.ts";
import { type Regional, regionText } from "../../engine/store/copies/backup-origin.ts";
import { partialOf } from "../../engine/store/copies/backup.ts";
import { markReseeded } from "../../engine/store/database/complete.ts";
import { StoreOpenError } from "../../engine/store/database/open-database.ts";
import { holdsDatabase, reseedIdOf, writeReseedId } from "../../engine/store/database/reseed-id.ts";
import { removeDatabase } from "../../engine/writer/rebuild/database-files.ts";
import { waitingRegionOf } from "../../engine/writer/rebuild/region-backup.ts";
import type { ConfigFlags } from "../common/options.ts";
import { type ExitCode, exitCodes, usageError } from "../common/exit-codes.ts";
import { formatBytes, formatCount } from "../common/format.ts";
import type { Terminal } from "../common/terminal.ts";
import { type Brought, bringBackup, type SourceFlags, withCliErrors } from "./backup-source.ts";
import { acceptOwnCluster, type ClusterFlags } from "./backup-cluster.ts";
import { schemaOutlook, unfitFilesError } from "./backup-schema.ts";
import {
  configuredRegion,
  warnOfRegion,
  giveToNode,
  handOverDatabase,
  openToReaders,
  placeFor,
  prepareFirstStart,
  stoppedConfigOf,
  backupContentsJson,
} from "./restore.ts";
import { bringRegion, discardRegionRounds, regionalIn, regionalOfBackup } from "./reseed-region.ts";
import { nextReseedId } from "../../../core/life-cycle/reseed-ids.ts";
import { formerText, replaceDatabase } from "./replace-database.ts";

export interface ReseedFlags extends ConfigFlags, SourceFlags, ClusterFlags {
  /** The reseed id that the first node printed. */
  readonly join?: number;
  readonly json?: true;
}

interface Reseed {
  readonly loaded: LoadedConfig;
  readonly path: string;
  readonly flags: ReseedFlags;
  readonly terminal: Terminal;
}

interface Outcome {
  readonly lines: readonly string[];
  readonly json: Record<string, unknown>;
}

/** @param from the backup; with `--join` it may be null. @throws CliError */
export async function reseedCommand(
  from: string | null,
  flags: ReseedFlags,
  terminal: Terminal,
): Promise<ExitCode> {
  const { join: id } = flags;
  if (from === null && id === undefined) {
    throw usageError(
      "specify a backup on the first node, and --join with the id that it printed on all others",
    );
  }
  const loaded = stoppedConfigOf(flags);
  const reseed = { loaded, path: placeFor(loaded), flags, terminal };
  const { lines, json } = await withCliErrors(() => {
    if (id === undefined) return begin(reseed, from as string);
    return from === null ? joinEmpty(reseed, id) : joinWithRegion(reseed, id, from);
  });
  terminal.print(
    flags.json === true ? JSON.stringify({ path: reseed.path, ...json }) : lines.join("\n"),
  );
  if (loaded.config.catalog && json["former"] !== null) {
    terminal.talk(
      existsSync(carriedFileOf(reseed.path))
        ? "the services that are registered at this node stay registered"
        : "could not read the former database's services; have this host's programs register again",
    );
  }
  return exitCodes.ok;
}

/** On the first node: replaces the database with the backup, under a new reseed id that shuts out nodes with the old data. */
async function begin(reseed: Reseed, from: string): Promise<Outcome> {
  const { path, loaded, terminal } = reseed;
  const { file, bytes, contents } = await fetchBeside(reseed, from, null);
  const earlier = [formerReseedId(path), loaded.config.gossip.reseedId, reseedIdOf(file)];
  const id = nextReseedId(
    earlier.filter((one) => one !== null),
    (limit) => randomInt(limit),
  );
  const { remarks, unfit } = schemaOutlook(file, loaded.config);
  if (unfit !== null) {
    const error = unfitFilesError(file, path, unfit);
    removeDatabase(file);
    throw error;
  }
  for (const text of remarks) terminal.talk(text);
  warnOfRegion(contents, loaded, terminal);
  const { regional } = contents;
  if (regional !== null) discardRegionRounds(file, loaded.config);
  writeReseedId(file, id);
  declareComplete(file);
  const former = await replaceForReseed(path, file, id);
  handOverDatabase(path);
  prepareFirstStart(loaded, contents, terminal);
  const lines = [
    `${path}: ${formatBytes(bytes)}${formerText(former)}`,
    `The cluster's reseed id is ${id}. Now, in this order:`,
    "  1. start this node",
    `  2. on each other node: stop it, run patina reseed --join ${id}, and start it`,
    `A node that skips step 2 cannot connect. On new or emptied nodes, set gossip.reseed_id = ${id}.`,
  ];
  if (regional !== null) {
    lines.push(
      `This backup has the regional rows (${regional.tables.join(", ")}) of ` +
        `${regionText(regional.region)} only. Those of any other region are not restored,`,
      `unless one of its nodes names a backup made there in step 2: patina reseed --join ${id} BACKUP`,
    );
  }
  return {
    lines,
    json: { bytes, reseed_id: id, former, ...backupContentsJson(contents), regional },
  };
}

/** Null if the database has no reseed id, or is too damaged to open. */
function formerReseedId(path: string): number | null {
  try {
    return reseedIdOf(path);
  } catch (error) {
    if (error instanceof StoreOpenError) return null;
    throw error;
  }
}

const startNext =
  "start this node once the first one is running: it fetches the data from its peers";

async function joinEmpty({ path }: Reseed, id: number): Promise<Outcome> {
  if (hasJoined(path, id)) {
    const lines = [`${path} already has reseed id ${id}; nothing was changed`];
    return { lines, json: { reseed_id: id, former: null } };
  }
  const left = holdsDatabase(path) ? regionalIn(path) : null;
  const former = await replaceByEmpty(path, id);
  const lines = [`${path}: empty${formerText(former)}`, startNext];
  if (left !== null) lines.push(...leftBehindText(left, id));
  return { lines, json: { reseed_id: id, former, regional_left_behind: left } };
}

function leftBehindText({ region, tables }: Regional, id: number): readonly string[] {
  return [
    `The regional rows (${tables.join(", ")}) of ${regionText(region)} are not restored, ` +
      "unless the first node or another one",
    "restores them. To restore them here, specify a backup of that region: patina reseed " +
      `--join ${id} BACKUP`,
  ];
}

/** A node that has already joined keeps its database, and the rows are merged into it. */
async function joinWithRegion(reseed: Reseed, id: number, from: string): Promise<Outcome> {
  const {
    path,
    loaded: { config },
  } = reseed;
  const { file, contents } = await fetchBeside(reseed, from, config.gossip.region);
  try {
    const regional = regionalOfBackup(file, config.gossip.region);
    const former = hasJoined(path, id) ? null : await replaceByEmpty(path, id);
    const outcome = bringRegion(file, config);
    handOverDatabase(path);
    const tables = contents.tables.filter(({ name }) => regional.tables.includes(name));
    const rows = tables.map(({ name, rows: count }) => `${name}: ${formatCount(count)}`).join(", ");
    const taken = `the regional rows of ${regionText(regional.region)} (${rows})`;
    const what = {
      taken: `restored only ${taken}`,
      held:
        "already has every regional write of this backup, and possibly later ones; nothing " +
        "was changed",
      waits: `${taken} wait in ${waitingRegionOf(path)} for the cluster's tables. If that file is still there once the node has them, stop the node and run this again`,
    }[outcome];
    return {
      lines: [`${path}: ${what}${formerText(former)}`, startNext],
      json: { reseed_id: id, former, ...backupContentsJson({ ...contents, tables }), regional },
    };
  } finally {
    removeDatabase(file);
  }
}

/** Restores the backup to a file next to the database. @param region considers only backups made in this region */
async function fetchBeside(
  { loaded, path, flags, terminal }: Reseed,
  from: string,
  region: string | null,
): Promise<Brought & { readonly file: string }> {
  const file = `${path}-reseed`;
  const { credentialsFile } = loaded.config.backup;
  const where =
    region === null
      ? { forRegion: configuredRegion(loaded) }
      : { region, beforeReseed: flags.join };
  const source = { ...flags, ...where, from, credentialsFile };
  // An interrupted reseed may have left this file. Reuse it, so that its blocks are not fetched again.
  if (existsSync(file)) renameSync(file, partialOf(file));
  removeDatabase(file);
  const accept = acceptOwnCluster(loaded, flags, terminal);
  const brought = await bringBackup(source, file, accept, terminal);
  openToReaders(file);
  restrictTo(path, file);
  return { ...brought, file };
}

function hasJoined(path: string, id: number): boolean {
  return holdsDatabase(path) && reseedIdOf(path) === id;
}

/** @returns where the former database is; null if there was none. */
async function replaceByEmpty(path: string, id: number): Promise<string | null> {
  const file = `${path}-empty`;
  removeDatabase(file);
  await makeEmpty(file, id);
  openToReaders(file);
  const former = await replaceForReseed(path, file, id);
  handOverDatabase(path);
  return former;
}

/** @returns where the former database is; null if there was none. */
async function replaceForReseed(path: string, file: string, id: number): Promise<string | null> {
  const keepRetired = carryRetired(path);
  const former = await replaceDatabase(path, file);
  await keepRetired(id);
  if (existsSync(knownPeersPath(path))) giveToNode(knownPeersPath(path));
  return former;
}

function declareComplete(file: string): void {
  const db = new Database(file, { fileMustExist: true });
  try {
    markReseeded(db);
  } finally {
    db.close();
  }
}
