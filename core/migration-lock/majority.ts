/** Decides what a migration may commit with the members that have granted its migration lock (TU07, TU10). */
import { unreachable } from "../base/assert.ts";
import type { Roll, Rolls } from "../wire/migration-messages.ts";
import type { Absentee, HeldMigrationLock } from "./port.ts";
import type { MemberStatus } from "../members/member-view.ts";

/** Which members may be absent from a migration that needs them: none, fewer than half, or any. */
export type AllowedAbsence = "none" | "minority" | "any";

/** What a migration does, apart from changing the schema and recording itself. */
export interface MigrationWork {
  /** It computes rows from existing ones, of which an absent member may have more. */
  readonly converts: boolean;
  /** It writes rows, which would be written twice if it also ran elsewhere. */
  readonly writes: boolean;
}

export interface Obstacle {
  readonly kind: "absent" | "minority" | "undecided";
  readonly members: readonly Absentee[];
}

type Present = readonly Pick<MemberStatus, "elector">[];

/** Whether these members are a majority of each roll (list of electors) that may be in force (TU14). */
export function hasMajority(rolls: Rolls, present: Present, absent: readonly Absentee[]): boolean {
  return [rolls.inForce, ...rolls.pending].every((roll) => isMajorityOf(roll, present, absent));
}

/** `hasMajority` for some of the members. Both lists include the node itself. */
export function isMajorityAmong(
  rolls: Rolls,
  members: readonly MemberStatus[],
  present: readonly MemberStatus[],
): boolean {
  const others = [...new Set(members).difference(new Set(present))];
  const absent = others.map(
    (one): Absentee => ({ ...one, why: one.state === "stopped" ? "stopped" : "down" }),
  );
  return hasMajority(rolls, present, absent);
}

/**
 * Like `isMajorityAmong`, but the half with the first name counts as if it had seen the other half stop (after Jajodia and
 * Mutchler, "Dynamic voting algorithms for maintaining the consistency of a replicated database", 1990). The other half
 * cannot be a majority too: this process has run since it last saw them, so they have not seen it stop.
 */
export function winsTieAmong(
  rolls: Rolls,
  members: readonly MemberStatus[],
  present: readonly MemberStatus[],
): boolean {
  const absent = members.filter((one) => !present.includes(one));
  const hasFirst = present.some(({ name }) => absent.every((other) => name < other.name));
  const hasMetAll = absent.every(({ elector }) => elector !== undefined);
  const stopped = absent.map((one): MemberStatus => ({ ...one, state: "stopped" }));
  const counted = hasFirst && hasMetAll ? stopped : absent;
  return isMajorityAmong(rolls, [...present, ...counted], present);
}

function isMajorityOf({ electors }: Roll, present: Present, absent: readonly Absentee[]): boolean {
  const listed = new Set(electors);
  const votes = listed.intersection(new Set(present.map(({ elector }) => elector))).size;
  if (2 * votes > listed.size) return true;
  // An elector that is no member any more is on neither side.
  const missed = absent.filter(
    ({ elector }) => listed.size > 0 && (elector === undefined || listed.has(elector)),
  );
  if (!isMajority(votes, missed)) return false;
  // If most electors are gone, they may first have put another roll in force, with any of the members.
  return (votes > 0 && 2 * votes === listed.size) || isMajority(present.length, absent);
}

/**
 * Whether the present members are a quorum, so that any two such sets intersect. Exactly half will do if this process has seen all
 * the others stop. An earlier run does not count: two halves that stop together each see the other do so.
 * @param present counts the node itself
 */
export function isMajority(present: number, absent: readonly Absentee[]): boolean {
  if (present !== absent.length) return present > absent.length;
  return absent.every(({ why, isRecalled }) => why === "stopped" && isRecalled !== true);
}

/** Whether at least as many members may be running out of reach as are present. A lone node also counts stopped ones. */
export function isCutOff(present: number, absent: readonly Absentee[]): boolean {
  const apart = absent.filter(isApart).length;
  if (present > 1) return apart >= present;
  return apart > 0 || absent.some(({ why }) => why === "stopped");
}

/** Whether the member may be running out of this node's reach. */
export function isApart({ why }: Absentee): boolean {
  return why === "down" || why === "unreachable";
}

/** Why the migration may not commit; null if it may. */
export function obstacleTo(
  { converts, writes }: MigrationWork,
  { absent, hasMajority, undecided }: HeldMigrationLock,
  allowed: AllowedAbsence,
): Obstacle | null {
  if (!converts && !writes) return null;
  switch (allowed) {
    case "any":
      return null;
    case "none":
    case "minority":
      if (allowed === "none" && converts && absent.length > 0)
        return { kind: "absent", members: absent };
      if (!hasMajority) return { kind: "minority", members: absent };
      return undecided.length > 0 ? { kind: "undecided", members: undecided } : null;
    default:
      return unreachable(allowed);
  }
}
