/**
 * The kinds of problem that a node reports. To add one, give it a code here, a section in `docs/operate/troubleshooting.md`, and a rule
 * in `node/problems` or a source for `NodeProblems.watch`. Codes are stable, since alerts name them.
 */
import type { NodeProblem } from "../service/node-service.ts";

export type { NodeProblem };

/** Each code's severity, and the check under which `patina doctor` prints it. */
export const problemKinds = {
  not_ready: ["error", "ready"],
  not_ready_yet: ["warning", "ready"],
  store_failing: ["error", "ready"],
  store_stalled: ["warning", "load"],
  disk_low: ["warning", "disk"],
  wal_large: ["warning", "disk"],
  purge_blocked: ["warning", "disk"],
  database_damaged: ["error", "database"],
  backup_failing: ["warning", "backup"],
  clock_off: ["error", "clock"],
  overloaded: ["warning", "load"],
  live_queries_late: ["warning", "load"],

  member_down: ["warning", "members"],
  member_stopped: ["warning", "members"],
  member_silent: ["warning", "members"],
  member_stalled: ["warning", "members"],
  member_too_old: ["warning", "members"],
  release_too_old: ["warning", "members"],
  peer_stalled: ["error", "peers"],
  other_authority: ["warning", "cluster"],
  other_cluster: ["warning", "cluster"],
  snapshot_refuted: ["warning", "cluster"],
  actors_many: ["warning", "cluster"],
  actors_exhausted: ["error", "cluster"],

  certificate_expiring: ["warning", "certificates"],
  renewal_overdue: ["warning", "certificates"],
  no_issuer: ["warning", "certificates"],
  authority_changing: ["warning", "certificates"],
  key_replaced: ["error", "certificates"],
  key_void: ["error", "certificates"],
  node_revoked: ["error", "certificates"],
  revoked_writes: ["error", "writes"],

  writes_unshared: ["warning", "writes"],
  writes_left_out: ["warning", "writes"],
  versions_missing: ["warning", "writes"],
  versions_waiting: ["warning", "writes"],
  versions_held: ["warning", "writes"],
  merge_failed: ["error", "merges"],
  policy_lacking: ["error", "merges"],
  policy_changed: ["warning", "merges"],
  conflicts: ["warning", "merges"],

  schema_lacking: ["warning", "schema"],
  schema_differs: ["warning", "schema"],
  schema_files_differ: ["warning", "schema"],
  schema_unapplied: ["warning", "schema"],
  migration_blocking: ["warning", "schema"],
  sequence_low: ["warning", "sequences"],
  sequence_exhausted: ["error", "sequences"],

  catalog_failing: ["error", "catalog"],
  catalog_missing: ["warning", "catalog"],
  catalog_crowded: ["warning", "catalog"],
  name_shared: ["warning", "catalog"],
  checks_critical: ["warning", "catalog"],
  no_leader: ["error", "agreement"],
  voters_degraded: ["warning", "agreement"],
} as const satisfies Record<string, readonly [NodeProblem["severity"], string]>;

export type ProblemCode = keyof typeof problemKinds;

/** Both texts begin in lower case and have no full stop, so that they can be joined into one line. */
export function problem(code: ProblemCode, message: string, remedy: string): NodeProblem {
  return { code, severity: problemKinds[code][0], message, remedy };
}

const maxListed = 5;

/** The first few items, so that a message stays short in a large cluster. */
export function listed(items: readonly string[], separator = ", "): string {
  const shown = items.slice(0, maxListed).join(separator);
  return items.length > maxListed ? `${shown} and ${items.length - maxListed} more` : shown;
}
