/**
 * Determines whether a backup continues an earlier one. A node that loses its disk starts again empty, and its backups are then
 * the newest without having any of the rows. Each backup's head (its metadata) has a sample of the actors whose versions the
 * database holds: those with the smallest hashes, so that the samples of related databases overlap. A node that is cut off also
 * goes on making backups, and a clock may be wrong, so each head counts its versions too.
 */
import { hash } from "node:crypto";
import type { ActorId } from "../../../core/base/ids.ts";
import { isOfRegion, markOf } from "../../../core/node/region.ts";
import type { Db } from "../../base/sqlite/db.ts";
import { decodeRanges } from "../store/log/actor-table.ts";
import type { Head } from "./manifest.ts";

const sampleSize = 16;
/** Replication lag and clock skew keep healthy nodes apart by less than this. */
const usualLagMs = 30_000;

export type Lineage = Pick<Head, "node" | "cluster" | "authors" | "versions" | "regionalVersions">;

export function sampleActors(db: Db): string[] {
  // `held` is written only when the log is flushed.
  const select = `SELECT actor FROM patina_actor WHERE held <> x''
    OR n IN (SELECT actor FROM patina_log WHERE id > (SELECT folded FROM patina_state))`;
  const authors = db.prepare(select).pluck().all() as string[];
  const hashes = authors.map((actor) => hash("sha256", actor).slice(0, 12));
  return hashes.sort().slice(0, sampleSize);
}

/** Counts regional versions apart, so that the counts of all nodes can be compared. */
export function countVersions(db: Db, region: string): Pick<Head, "versions" | "regionalVersions"> {
  const select = `SELECT a.actor, a.held, coalesce(l.versions, '[]') FROM patina_actor AS a
    LEFT JOIN (
      SELECT actor, json_group_array(version) AS versions FROM patina_log
      WHERE id > (SELECT folded FROM patina_state) AND version > 0 GROUP BY actor
    ) AS l ON l.actor = a.n`;
  const rows = db.prepare(select).raw().all() as [ActorId, Uint8Array, string][];
  const mark = markOf(region);
  const counts = { versions: 0, regionalVersions: 0 };
  for (const [actor, flushed, unflushed] of rows) {
    const held = decodeRanges(flushed);
    for (const version of JSON.parse(unflushed) as number[]) held.add(version);
    counts[isOfRegion(actor, mark) ? "regionalVersions" : "versions"] += held.count;
  }
  return counts;
}

/** Whether `one` has fewer versions than `other`, with no reseed between the two. No clock affects this. */
export function hasFewerVersions(one: Lineage, other: Lineage): boolean {
  if (one.versions === undefined || other.versions === undefined) return false;
  if (one.cluster.reseedId !== other.cluster.reseedId) return false;
  if (one.versions !== other.versions || one.node.region !== other.node.region)
    return one.versions < other.versions;
  return (one.regionalVersions ?? Infinity) < (other.regionalVersions ?? 0);
}

/** Whether `newer` has fewer versions than its own node had before, or than another node had well before. */
export function isBehind(newer: Head, older: Head): boolean {
  if (!hasFewerVersions(newer, older)) return false;
  return (
    newer.node.id === older.node.id || Date.parse(newer.made) - Date.parse(older.made) > usualLagMs
  );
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
