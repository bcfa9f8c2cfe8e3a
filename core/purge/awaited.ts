/** Finds the absent members that a purge waits for (CT03), because they would have to be rebuilt if they missed it. */
import type { MemberRecords } from "../members/member-records.ts";
import type { Absence } from "../members/record.ts";
import type { PurgeState, Participant } from "../node/purge-state.ts";

/** Absences that follow each other without a break put a purge off by at most this many times the wait for one. */
const overdueTimes = 2;

/** In order of departure. */
export function awaitedAbsences(
  records: MemberRecords,
  nowMs: number,
  present: readonly Participant[],
  collection: PurgeState,
): IteratorObject<Absence> {
  return records
    .absences()
    .filter((one) => nowMs < records.patience.purgeEndMs(one))
    .filter((one) => wouldBeLeftBehind(one, present, collection));
}

/** Whether an absent member may still return, even one that no purge waits for any more. */
export function hasAbsentees(records: MemberRecords, nowMs: number): boolean {
  return records.toHandOn(nowMs).length > 0;
}

/** Whether a member is retired, and has not shown itself since (CT15). */
export function hasRetired(records: MemberRecords): boolean {
  return records.ends.size > 0;
}

/** When a purge stops waiting for any member (CT26). Otherwise a fleet that loses a host every week would never purge. */
export function overdueMs(
  records: MemberRecords,
  nowMs: number,
  present: readonly Participant[],
  collection: PurgeState,
): number {
  const { patience } = records;
  const latestFirst = [...records.absences()].sort((a, b) => b.sinceMs - a.sinceMs);
  let waitingSinceMs = nowMs;
  for (const one of latestFirst)
    if (patience.purgeEndMs(one) >= waitingSinceMs && wouldBeLeftBehind(one, present, collection))
      waitingSinceMs = one.sinceMs;
  return waitingSinceMs + overdueTimes * patience.purgeMs;
}

function wouldBeLeftBehind(
  absence: Absence,
  present: readonly Participant[],
  { era, members }: PurgeState,
): boolean {
  if (absence.state !== "down" && absence.state !== "left") return false;
  // The absent member may be back under another address.
  const isIt = (one: Participant): boolean =>
    one.address === absence.address || one.nodeId === absence.nodeId;
  // A member that has missed a round will be rebuilt anyway.
  return !present.some(isIt) && (absence.era === era || members.some(isIt));
}
