/** What waits for each absent member, and for how long, as `patina members` shows it. */
import type { Address } from "../base/ids.ts";
import { awaitedAbsences, overdueMs } from "../purge/awaited.ts";
import type { Replica } from "../node/replica.ts";
import type { Waiter } from "./patience.ts";

export interface AwaitedMember {
  readonly address: Address;
  readonly name: string | undefined;
  readonly state: "down" | "left";
  readonly awayMs: number;
  /** How much longer each waits, at most; 0 if it does not wait. */
  readonly waitsMs: Readonly<Record<Waiter, number>>;
}

/** In order of departure. */
export function awaitedMembers(
  { membership, members, records, collection }: Replica,
  nowMs: number,
): AwaitedMember[] {
  const absent = members.absent(nowMs);
  const present = members.alive();
  const holdUpPurges = new Set(awaitedAbsences(records, nowMs, present, collection));
  const purgeDueMs = overdueMs(records, nowMs, present, collection);
  return absent.flatMap(({ address, name, state, awayMs }) => {
    const absence = records.absenceAt(address);
    if (absence === undefined) return [];
    const { decisions, purges, migrations } = records.patience.endsMs(absence);
    const isAsked = membership.stateOf(address) === "down" || absence.isFormer === true;
    const holdsUpPurges = holdUpPurges.has(absence) || absence.state === "unmet";
    const left = (endMs: number): number => Math.max(0, endMs - nowMs);
    const waitsMs = {
      decisions: isAsked ? left(decisions) : 0,
      purges: holdsUpPurges ? left(Math.min(purges, purgeDueMs)) : 0,
      migrations: left(migrations),
    };
    return { address, name, state, awayMs, waitsMs };
  });
}
