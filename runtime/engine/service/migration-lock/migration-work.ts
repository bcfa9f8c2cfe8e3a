/**
 * Finds the tables that a migration cannot safely change while members are absent, and builds the errors that refuse it (TU10).
 * The history table, in which a migration tool records the migrations that it has run, does not count.
 */
import { unreachable } from "../../../../core/base/assert.ts";
import type { Obstacle } from "../../../../core/migration-lock/majority.ts";
import type { HeldMigrationLock } from "../../../../core/migration-lock/port.ts";
import type { ReplayReport } from "../node-service.ts";
import { TransactionError } from "../transaction-error.ts";
import { isHistoryTable } from "./history-tables.ts";
import { describeAbsent } from "./node-migration-lock.ts";

/** What the session did before its transaction became a migration. Names are in lower case. */
export interface MigratingClient {
  /** `read` lists the tables that the session has ever read, and `shown` those that it has read in this transaction. */
  readonly read: readonly string[];
  readonly shown: readonly string[];
  /**
   * Whether the session's last migration changed the schema without writing to the tool's history table, so that write is still
   * due.
   */
  readonly owesRecord: boolean;
}

/** The names of the tables that a migration converts or copies, and of those that it writes, apart from its history. */
export type TablesAtStake = Readonly<Record<"converted" | "written", readonly string[]>>;

export function tablesAtStake(uses: ReplayReport["uses"], client: MigratingClient): TablesAtStake {
  if (uses === undefined) return { converted: [], written: [] };
  const names = isOnlyRecord(uses, client) ? [] : uses.written.map(([name]) => name);
  return { converted: uses.converted, written: names.filter((name) => !isHistoryTable(name)) };
}

/** Recognizes a history table of an unknown name by its use: the tool reads it, changes the schema, and writes one row to it. */
function isOnlyRecord(
  { written: [first, second], hasChangedSchema }: NonNullable<ReplayReport["uses"]>,
  { read, owesRecord }: MigratingClient,
): boolean {
  if (first === undefined || second !== undefined || read.some(isHistoryTable)) return false;
  const [table, rows] = first;
  return rows === 1 && read.includes(table) && (hasChangedSchema || owesRecord);
}

/** The tool records the migration for the whole cluster, so it would never run in the other regions (TU16). */
export function regionsRefusal(effects: readonly string[]): TransactionError {
  const way =
    "to go on, deal with those rows at a node of each other region, and SET patina.ignore_other_regions = on";
  return new TransactionError("absent", [...effects, way].join("; "));
}

/** Builds the error for absent members. Many tools do not show hints, so the message itself names the setting that overrides it. */
export function refusalFor(
  { kind, members }: Obstacle,
  { converted, written }: TablesAtStake,
  { hasMajority }: HeldMigrationLock,
): TransactionError {
  const who = describeAbsent(members);
  const tables = [...new Set([...converted, ...written])].join(", ");
  const twice = "If they run the same migration, it then has its effect twice.";
  const converting = "They then convert or list their own writes when they return.";
  // Forgetting can make a majority of this node's side, as allow_absent = on does.
  const discard =
    kind === "absent" && hasMajority
      ? "If a member is gone for good, run patina members forget."
      : "Run patina members forget only for hosts that are gone for good, because they may have run the migration already.";
  const refusal = (why: string, hint: string): TransactionError =>
    new TransactionError("absent", why, `${hint} ${discard}`);
  switch (kind) {
    case "absent":
      return refusal(
        `cannot convert or copy the rows of ${converted.join(", ")} while members are absent: ${who}; to go on without them, SET patina.allow_absent = ${hasMajority ? "minority" : "on"}`,
        hasMajority ? converting : `${converting} ${twice}`,
      );
    case "minority":
      return refusal(
        `cannot write the rows of ${tables} in a migration without a majority, while members are absent: ${who}; to go on without them, SET patina.allow_absent = on`,
        twice,
      );
    case "undecided":
      return refusal(
        `cannot write the rows of ${tables} in a migration while members are absent that were committing one: ${who}; to go on without them, SET patina.allow_absent = on`,
        "If they have committed the same migration, it then has its effect twice.",
      );
    default:
      return unreachable(kind);
  }
}
