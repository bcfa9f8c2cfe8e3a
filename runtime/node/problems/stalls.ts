/** Finds the problems that a node's status lists when a stalled host or a long migration holds up others, and names the cause. */
import { cannotStore } from "../../../core/stall/stall.ts";
import { listed, type NodeProblem, problem } from "../../engine/observe/problem.ts";
import type { MemberInfo } from "../../engine/service/node-service.ts";
import type { OpenMigrationLock } from "../../engine/service/migration-lock/fences.ts";

/** A migration is reported once it has held the lock for this long. Most finish sooner. */
const longHoldMs = 5000;

export function* stallProblems(
  self: string,
  members: readonly MemberInfo[],
): Generator<NodeProblem> {
  const own = members.find(({ addr }) => addr === self)?.stall;
  // A node that cannot store says so as `store_failing`.
  if (own && !cannotStore(own))
    yield problem(
      "store_stalled",
      `writes are waiting: ${own.detail}`,
      own.cause === "overloaded"
        ? "reduce the load, or give the host a faster disk"
        : "wait, or end that work; split large transactions",
    );
  const others = members
    .flatMap(({ addr, name, stall }) => (stall && addr !== self ? { name, stall } : []))
    .sort((a, b) => Number(cannotStore(b.stall)) - Number(cannotStore(a.stall)))
    .map(({ name, stall }) => `member ${name} is stalled: ${stall.detail}`);
  if (others.length > 0)
    yield problem("member_stalled", listed(others, "; "), "if this lasts, run patina doctor there");
}

/** @param tables the names of the node's tables. The lock has their ids, which differ after a rename */
export function* migrationLockProblems(
  migrationLock: OpenMigrationLock | null,
  tables: readonly string[],
): Generator<NodeProblem> {
  if (migrationLock === null || migrationLock.forMs < longHoldMs) return;
  const since = `has held the migration lock for ${Math.floor(migrationLock.forMs / 1000)} s`;
  const isNamed = migrationLock.tables.every((id) => tables.includes(id));
  const writes = ` and writes to ${isNamed ? listed(migrationLock.tables) : "its tables"}`;
  const message = `${migrationLock.who} ${since}; other migrations${migrationLock.tables.length > 0 ? writes : ""} wait`;
  const remedy =
    migrationLock.session === null
      ? "wait, or end the migration on that node"
      : `wait, or run patina schema terminate ${migrationLock.session} on any node`;
  const publicMessage = `node ${migrationLock.node} ${since}`;
  yield { ...problem("migration_blocking", message, remedy), publicMessage };
}
