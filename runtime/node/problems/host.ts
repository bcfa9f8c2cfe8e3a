/** Finds the problems that a node's status lists about the node itself: its readiness, clock, load, disk and certificates. */
import { clockOffRemedy, clockOffText } from "../../engine/observe/clock-text.ts";
import { statfsSync } from "node:fs";
import { transientStates } from "../../../core/life-cycle/readiness.ts";
import { plural } from "../../base/plural.ts";
import { afterDamage } from "../../base/sqlite/store-error.ts";
import type { NodeConfig } from "../../engine/config/node-config.ts";
import type { LiveInfo } from "../../engine/service/live.ts";
import type { NodeStatus } from "../../engine/service/node-service.ts";
import { type NodeProblem, problem } from "../../engine/observe/problem.ts";

/** With less free space than this, the next large transaction may not fit. */
export const lowDiskBytes = 1e9;
const largeWalBytes = 1e9;
const lateSeconds = 2;
/** A node that is still joining after this long needs an operator: if it were able to found a cluster, it would have done so. */
const joinSeconds = 45;
/** Renewal begins long before a certificate ends, so an issuer may be away for a day. */
const overdueSeconds = 86_400;
const transient: readonly string[] = Object.values(transientStates);

export const damagedText = "the database file is damaged";

/** What `/readyz` and `/livez` tell without a token. */
export interface Vitals {
  readonly unready: string | null;
  readonly clockOffSeconds: number | null;
  readonly sheds: boolean;
  readonly schemaDifferingPeers: number;
  readonly catalogFailure: string | null;
}

/** @param status adds detail, if it is known */
export function* vitalProblems(vitals: Vitals, status?: NodeStatus): Generator<NodeProblem> {
  const { unready, clockOffSeconds: off, schemaDifferingPeers: peers, catalogFailure } = vitals;
  if (unready !== null) yield unreadiness(unready, status);
  if (off !== null) yield problem("clock_off", clockOffText(off), clockOffRemedy);
  if (vitals.sheds)
    yield problem(
      "overloaded",
      "the node sheds work because its timers or its peers' answers are late",
      "if this lasts, check the CPU load and the network",
    );
  if (peers > 0) {
    const who = `${plural(peers, "peer has", "peers have")} different tables or UNIQUE indexes from this node`;
    yield problem(
      "schema_differs",
      [who, ...(status?.schemaDifferences ?? [])].join("; "),
      "if this outlasts a schema change, give all nodes the same schema files",
    );
  }
  if (catalogFailure !== null)
    yield problem(
      "catalog_failing",
      `the catalog is failing: ${catalogFailure}`,
      "see the node's log",
    );
}

function unreadiness(why: string, status?: NodeStatus): NodeProblem {
  const { storeFailing = null, uptimeSeconds = 0 } = status ?? {};
  if (why === damagedText) return problem("database_damaged", why, afterDamage);
  if (storeFailing !== null)
    return problem(
      "store_failing",
      why.includes(storeFailing) ? why : `could not store writes: ${storeFailing}; ${why}`,
      "free some disk space, repair the disk, or end the program that locks the file; the node then catches up by itself",
    );
  if (why.startsWith(transientStates.joining) && uptimeSeconds > joinSeconds)
    return problem(
      "not_ready",
      why,
      "start the members that have the data; to see which are missing, run patina doctor on each running node",
    );
  return transient.some((state) => why.startsWith(state))
    ? problem(
        "not_ready_yet",
        why,
        "wait; if this lasts, check that its peers run and can be reached",
      )
    : problem("not_ready", why, "send clients to other nodes meanwhile, and see the node's log");
}

export function* fileProblems({ db, counters, unready }: NodeStatus): Generator<NodeProblem> {
  if (counters["db_scrub_damage"] && unready !== damagedText)
    yield problem("database_damaged", damagedText, afterDamage);
  if (db.walBytes > largeWalBytes)
    yield problem(
      "wal_large",
      "the write-ahead log has grown to over 1 GB",
      "end the long query, or the other program's transaction, that blocks checkpoints; never delete the -wal file",
    );
}

export function* diskProblems(folder: string): Generator<NodeProblem> {
  let freeBytes: number;
  try {
    const { bavail, bsize } = statfsSync(folder);
    freeBytes = bavail * bsize;
  } catch {
    // Some file systems do not tell. A disk that fails shows as `store_failing`.
    return;
  }
  if (freeBytes < lowDiskBytes)
    yield problem(
      "disk_low",
      `the database's disk has ${Math.floor(freeBytes / 1e6)} MB free`,
      "free some disk space",
    );
}

/** @param counts the metrics of backups and of renewal */
export function* upkeepProblems(counts: NodeStatus["counters"]): Generator<NodeProblem> {
  if (counts["backup_failing"])
    yield problem(
      "backup_failing",
      "the last backup failed",
      "the node's log says why, and patina doctor tests the target",
    );
  if ((counts["certificate_renewal_overdue_seconds"] ?? 0) > overdueSeconds)
    yield problem(
      "renewal_overdue",
      "the renewal of the node's certificate is overdue",
      "check that the node reaches an issuer over TCP; its log says why not",
    );
}

export function renewalAdvice(file: string, { gossip }: NodeConfig): string {
  if (gossip.autoRenew === true && file === gossip.tls?.caFile)
    return "extend or replace the authority on an issuer";
  const isClusters = file === gossip.tls?.certFile || file === gossip.tls?.caFile;
  return isClusters ? "renew it with patina tls rotate" : "replace it, and run patina reload";
}

/** For a certificate that does not renew itself. */
export function expiryProblem(file: string, expiresMs: number, remedy: string): NodeProblem {
  return problem(
    "certificate_expiring",
    `the certificate in ${file} is valid only until ${new Date(expiresMs).toISOString()}`,
    remedy,
  );
}

export function* liveProblems(queries: readonly LiveInfo[]): Generator<NodeProblem> {
  // The lag starts from zero after each run, although the next run will be as late as the last.
  const late = queries.filter(
    ({ lagSeconds, lastLagSeconds = 0 }) =>
      lagSeconds > 0 && Math.max(lagSeconds, lastLagSeconds) > lateSeconds,
  ).length;
  if (late > 0)
    yield problem(
      "live_queries_late",
      `${plural(late, "live query is", "live queries are")} more than ${lateSeconds} s late`,
      "patina subs lists them, with the part of their SQL that forces full runs",
    );
}
