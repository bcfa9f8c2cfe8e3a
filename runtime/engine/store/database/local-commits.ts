/**
 * Counts the commits that change a watched local table. Those add nothing to the log, so a reader could not otherwise
 * tell whether its snapshot has changes that it has not yet heard of. In the file of an older release, the first
 * such commit creates the table.
 */
import type { Statement } from "../../../base/sqlite/db.ts";

interface Connection {
  prepare(sql: string): Statement;
}

const exists = "SELECT 1 FROM main.sqlite_schema WHERE name = 'patina_local_commits'";
export const localCommitsTable =
  "CREATE TABLE patina_local_commits (one INTEGER PRIMARY KEY, count INTEGER NOT NULL);";
const increment = `INSERT INTO patina_local_commits VALUES (1, 1)
  ON CONFLICT DO UPDATE SET count = count + 1 RETURNING count`;

export function hasLocalCommits(db: Connection): boolean {
  return db.prepare(exists).get() !== undefined;
}

/** An expression for the count. Valid only if `hasLocalCommits`. */
export const localCommits = "(SELECT ifnull(max(count), 0) FROM patina_local_commits)";

export function countedLocalCommits(db: Connection): number {
  return hasLocalCommits(db) ? Number(db.prepare(`SELECT ${localCommits}`).pluck().get()) : 0;
}

/** Call within the transaction. @returns the new count. */
export function countLocalCommit(db: Connection): number {
  if (!hasLocalCommits(db)) db.prepare(localCommitsTable).run();
  return Number(db.prepare(increment).pluck().get());
}
