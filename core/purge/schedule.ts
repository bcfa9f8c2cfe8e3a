/**
 * Decides when a purge is due (CT34), and asks the leader of rounds for it. Each node is responsible for the versions that it
 * holds itself, since the leader sees no other region's. It runs beside the replica.
 */
import type { Address } from "../base/ids.ts";
import { type PurgeState, reseededEra } from "../node/purge-state.ts";
import type { Now } from "../node/event.ts";
import type { Replica } from "../node/replica.ts";
import type { VersionTracker } from "../sync/version-tracker.ts";
import { hasAbsentees, hasRetired } from "./awaited.ts";
import type { PurgeMessage, PurgeProgress } from "./wire.ts";
import { canErase, olderMembers, untilUpgraded } from "./older-members.ts";
import { RoundAttempts } from "./round-attempts.ts";
import { wallMsOfRound } from "./round.ts";
import { type Unerased, UnpurgedWrites } from "./unpurged-writes.ts";

/**
 * Fractions of `withinMs`. The leader leaves half of it for failed rounds and the erasure. The others give it time to act first,
 * so that they rarely need to ask.
 */
const share = { leader: 1 / 2, others: 2 / 3, batch: 1 / 16, afterStart: 1 / 6 };
/** Age alone calls for no round this soon after a start, when other members are often restarted too. */
const afterStartMs = 60_000;
/** The pause between a region's requests. The leader decides whether a round could cover the region. */
const wishEveryMs = 10_000;
/** If a round has not reached its last step (`free`) after this long, its leader has probably failed, and it takes another round. */
const freeWithinMs = 30_000;
/** While there are many tombstones, rounds that fail for this long are a problem. */
const blockedAfterMs = 60_000;

export interface ScheduleOptions {
  readonly replica: Replica;
  /** Within this time a purge covers every write. */
  readonly withinMs: number;
  readonly isOff: boolean;
  /** When the database, or the one that it is a copy of, was last empty, by the wall clock. */
  readonly beganMs: number;
  /** Hands the replica a `collect` event. */
  readonly collect: (regional: boolean) => void;
  /** Has the store look anew which copies of old rows are left, and report. */
  readonly review: () => void;
  /** Has the store delete its history of writes, and report. */
  readonly eraseHistory: () => void;
  readonly send: (to: Address, message: PurgeMessage) => void;
}

/** What the store reports after each slice of its upkeep. */
export interface StoreNews {
  /** Which tables have enough tombstones for a round. */
  readonly purgeable: "shared" | "regional" | null;
  /** Whether the file has grown so much since the last purge that a round is worthwhile. */
  readonly hasGrown: boolean;
  /** When the store was last told to `review`, and did. */
  readonly reviewedMs: number;
  /** When the store was last told to `eraseHistory`, and did. */
  readonly historyErasedMs: number;
  /** Why it failed the last time; null if it did not. */
  readonly whyHistoryStays: string | null;
  readonly erasure: {
    readonly erasedEra: number;
    readonly whyNotErased: string | null;
    readonly kept: readonly string[];
  };
}

/** What has held up a purge for too long: no round succeeds, or this node does not erase what one has covered. */
export interface PurgeDelay {
  readonly step: "round" | "erasure";
  readonly why: string;
}

export class PurgeSchedule {
  readonly #options: ScheduleOptions;
  readonly #attempts: RoundAttempts;
  readonly #startedMs: number;
  readonly #shared: UnpurgedWrites;
  #regional: UnpurgedWrites | null = null;
  #era: number;
  #eraMs: number;
  #wishedMs = -Infinity;
  /** The last era (purge round) whose stable versions have been counted as covered. */
  #coveredEra = 0;
  #store: StoreNews | null = null;
  /** The latest time for which a purge was requested: it must cover all versions that the node held then. */
  #wantedMs = -Infinity;
  /** Whether a member has asked this node for a round. */
  #isAsked = false;
  /** Since when a round has been due without a break. */
  #dueMs = Infinity;

