/**
 * Counts the commits that change a watched local table. Those add nothing to the log, so a reader could not otherwise
 * tell whether its snapshot has changes that it has not yet heard of.
 */
import type { Db } from "../../../base/sqlite/db.ts";

export const localCommitsTable =
  "CREATE TABLE IF NOT EXISTS patina_local_commits (one INTEGER PRIMARY KEY, count INTEGER NOT NULL);";

/** An expression for the count. */
export const localCommits = "(SELECT ifnull(max(count), 0) FROM patina_local_commits)";

const increment = `INSERT INTO patina_local_commits VALUES (1, 1)
  ON CONFLICT DO UPDATE SET count = count + 1 RETURNING count`;

export function countedLocalCommits(db: Db): number {
  return Number(db.prepare(`SELECT ${localCommits}`).pluck().get());
}

/** Call within the transaction. @returns the new count. */
export function countLocalCommit(db: Db): number {
  return Number(db.prepare(increment).pluck().get());
}
