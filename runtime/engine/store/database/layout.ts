/**
 * Defines Patina's own tables, in the same file as the user's. All replication state changes in the same transaction as the rows.
 * A row's "clock" says which version wrote each column; `../DESIGN.md` defines the other terms.
 *
 * - `patina_log`: one row for each version held with its content, except those in packs. `id` rises as versions arrive here;
 *   clocks point to it. `live`: the version's initial reference count (how many cells and deletes it wrote); NULL while it is
 *   quarantined. `sum`: the payload's checksum (`payload.ts`). `effects`: the transaction's changes to clocks and digests
 *   (`redo-record.ts`); a large record goes into `patina_effects` until it is flushed. A version of several chunks has its
 *   payloads in `patina_chunk`. `actor` 0 and `version` 0 do not occur together with a payload: a row with version 0 holds only a
 *   timestamp, such as one that came by repair.
 * - `patina_pack`: small versions, many to a row. `head` lists them, and `content` is their payloads and seals concatenated
 *   (`version-pack.ts`). `id` and `last`: their first and last log id.
 * - `patina_stripped`: the actor, number and timestamp of versions whose content a purge has dropped (`timestamp-log.ts`).
 * - `patina_live`: each version's current reference count, 256 log ids to a row (`ref-counts.ts`). `dead`: how many of these
 *   counts are zero.
 * - `patina_run`: maps versions to log ids: `count` versions from `version` on have the log ids from `id` on. Versions whose
 *   content was dropped are missing at those ids.
 * - `patina_actor`: actors, each with the ranges of versions held and a checksum of both; the checksum is NULL in the node's own
 *   row of a new file.
 * - `patina_part`: chunks of versions that are not complete yet. Older files have it WITHOUT ROWID, where a search reads the
 *   payload of each row that it passes.
 * - `patina_stage`: complete versions that wait for earlier ones (`stage-table.ts`).
 * - `seal`, in `patina_log`, `patina_chunk` and `patina_part`: the actor's signature of a chunk; NULL if unsigned.
 * - `patina_credential`: actors' keys, each with proof of its owner, and the names of actors whose keys are not needed.
 * - `patina_quarantine`: versions that wait for a schema that knows them, or for the release of a canary table.
 * - `patina_object`: tables, indexes, views and triggers of the schema files. For replicated tables also the digest, and the log
 *   id since which each column exists.
 * - `patina_state`: one row with this node's identity, its clock, how far the log is flushed, and how the file was last opened and
 *   closed (`stored-state.ts`). `normalised` equals `next_id` once all values are in this release's form (`legacy-values.ts`).
 * - `patina_local_commits`: a counter for readers (`tables/local-commits.ts`).
 * - `patina_clock_…`: clocks of a replicated table's rows, live or deleted (`clock-cell.ts`).
 * - `patina_rowid_…`: for a table whose key is not the rowid, clocks of live rows by rowid (`rowid-clocks.ts`). `keyed` in
 *   `patina_object`: some may still be stored by key.
 * - `patina_named`: since when the file has named generations (`named-since.ts`).
 * - `patina_census`: lists of surviving rows that rebuilt nodes have published (`censuses.ts`).
 * - `patina_baseline`: the versions that may have inserted rows without a name (`baseline.ts`).
 * - `patina_former_actor`: the actors under which this node has written before (`former-actors.ts`).
 * - `patina_erased`: the last purge that this actor has erased from its files (`writer/erase/erase-files.ts`).
 * - `patina_reverted`: the increments of this node that it has taken back (`revert/own-increments.ts`).
 * - `patina_began`: when the database was last empty (`began.ts`).
 * - `patina_revoked`: the revoked members (`revocation-table.ts`).
 * - `patina_lineage`: the marks by which the node recognizes its cluster (`lineage-table.ts`).
 * - `patina_peers`: a few members, in case the file of known peers is lost (`writer/process/start/peers-excerpt.ts`).
 * - `patina_policy_versions`: the versions of merge policies that its log may have (`writer/process/start/stored-policies.ts`).
 * - `patina_complete`: whether it has held all of the cluster's data (`complete.ts`).
 * - `patina_ranges`: the numbers that sequences may give on this node (`number-pool.ts`).
 * - `patina_position`: how far this node has counted in each sequence (`positions.ts`).
 * - `patina_left_out`: writes that could not be brought into the cluster. `patina_abandoned` names the versions of those that came
 *   from `patina_stage`, and `patina_left_out_source` identifies their writes. `patina_left_out_applied` has the records of
 *   applied entries until they are replicated (`left-out-table.ts`).
 * - `patina_rival`: for some tables, the rows that aside rows conflict with (`rivals.ts`).
 * - `patina_span`: clocks of many consecutive rows as one row (`clock-ranges.ts`). `n`: their table.
 */

import { localCommitsTable } from "../tables/local-commits.ts";
import { baselineTable } from "../log/baseline.ts";
import { formerActorsTable } from "../log/former-actors.ts";
import { leftOutTableSql } from "./left-out-table.ts";
import { stageTableSql } from "./stage-table.ts";