  constructor(now: Now, options: ScheduleOptions) {
    const { replica, withinMs } = options;
    this.#options = options;
    this.#attempts = new RoundAttempts(withinMs * share.leader);
    this.#startedMs = now.monoMs;
    this.#era = replica.era;
    this.#eraMs = now.monoMs;
    // The times of arrival are not stored, so all that the last purge has left counts as that old.
    const lastMs = this.purgedMs ?? options.beganMs;
    const isKnown = lastMs > 0 && lastMs <= now.wallMs;
    const sinceMs = now.monoMs - (isKnown ? now.wallMs - lastMs : withinMs * share.others);
    this.#shared = this.#track(replica.ledger, sinceMs);
    this.#regional = replica.regional && this.#track(replica.regional.tracker, sinceMs);
    this.#look(now.monoMs);
  }

  /** When the last purge began, by its leader's wall clock; null if there was none. */
  get purgedMs(): number | null {
    const { era } = this.#options.replica;
    return era > reseededEra ? Math.floor(wallMsOfRound(era)) : null;
  }

  /** The age of the oldest write that this node has not erased, at most; 0 if there is none. */
  unerasedForMs(nowMs: number): number {
    const unerased = this.#unerased();
    // After a start, the store checks its files again.
    const isChecking = this.#collection.erases === true && unerased?.coveredMs === this.#startedMs;
    const coveredMs = isChecking ? this.#startedMs : (unerased?.sinceMs ?? Infinity);
    return Math.max(0, nowMs - Math.min(this.#uncoveredMs(), coveredMs));
  }

  /** Call about once a second. */
  tick(nowMs: number): void {
    this.#look(nowMs);
    const isDue = this.#isDue(nowMs);
    this.#dueMs = isDue ? Math.min(this.#dueMs, nowMs) : Infinity;
    if ((isDue || this.#isAsked) && this.#attempts.take(nowMs, !this.#isAsked)) this.#ask();
  }

  storeReported(nowMs: number, news: StoreNews): void {
    this.#store = news;
    this.#look(nowMs);
    if (this.#options.isOff) return;
    const { purgeable, hasGrown } = news;
    // The leader has the same shared tombstones.
    const hasMany = purgeable === "shared" && this.#leads();
    const isLarge = hasGrown && this.#uncoveredMs() < Infinity;
    if ((hasMany || isLarge) && this.#attempts.take(nowMs, false)) this.#ask();
    if (purgeable !== "regional" || nowMs - this.#wishedMs < wishEveryMs) return;
    this.#wishedMs = nowMs;
    this.#options.collect(true);
  }

  /** Asks for rounds until all is covered that the node held at this time. */
  want(nowMs: number, heldMs = nowMs): void {
    this.#look(nowMs);
    for (const writes of this.#all()) writes.closeUpTo(heldMs);
    this.#wantedMs = Math.max(this.#wantedMs, heldMs);
    if (!this.#hasReviewed(heldMs)) this.#options.review();
    this.#attempts.hurry(nowMs);
    this.tick(nowMs);
  }

  /** Like `want`, for an operator. Only such a request erases the history of writes too (CT47). */
  demand(nowMs: number, heldMs: number): void {
    if (!this.#hasErasedHistory(heldMs)) this.#options.eraseHistory();
    this.want(nowMs, heldMs);
  }

  /** Like `want`, unless rounds are being asked for already. */
  wantOnce(nowMs: number): void {
    if (this.#oldestMs(nowMs) > this.#wantedMs) this.want(nowMs);
  }

  /** Call when a round that this node wanted to lead has not begun, or has failed. */
  failed(nowMs: number, why: string): void {
    this.#attempts.failed(nowMs, why);
  }

  /** Call when what has blocked a round may be over. */
  retrySoon(): void {
    this.#attempts.retrySoon();
  }

  heard(nowMs: number, from: Address, message: PurgeMessage): void {
    const { replica, send } = this.#options;
    if (message.kind === "askRound" && message.era === replica.era) {
      this.#isAsked = this.#leads();
      this.tick(nowMs);
      const why = this.#whyNoRound(nowMs);
      if (why !== null) send(from, { kind: "noRound", why });
    } else if (message.kind === "noRound" && from === this.#leader) {
      this.failed(nowMs, message.why);
    } else if (message.kind === "askProgress") {
      const heldMs = nowMs - message.ageMs;
      this.demand(nowMs, heldMs);
      send(from, { kind: "progress", id: message.id, ...this.progress(nowMs, heldMs) });
    }
  }

  /** Call `demand` with the same times first. */
  progress(nowMs: number, heldMs: number): PurgeProgress {
    const { era, erases = false } = this.#collection;
    const isCovered = !this.#options.replica.outdated && this.#oldestMs(nowMs) > heldMs;
    const why = isCovered
      ? (this.#store?.whyHistoryStays ?? this.#whyNotErased(nowMs))
      : this.#whyUncovered(nowMs);
    // An idle store reports rarely, and the operator may have removed a copy since.
    const isCurrent = this.#hasReviewed(heldMs) && this.#hasErasedHistory(heldMs);
    const erasure = isCurrent ? this.#store?.erasure : undefined;
    const { erasedEra = 0, kept = [] } = erasure ?? {};
    return { isCovered, era, erases, erasedEra, why, kept: kept.join("; ") || null };
  }

  /** Null unless a purge is overdue (CT35). */
  delay(nowMs: number): PurgeDelay | null {
    const { replica, withinMs, isOff } = this.#options;
    if (isOff || replica.outdated) return null;
    const failure = this.#attempts.failure(nowMs);
    const isLasting = failure !== null && failure.lastMs - failure.firstMs >= blockedAfterMs;
    if (isLasting && this.#store?.purgeable != null) return { step: "round", why: failure.why };
    // The second condition is for the time after a start, when a write may count as much older than it is.
    const isLate = (sinceMs: number, dueMs: number): boolean =>
      nowMs - sinceMs >= withinMs && nowMs - dueMs >= withinMs * (1 - share.others);
    if (isLate(this.#oldestMs(nowMs), this.#dueMs)) {
      const silent = `${this.#leader} begins no round`;
      return { step: "round", why: this.#whyUncovered(nowMs) ?? silent };
    }
    const unerased = this.#unerased();
    if (unerased === undefined || !isLate(unerased.sinceMs, unerased.coveredMs)) return null;
    const why = this.#whyNotErased(nowMs);
    return why === null ? null : { step: "erasure", why };
  }

  get #collection(): PurgeState {
    return this.#options.replica.collection;
  }

  #hasErasedHistory(sinceMs: number): boolean {
    return (this.#store?.historyErasedMs ?? -Infinity) >= sinceMs;
  }

  #hasReviewed(sinceMs: number): boolean {
    return this.#store !== null && this.#store.reviewedMs >= sinceMs;
  }

  #track(tracker: VersionTracker, sinceMs: number): UnpurgedWrites {
    return new UnpurgedWrites(tracker, this.#options.withinMs * share.batch, sinceMs);
  }

  #all(): UnpurgedWrites[] {
    return this.#regional === null ? [this.#shared] : [this.#shared, this.#regional];
  }

  #look(nowMs: number): void {
    const tracker = this.#options.replica.regional?.tracker;
    // The node has its first regional table, or has moved.
    if (tracker !== undefined && tracker !== this.#regional?.tracker)
      this.#regional = this.#track(tracker, nowMs);
    for (const writes of this.#all()) writes.look(nowMs);
    const { era, free, stable, region } = this.#collection;
    if (era !== this.#era) {
      this.#era = era;
      this.#eraMs = nowMs;
      this.#isAsked = false;
      this.#attempts.succeeded(nowMs);
    }
    if (free && era !== this.#coveredEra) {
      this.#coveredEra = era;
      this.#shared.cover(nowMs, era, stable);
      this.#regional?.cover(nowMs, era, region?.stable ?? []);
      this.#attempts.covered(!this.#isDue(nowMs));
    }
    for (const writes of this.#all()) writes.erased(this.#store?.erasure.erasedEra ?? 0);
  }

  #uncoveredMs(): number {
    return Math.min(...this.#all().map(({ uncoveredMs }) => uncoveredMs));
  }

  #unerased(): Unerased | undefined {
    const oldest = this.#all().flatMap(({ unerased }) => unerased ?? []);
    return oldest.sort((a, b) => a.sinceMs - b.sinceMs)[0];
  }

  /** When the oldest write arrived that needs a round. After an upgrade, so do those of rounds that erased nothing. */
  #oldestMs(nowMs: number): number {
    const unerased = this.#unerased();
    const needsRound =
      unerased !== undefined && this.#collection.erases !== true && this.#older(nowMs).length === 0;
    const keptMs = this.#keepsForNobody(nowMs) ? this.#eraMs : Infinity;
    return Math.min(this.#uncoveredMs(), needsRound ? unerased.sinceMs : Infinity, keptMs);
  }

  /** Whether the store may keep values for absent members that have since returned, or were forgotten. */
  #keepsForNobody(nowMs: number): boolean {
    const { records } = this.#options.replica;
    if (this.#store?.erasure.kept[0] === undefined) return false;
    if (this.#collection.hasAbsentees === true) return !hasAbsentees(records, nowMs);
    return this.#collection.hasRetired === true && !hasRetired(records);
  }

  #older(nowMs: number): ReturnType<typeof olderMembers> {
    return olderMembers(this.#options.replica.members, nowMs);
  }

  #isDue(nowMs: number): boolean {
    const { replica, withinMs, isOff } = this.#options;
    if (isOff || replica.outdated) return false;
    const oldestMs = this.#oldestMs(nowMs);
    if (oldestMs <= this.#wantedMs) return true;
    const isUnfinished = this.purgedMs !== null && !this.#collection.free;
    if (isUnfinished && nowMs - this.#eraMs >= freeWithinMs) return true;
    if (nowMs - this.#startedMs < Math.min(afterStartMs, withinMs * share.afterStart)) return false;
    const age = (nowMs - oldestMs) / withinMs;
    return age >= share.others || (age >= share.leader && this.#leads());
  }

  /** Agrees with `leaderOf`, which lists all members, and so is too slow for every slice of upkeep. */
  get #leader(): Address {
    const { membership } = this.#options.replica;
    const { address } = membership.identity;
    const other = membership.aliveCount === 0 ? address : membership.aliveAt(0);
    return other < address ? other : address;
  }

  #leads(): boolean {
    return this.#leader === this.#options.replica.membership.identity.address;
  }

  #ask(): void {
    const { replica, collect, send } = this.#options;
    const leader = this.#leader;
    this.#isAsked = false;
    if (this.#leads()) collect(false);
    // A leader of release 0.6.0 takes only a region's request. Such a round covers the shared tables too.
    else if (!canErase(replica.membership.identityOf(leader) ?? {})) collect(true);
    else send(leader, { kind: "askRound", era: replica.era });
  }

  #whyNoRound(nowMs: number): string | null {
    const { replica, isOff } = this.#options;
    const { address } = replica.membership.identity;
    if (isOff) return `${address} has purges turned off`;
    if (replica.outdated) return `${address} has missed a purge, and is not rebuilt yet`;
    return this.#attempts.failure(nowMs)?.why ?? null;
  }

  #whyUncovered(nowMs: number): string | null {
    const { region } = this.#options.replica.membership.identity;
    const isRegional = (this.#regional?.uncoveredMs ?? Infinity) < this.#shared.uncoveredMs;
    const leftOut = `most members of region ${region} are absent, or have missed a purge`;
    return this.#whyNoRound(nowMs) ?? (isRegional && this.#attempts.areFutile ? leftOut : null);
  }

  #whyNotErased(nowMs: number): string | null {
    if (this.#collection.erases === true) return this.#store?.erasure.whyNotErased ?? null;
    const older = this.#older(nowMs);
    return older.length === 0 ? null : untilUpgraded(older);
  }
}
