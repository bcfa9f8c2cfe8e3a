/**
 * Spreads the watch's failure reports along the routes of writes, and a little later along the ring of watchers (`ring.ts`). A
 * report goes only to a member that has just been heard; any other is pinged first. So hosts that can send but not receive
 * convince nobody, and no report waits in a queue for a partition to heal.
 */
import type { Address } from "../base/ids.ts";
import { type RouteHealth, Routes } from "../gossip/routes.ts";
import type { Effect, Now } from "../node/event.ts";
import type { Subject, FailureReport } from "../wire/watch-messages.ts";
import type { WatchParts } from "./probe.ts";
import { freshMs, pingGapMs } from "./timing.ts";
import type { SilentMembers } from "./silent-members.ts";

/** The latest failure report of one watcher on one subject (a host or a region). */
interface Seen {
  failureReport: FailureReport;
  /** When the report arrived; −Infinity once it is discarded. */
  atMs: number;
}

/** The failure reports that are queued for one recipient. */
interface Mail {
  readonly contents: Set<Seen>;
  /** Whether the recipient must have been heard recently. False if all reports are withdrawals, which can do no harm. */
  needsAnswer: boolean;
  postedMs: number;
  pingedMs: number;
}

/** When many hosts fail at once, failure reports are gathered for this long. The first one does not wait. */
const gatherMs = 40;
/** Far longer than a failure report travels. */
const rememberMs = 10_000;
/** The most failure reports that are remembered. Overflow policy: further ones are ignored. */
const maxRemembered = 16_384;

export class Courier {
  /** When `flush` must be called. */
  dueMs = Infinity;
  readonly #parts: WatchParts;
  readonly #silent: SilentMembers;
  readonly #routes: Routes;
  /** By watcher and subject. */
  readonly #seen = new Map<Address, Map<Subject, Seen>>();
  #seenCount = 0;
  readonly #mail = new Map<Address, Mail>();
  #flushedMs = -Infinity;
  /** The failure reports that came since the last flush, and those of the one before, which go along the ring next. */
  #posted: FailureReport[] = [];
  #forRing: FailureReport[] = [];

  constructor(parts: WatchParts, health: RouteHealth, silent: SilentMembers) {
    this.#parts = parts;
    this.#silent = silent;
    this.#routes = new Routes(parts.members.identity.address, parts.members, health);
  }

  /** Remembers the failure report. @returns false if it, or a later one, has come before */
  isNews(now: Now, failureReport: FailureReport): boolean {
    const known = this.#find(failureReport);
    if (known !== undefined) {
      if (known.failureReport.serial >= failureReport.serial) return false;
      known.failureReport = failureReport;
      known.atMs = now.monoMs;
      return true;
    }
    if (this.#seenCount >= maxRemembered) return false;
    const bySubject = this.#seen.get(failureReport.watcher) ?? new Map<Subject, Seen>();
    bySubject.set(failureReport.subject, { failureReport, atMs: now.monoMs });
    this.#seen.set(failureReport.watcher, bySubject);
    this.#seenCount++;
    return true;
  }

  #find({ watcher, subject }: FailureReport): Seen | undefined {
    return this.#seen.get(watcher)?.get(subject);
  }

  /** A watcher that has restarted numbers its failure reports from 1 again. */
  discard(watcher: Address): void {
    for (const seen of this.#seen.get(watcher)?.values() ?? []) this.#drop(seen);
  }

  #drop(seen: Seen): void {
    const { watcher, subject } = seen.failureReport;
    const bySubject = this.#seen.get(watcher);
    bySubject?.delete(subject);
    if (bySubject?.size === 0) this.#seen.delete(watcher);
    this.#seenCount--;
    seen.atMs = -Infinity;
  }

  /** Pings the first recipients of this node's failure reports, so that neither that nor a handshake delays one. */
  prepare(now: Now, out: Effect[]): void {
    for (const to of this.#recipients(null)) this.#parts.members.ping(now, to, out);
  }

  /** @param from the member that sent the failure reports; null if they are this node's */
  post(now: Now, from: Address | null, failureReports: readonly FailureReport[]): void {
    this.#address(now, this.#recipients(from), failureReports);
    this.#posted.push(...failureReports);
    this.dueMs = Math.max(now.monoMs, this.#flushedMs + gatherMs);
  }

  #address(
    now: Now,
    recipients: readonly Address[],
    failureReports: readonly FailureReport[],
  ): void {
    if (recipients.length === 0) return;
    const contents = failureReports.map((failureReport) => this.#find(failureReport));
    const needsAnswer = failureReports.some(({ leaseMs }) => leaseMs > 0);
    for (const to of recipients) {
      const mail = this.#mail.get(to) ?? {
        contents: new Set(),
        needsAnswer,
        postedMs: 0,
        pingedMs: -Infinity,
      };
      for (const seen of contents) if (seen !== undefined) mail.contents.add(seen);
      mail.needsAnswer ||= needsAnswer;
      mail.postedMs = now.monoMs;
      this.#mail.set(to, mail);
    }
  }

  /** @param next the next member of the ring that answers */
  flush(now: Now, next: Address | null, out: Effect[]): void {
    const { members, contacts } = this.#parts;
    if (next !== null && this.#forRing.length > 0) this.#address(now, [next], this.#forRing);
    this.#forRing = this.#posted;
    this.#posted = [];
    for (const [to, mail] of this.#mail) {
      if (mail.postedMs < this.#flushedMs) continue;
      if (!mail.needsAnswer || contacts.silentMs(now, to) < freshMs) {
        this.#deliver(now, to, mail, out);
      } else if (!members.isOverloaded && now.monoMs - mail.pingedMs >= pingGapMs) {
        mail.pingedMs = now.monoMs;
        members.ping(now, to, out);
      }
    }
    this.#flushedMs = now.monoMs;
    this.dueMs = this.#forRing.length > 0 ? now.monoMs + gatherMs : Infinity;
  }

  heard(now: Now, member: Address, out: Effect[]): void {
    const mail = this.#mail.size === 0 ? undefined : this.#mail.get(member);
    if (mail !== undefined && mail.pingedMs > -Infinity) this.#deliver(now, member, mail, out);
  }

  sweep(now: Now): void {
    if (this.#seen.size + this.#mail.size === 0) return;
    for (const bySubject of this.#seen.values())
      for (const seen of bySubject.values())
        if (now.monoMs - seen.atMs > rememberMs) this.#drop(seen);
    for (const [to, { postedMs }] of this.#mail)
      if (now.monoMs - postedMs > freshMs) this.#mail.delete(to);
  }

  /** Sends what is still current: the ping may have been answered only after a cut. */
  #deliver(now: Now, to: Address, mail: Mail, out: Effect[]): void {
    const wasApart = this.#silent.wasApart(now, to);
    const failureReports: FailureReport[] = [];
    for (const { failureReport, atMs } of mail.contents) {
      const isStale = now.monoMs - atMs > freshMs || (wasApart && failureReport.leaseMs > 0);
      if (!isStale) failureReports.push(failureReport);
    }
    this.#mail.delete(to);
    if (failureReports.length > 0)
      this.#parts.contacts.send(to, { kind: "verdicts", failureReports }, out);
  }

  #recipients(from: Address | null): Address[] {
    return this.#routes.everywhere(from).filter((to) => !this.#silent.isSilent(to));
  }
}