/** "Ptna": identifies a Patina database to `file` and SQLite tools. */
export const applicationId = 0x50746e61;

/** The layout of a new file. A release refuses a layout that it does not know. */
export const layoutVersion = 10;

/** The layout from the first purge that erases (`log/timestamp-log.ts`, `log/ref-counts.ts`). Until then, release 0.6.0 can open the file. */
export const erasingLayout = 11;

/** The oldest layout that any release has written. Layouts 9 and 10 only add tables that are created when they are first needed. */
export const oldestLayout = 8;

/** Tables that earlier releases of the same layout lack, and ignore. */
export const laterTables = `${baselineTable}\n${formerActorsTable}\n${leftOutTableSql}\n${stageTableSql}\n${localCommitsTable}`;

export const layout = `
CREATE TABLE patina_state (
  one INTEGER PRIMARY KEY CHECK (one = 1),
  actor TEXT NOT NULL,
  node TEXT NOT NULL,
  epoch INTEGER NOT NULL,
  clock_ms INTEGER NOT NULL,
  clock_counter INTEGER NOT NULL,
  far_ms INTEGER NOT NULL,
  far_counter INTEGER NOT NULL,
  far_seen INTEGER NOT NULL,
  folded INTEGER NOT NULL,
  packed INTEGER NOT NULL DEFAULT 0,
  next_id INTEGER NOT NULL,
  clean INTEGER NOT NULL DEFAULT 1,
  backup INTEGER NOT NULL DEFAULT 0,
  boot TEXT NOT NULL DEFAULT '',
  durable INTEGER NOT NULL DEFAULT 1,
  normalised INTEGER NOT NULL DEFAULT 1
);
CREATE TABLE patina_actor (
  n INTEGER PRIMARY KEY,
  actor TEXT NOT NULL UNIQUE,
  held BLOB NOT NULL,
  sum INTEGER
);
CREATE TABLE patina_log (
  id INTEGER PRIMARY KEY,
  actor INTEGER NOT NULL,
  version INTEGER NOT NULL,
  ms INTEGER NOT NULL,
  counter INTEGER NOT NULL,
  count INTEGER NOT NULL,
  live INTEGER,
  sum INTEGER NOT NULL,
  effects BLOB,
  payload BLOB,
  seal BLOB
);
CREATE TABLE patina_pack (
  id INTEGER PRIMARY KEY,
  last INTEGER NOT NULL,
  head BLOB NOT NULL,
  sum INTEGER NOT NULL,
  content BLOB NOT NULL
);
CREATE TABLE patina_live (
  block INTEGER PRIMARY KEY,
  dead INTEGER NOT NULL,
  counts BLOB NOT NULL
);
CREATE INDEX patina_live_dead ON patina_live (block) WHERE dead > 0;
CREATE TABLE patina_chunk (
  at INTEGER PRIMARY KEY,
  sum INTEGER NOT NULL,
  payload BLOB NOT NULL,
  seal BLOB
);
CREATE TABLE patina_effects (id INTEGER PRIMARY KEY, effects BLOB NOT NULL);
CREATE TABLE patina_run (
  actor INTEGER,
  version INTEGER,
  id INTEGER NOT NULL,
  count INTEGER NOT NULL,
  PRIMARY KEY (actor, version)
) WITHOUT ROWID;
CREATE TABLE patina_part (
  actor INTEGER,
  version INTEGER,
  idx INTEGER,
  count INTEGER NOT NULL,
  ms INTEGER NOT NULL,
  counter INTEGER NOT NULL,
  sum INTEGER NOT NULL,
  payload BLOB NOT NULL,
  seal BLOB,
  PRIMARY KEY (actor, version, idx)
);
CREATE TABLE patina_credential (key BLOB PRIMARY KEY, credential BLOB NOT NULL) WITHOUT ROWID;
${laterTables}
CREATE TABLE patina_span (
  n INTEGER,
  first INTEGER,
  last INTEGER NOT NULL,
  c INTEGER NOT NULL,
  step INTEGER NOT NULL,
  PRIMARY KEY (n, first)
) WITHOUT ROWID;
CREATE TABLE patina_quarantine (id INTEGER PRIMARY KEY, why TEXT NOT NULL);
CREATE TABLE patina_object (
  n INTEGER PRIMARY KEY,
  kind TEXT NOT NULL,
  name TEXT NOT NULL UNIQUE,
  local INTEGER NOT NULL,
  sql TEXT NOT NULL,
  hash_a INTEGER NOT NULL DEFAULT 0,
  hash_b INTEGER NOT NULL DEFAULT 0,
  rows INTEGER NOT NULL DEFAULT 0,
  dead INTEGER NOT NULL DEFAULT 0,
  since TEXT NOT NULL DEFAULT '{}',
  keyed INTEGER NOT NULL DEFAULT 1
);
`;
