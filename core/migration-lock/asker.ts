/** Acquires the cluster's migration lock for this node: it collects the members' grants and their writes (TU01, TU02, TU05, TU08). */
import type {
  Head,
  MigrationAnswer,
  MigrationAsk,
  MigrationTerminate,
} from "../wire/migration-messages.ts";
import { type Absentee, leaseMs, type MigrationEffect, type MigrationView } from "./port.ts";
import type { Rng } from "../base/rng.ts";
import type { Address } from "../base/ids.ts";
import type { Now } from "../node/event.ts";
import { assert } from "../base/assert.ts";
import type { Stall } from "../stall/stall.ts";
import type { Electors } from "./electors.ts";
import { hasMajority, isApart, isCutOff } from "./majority.ts";
import { digestOf, type Listing } from "./listing.ts";
import { answerMs, catchUpMs, isOverlong, mayAnswer, renewMs } from "./patience.ts";
import type { MemberStatus } from "../members/member-view.ts";

export interface MigrationRequest extends Pick<MigrationAsk, "names" | "after"> {
  /**
   * Whether clients' writes wait for the fence (the block on writes to the named tables), and so for every member that this node
   * waits for.
   */
  readonly blocksWrites?: boolean;
  /** Announces a commit (TU11). The next request without this must have the migration in `after`. */
  readonly commits?: boolean;
}

type Lateness = Extract<Absentee["why"], "unreachable" | "behind">;

/** How long a grant is relied on: less than its lease, to allow for clock drift and for the time to a commit. */
const trustedMs = leaseMs - 2000;
/** Nodes that have waited for the same lock must not all ask everybody at once. */
const backOffMsPerMember = 10;
/** Several ticks. Otherwise two rivals retry in step, and the earlier always finds that the later has granted itself the lock. */
const rivalBackOffMs = 400;

/** A waiting node's rank (its place in the queue) is the wall-clock time of its first request. */
type Phase =
  | { readonly kind: "idle" }
  | { readonly kind: "waiting"; readonly sinceWallMs: number }
  | { readonly kind: "holding" };

/** What one member has answered in this round. */
interface Asked {
  state: MigrationAnswer["state"] | "asked";
  askedMs: number;
  /** The time of the oldest request without an answer; null if there is none. */
  unansweredMs: number | null;
  /** Since when only missing versions have held up its grant. `lacking` lists those that it has named and this node lacks. */
  behindMs: number;
  grantedUntilMs: number;
  lacking: readonly Head[];
  /** The nodes that have announced a migration's commit to this member, which has not learnt the outcome. */
  doubts: readonly Address[];
}

export class Asker {
  readonly #view: MigrationView;
  readonly #electors: Electors;
  readonly #rng: Rng;
  readonly #id: number;
  #round = 0;
  #wish: MigrationRequest | null = null;
  #phase: Phase = { kind: "idle" };
  #listing: Listing = { when: "never" };
  #isAwaited = false;
  #notBeforeMs = 0;
  #members: readonly MemberStatus[] = [];
  readonly #asked = new Map<Address, Asked>();
  /** All that may have granted this lock, in any round. */
  readonly #grantors = new Set<Address>();
  /** The members that were waited for in vain, also in earlier locks, and have announced no stall. */
  readonly #givenUp = new Map<Address, Lateness>();

  constructor(view: MigrationView, electors: Electors, rng: Rng) {
    this.#view = view;
    this.#electors = electors;
    this.#rng = rng;
    this.#id = rng.uint32();
  }

  get isActive(): boolean {
    return this.#wish !== null;
  }

  get isCommitting(): boolean {
    return this.#wish?.commits === true;
  }

