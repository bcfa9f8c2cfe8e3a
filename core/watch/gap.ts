/** Finds the members that this node must probe as a watcher (its gap): those after it in the ring, up to the first that answers. */
import type { Address } from "../base/ids.ts";
import type { Now } from "../node/event.ts";
import { hostSubject, regionSubject, type Subject } from "../wire/watch-messages.ts";
import type { WatchParts } from "./probe.ts";
import type { Seat } from "./ring.ts";
import { answeringMs } from "./timing.ts";

export interface Gap {
  /**
   * The hosts and regions in the gap that have no failure report yet, nearest first. A region in which nobody answers is one
   * subject.
   */
  readonly subjects: readonly Subject[];
  /** The first member that answers; null if the search has not come to one. */
  readonly end: Address | null;
  /** The member after the first one without a failure report, where the gap usually ends. */
  readonly likelyEnd: Address | null;
}

/** @param width the most subjects to return */
export function findGap(
  { ring, contacts, members }: WatchParts,
  now: Now,
  width: number,
  isJudged: (subject: Subject) => boolean,
): Gap {
  const answers = (member: Address): boolean => contacts.silentMs(now, member) < answeringMs;
  const subjects: Subject[] = [];
  let likelyEnd: Address | null = null;
  for (let i = 0; i < ring.size; i++) {
    const { address, region } = ring.seatAt(i) as Seat;
    if (answers(address)) return { subjects, end: address, likelyEnd };
    if (subjects.length >= width) break;
    const host = hostSubject(address);
    const whole = regionSubject(region);
    const entersRegion =
      region !== members.identity.region && region !== ring.seatAt(i - 1)?.region;
    const inRegion = entersRegion ? ring.membersOf(whole) : [];
    const isWhole = isJudged(whole) || (inRegion.length > 1 && !inRegion.some(answers));
    if (subjects.length === 0) likelyEnd = ring.seatAt(i + 1)?.address ?? null;
    // The first host is probed beside its region, since usually it has failed alone.
    const isProbed = !isWhole || (subjects.length === 0 && !isJudged(whole));
    if (isProbed && !isJudged(host)) subjects.push(host);
    if (!isWhole) continue;
    if (subjects.length >= width) break;
    if (!isJudged(whole)) subjects.push(whole);
    while (ring.seatAt(i + 1)?.region === region) i++;
  }
  return { subjects, end: null, likelyEnd };
}
