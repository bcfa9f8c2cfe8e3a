/**
 * Determines whether a backup continues an earlier one. A node that loses its disk starts again empty, and its backups
 * are then the newest without having any of the rows. Each head has a sample of the authors whose versions the database
 * holds: those with the smallest hashes, so that the samples of related databases overlap.
 */
import { hash } from "node:crypto";
import type { Db } from "../../base/sqlite/db.ts";
import type { Head } from "./manifest.ts";

const sampleSize = 16;

export type Lineage = Pick<Head, "node" | "cluster" | "authors">;

export function sampleAuthors(db: Db): string[] {
  // `held` is written only when the log is folded.
  const select = `SELECT actor FROM patina_actor WHERE held <> x''
    OR n IN (SELECT actor FROM patina_log WHERE id > (SELECT folded FROM patina_state))`;
  const authors = db.prepare(select).pluck().all() as string[];
  const hashes = authors.map((actor) => hash("sha256", actor).slice(0, 12));
  return hashes.sort().slice(0, sampleSize);
}

/** Whether `older` has writes and `newer` has none of them, with no reseed between the two. */
export function beginsAnew(newer: Lineage, older: Lineage): boolean {
  const { authors: now } = newer;
  const { authors: before } = older;
  if (now === undefined || newer.node.id === older.node.id) return false;
  if (newer.cluster.reseedId !== older.cluster.reseedId) return false;
  if (before === undefined) return now.length === 0;
  // A sample keeps only the smallest hashes. If it is full, larger ones may have been cut off, so skip them.
  const covered = before.filter((one) => now.length < sampleSize || one <= (now.at(-1) as string));
  return covered.length > 0 && !covered.some((one) => now.includes(one));
}