  /** Asks for the lock; the effect `held` follows. Repeating a request only confirms that the grants still hold. */
  hold(now: Now, wish: MigrationRequest, out: MigrationEffect[]): void {
    if (this.#phase.kind === "idle") this.#queueUp(now);
    if (JSON.stringify(wish) !== JSON.stringify(this.#wish)) this.#nextRound();
    this.#wish = wish;
    this.#isAwaited = true;
    this.tick(now, out);
  }

  release(out: MigrationEffect[]): void {
    this.#giveBack(out);
    this.#phase = { kind: "idle" };
    this.#wish = null;
    this.#isAwaited = false;
  }

  answered(now: Now, from: Address, answer: MigrationAnswer, out: MigrationEffect[]): void {
    const asked = this.#asked.get(from);
    if (asked === undefined || answer.id !== this.#id || answer.round !== this.#round) return;
    const wasRefused = isRefusal(asked.state);
    if (wasRefused || (asked.state === "granted" && asked.lacking.length === 0))
      asked.behindMs = now.monoMs;
    asked.state = answer.state;
    asked.unansweredMs = null;
    asked.grantedUntilMs = answer.state === "granted" ? answer.sentMs + trustedMs : 0;
    asked.lacking = answer.heads.filter((head) => !this.#view.holds(head));
    asked.doubts = answer.doubts;
    if (this.#givenUp.get(from) === "unreachable") this.#givenUp.delete(from);
    if (!this.#isAwaited) return;
    const isOwn = from === this.#view.self;
    if (isOwn && isRefusal(answer.state)) return this.#giveWay(now, 0, out);
    if (answer.state === "yield") return this.#giveWay(now, rivalBackOffMs, out);
    if (asked.lacking.length > 0) out.push({ type: "catchUp" });
    if (isOwn) this.#askAll(now.monoMs, out);
    this.settle(now.monoMs, out);
  }

  terminate({ id, session }: MigrationTerminate, out: MigrationEffect[]): void {
    if (id === this.#id) out.push({ type: "terminate", session });
  }

  tick(now: Now, out: MigrationEffect[]): void {
    if (this.#wish === null || now.monoMs < this.#notBeforeMs) return;
    this.#members = this.#view.members(now);
    const running = new Set(this.#members.filter(mayAnswer).map(({ address }) => address));
    for (const address of this.#givenUp.keys())
      if (!running.has(address)) this.#givenUp.delete(address);
    const stall = running.size > 0 ? this.#overlongStall(now.monoMs, this.#view.self) : null;
    if (stall !== null) return this.#standDown(stall, out);
    this.#askAll(now.monoMs, out);
    this.settle(now.monoMs, out);
  }

  /** Reports the lock as held once each member has granted it or is absent. Call when versions were applied. */
  settle(nowMs: number, out: MigrationEffect[]): void {
    if (!this.#isAwaited || !this.#hasGranted(nowMs, this.#view.self)) return;
    const present: Pick<MemberStatus, "elector">[] = [this.#view];
    const absent: Absentee[] = [];
    for (const member of this.#members) {
      const why = this.#standingOf(nowMs, member);
      if (why === "awaited") return;
      const { state: _, ...who } = member;
      if (why === "present") present.push(member);
      else absent.push({ ...who, why });
    }
    const isAlone = present.length === 1;
    if (!isAlone && this.#mayLackWritesOf(absent)) {
      this.#nextRound();
      this.#listing = { when: "always" };
      return this.#askAll(nowMs, out);
    }
    this.#isAwaited = false;
    this.#phase = { kind: "holding" };
    const doubts = new Set(this.#asked.values().flatMap((asked) => asked.doubts));
    const isMajority = hasMajority(this.#electors.rolls, present, absent);
    const migrationLock = {
      absent,
      isCutOff: (isAlone || !isMajority) && isCutOff(present.length, absent),
      hasMajority: isMajority,
      undecided: absent.filter(({ address }) => doubts.has(address)),
    };
    out.push({ type: "held", migrationLock });
  }

  /** Whether a member was asked but is out of reach. Its last writes may be with others, who must then list all their versions. */
  #mayLackWritesOf(absent: readonly Absentee[]): boolean {
    if (this.#phase.kind === "holding" || this.#listing.when === "always") return false;
    return absent.some((member) => isApart(member) && this.#asked.has(member.address));
  }

  #standingOf(nowMs: number, member: MemberStatus): Absentee["why"] | "present" | "awaited" {
    const { address, state } = member;
    if (this.#hasGranted(nowMs, address)) {
      this.#givenUp.delete(address);
      return "present";
    }
    if (state === "down" || state === "stopped") return state;
    const asked = this.#asked.get(address);
    if (asked === undefined) return "awaited";
    const wasGivenUp = this.#givenUp.get(address);
    const isKnownSilent = state === "silent" || wasGivenUp === "unreachable";
    if (asked.unansweredMs !== null && nowMs - asked.unansweredMs >= answerMs(isKnownSilent))
      return this.#giveUpOn(address, "unreachable");
    if (asked.state !== "pending" && asked.lacking.length === 0) return "awaited";
    if (this.#overlongStall(nowMs, address) !== null) return "stalled";
    const limitMs = catchUpMs(this.#blocksWrites, wasGivenUp === "behind");
    return nowMs - asked.behindMs < limitMs ? "awaited" : this.#giveUpOn(address, "behind");
  }

  #giveUpOn(member: Address, why: Lateness): Lateness {
    this.#givenUp.set(member, why);
    return why;
  }

  get #blocksWrites(): boolean {
    return this.#wish?.blocksWrites === true;
  }

  /** The member's stall, if it has lasted too long to wait for; otherwise null. */
  #overlongStall(nowMs: number, member: Address): Stall | null {
    const stall = this.#view.stallOf(member);
    if (stall === null || (member === this.#view.self && stall.cause === "migrating")) return null;
    return isOverlong(nowMs, stall, this.#blocksWrites) ? stall : null;
  }

  /** Leaves the lock to the others (TU08). A request goes on waiting, unless only an operator can end the stall. */
  #standDown(stall: Stall, out: MigrationEffect[]): void {
    if (this.#phase.kind === "holding" || stall.cause === "failing") {
      this.release(out);
      out.push({ type: "lost", stall });
    } else if (this.#grantors.size > 0) this.#giveBack(out);
  }

  #hasGranted(nowMs: number, address: Address): boolean {
    const asked = this.#asked.get(address);
    if (asked === undefined || nowMs >= asked.grantedUntilMs) return false;
    asked.lacking = asked.lacking.filter((head) => !this.#view.holds(head));
    return asked.lacking.length === 0;
  }

  /** The node's own grant comes first, so that those who wait for a holder send nothing. */
  #askAll(nowMs: number, out: MigrationEffect[]): void {
    const { self } = this.#view;
    this.#askIfDue(nowMs, self, out);
    if (this.#phase.kind === "waiting" && !this.#hasGranted(nowMs, self)) return;
    for (const member of this.#members)
      if (mayAnswer(member)) this.#askIfDue(nowMs, member.address, out);
  }

  #askIfDue(nowMs: number, to: Address, out: MigrationEffect[]): void {
    assert(this.#wish !== null, "only a node that wants the migration lock asks for it");
    const asked = this.#asked.get(to) ?? notAsked(nowMs);
    const isRetry = this.#isAwaited && isRefusal(asked.state) && asked.unansweredMs === null;
    if (!isRetry && nowMs - asked.askedMs < renewMs) return;
    // After a pause of this node, the answer may be waiting to be read.
    if (asked.unansweredMs === null || nowMs - asked.askedMs > 2 * renewMs)
      asked.unansweredMs = nowMs;
    asked.askedMs = nowMs;
    this.#asked.set(to, asked);
    this.#grantors.add(to);
    const message: MigrationAsk = {
      kind: "ask",
      names: this.#wish.names,
      after: this.#wish.after,
      id: this.#id,
      round: this.#round,
      rank: rankOf(this.#phase),
      sentMs: Math.floor(nowMs),
      digest: digestOf(this.#listing),
      commits: this.isCommitting,
      rollsDigest: this.#electors.digest,
    };
    out.push({ type: "send", to, message });
  }

  #queueUp({ wallMs }: Now): void {
    this.#phase = { kind: "waiting", sinceWallMs: wallMs };
  }

  #giveWay(now: Now, backOffMs: number, out: MigrationEffect[]): void {
    if (this.#phase.kind === "holding") this.#queueUp(now);
    this.#giveBack(out);
    const maxMs = backOffMs + backOffMsPerMember * this.#members.length;
    this.#notBeforeMs = now.monoMs + this.#rng.unit() * maxMs;
  }

  #giveBack(out: MigrationEffect[]): void {
    const message = { kind: "release", id: this.#id, round: this.#round } as const;
    for (const to of this.#grantors) out.push({ type: "send", to, message });
    this.#grantors.clear();
    this.#nextRound();
  }

  #nextRound(): void {
    this.#round++;
    this.#asked.clear();
    this.#listing =
      this.#phase.kind === "waiting"
        ? { when: "different", digest: this.#view.absentDigest() }
        : { when: "never" };
  }
}

/** The lower rank wins, so a holder outranks all that wait. */
function rankOf(phase: Phase): MigrationAsk["rank"] {
  assert(phase.kind !== "idle", "only a node that wants the migration lock has a rank");
  return phase.kind === "holding" ? 0 : Math.max(1, Math.floor(phase.sinceWallMs));
}

function notAsked(nowMs: number): Asked {
  return {
    state: "asked",
    askedMs: -Infinity,
    unansweredMs: null,
    behindMs: nowMs,
    grantedUntilMs: 0,
    lacking: [],
    doubts: [],
  };
}

function isRefusal(state: Asked["state"]): boolean {
  return state === "busy" || state === "yield";
}
