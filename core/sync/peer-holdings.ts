/**
 * Finds out which versions peers hold (their holdings), for a node that is joining or leaving. A report is an ordinary listing of
 * holdings, requested with a token (request id) from a reserved range. The peer encodes its `Condition` in the token that it
 * returns, so that listing and condition describe the same moment.
 */
import type { Lanes } from "../base/hash.ts";
import type { Address } from "../base/ids.ts";
import type { Rng } from "../base/rng.ts";
import type { Effect, MemberState } from "../node/event.ts";
import { encodeAsk, type SyncMessage } from "../wire/sync-messages.ts";
import { equalHashes } from "../wire/wire-hash.ts";
import type { VersionTracker } from "./version-tracker.ts";
import { VersionSet } from "./version-set.ts";
import type { KnownMember } from "../wire/known-members.ts";

/** Where the reserved tokens begin: for a move to another region, and for reports. The tokens of ordinary pulls are lower. */
export const firstToken = { ofMove: 2 ** 40, ofReport: 2 ** 41 };
/** The hash of an empty version tracker. It differs from the peer's, so the peer lists all its holdings. */
export const emptyBuckets = new Int32Array(2);

/**
 * The bits of a token, lowest first. `awaits`: the peer still waits for a bootstrap node or a member. `listsAsker`: the asker is
 * one of the peer's bootstrap nodes.
 */
const flags = ["isIncomplete", "isLeaving", "awaits", "listsAsker"] as const;
/** Leaves room for further flags. */
const tokenStep = 256;
/** The only flag that a request's token may carry. It asks the peer to name the members that it knows (RD13). */
const wantsMembers = 128;
export type Condition = Readonly<Record<(typeof flags)[number], boolean>>;

/** How a new node learns of members from its peers' reports. */
export interface Introductions {
  isWanted(): boolean;
  give(asker: Address): readonly KnownMember[];
  take(members: readonly KnownMember[]): void;
}

export interface Report extends Condition {
  readonly held: VersionSet;
  /** Whether the peer has named members, as only one with regional tables does. */
  readonly isRegional?: boolean;
}

/** The most peers in `copies`. Overflow policy: the peer that was heard longest ago is dropped. */
const maxCopies = 8;

type Tell = Extract<SyncMessage, { type: "tell" }>;

export class PeerHoldings {
  readonly tracker: VersionTracker;
  /** Set by the life cycle. Without it the node keeps no records, and counts as complete and staying. */
  condition: ((asker: Address) => Condition) | null = null;
  /** Set by the life cycle, for the shared tables. */
  introductions: Introductions | null = null;
  /** The answers since `discardReports`. */
  readonly reports = new Map<Address, Report>();
  /** The versions that a few peers were last known to hold, which shows which of this node's versions have a copy elsewhere. */
  readonly copies = new Map<Address, VersionSet>();
  /** The peers that this node has compared with. Only a first comparison can set `ahead`. */
  readonly compared = new Set<Address>();
  /** Shows that this node is far behind: at their first comparison, it lacked more of this peer's versions than it held in all. */
  ahead: { readonly peer: Address; readonly held: VersionSet; readonly wasEmpty: boolean } | null =
    null;
  /** Listings of which further pages are due. */
  readonly #pages = new Map<Address, { token: number; next: number; held: VersionSet }>();
  #token: number;
  #own: { readonly count: number; readonly versions: VersionSet } | null = null;

  constructor(tracker: VersionTracker, rng: Rng) {
    this.tracker = tracker;
    // An answer to a question from before a restart must not count now.
    this.#token = firstToken.ofReport + rng.uint32() * tokenStep;
  }

  /** Discards the reports received so far, and invalidates those that are still on their way. */
  discardReports(): void {
    this.reports.clear();
    this.#token += tokenStep;
  }

  /** Asks a peer for a report. The request also makes the peer fetch what it lacks. */
  ask(to: Address, out: Effect[]): void {
    const token = this.#token + (this.introductions?.isWanted() === true ? wantsMembers : 0);
    const bytes = encodeAsk(token, this.tracker.hash, emptyBuckets);
    out.push({ type: "send", to, plane: "sync", reliable: true, kind: "syncSummary", bytes });
  }

  /** The token to answer with. Null if the peer moves to another region, and must not rely on this node. */
  answerToken(asker: Address, token: number): number | null {
    if (token < firstToken.ofMove || this.condition === null) return token;
    const condition = this.condition(asker);
    if (token < firstToken.ofReport) return condition.isLeaving ? null : token;
    const bare = token - (token % tokenStep);
    return flags.reduce((sum, flag, bit) => sum + (Number(condition[flag]) << bit), bare);
  }

  /** The members to name in the answer to a question with this token. */
  membersFor(asker: Address, token: number): readonly KnownMember[] {
    const isAsked = token >= firstToken.ofReport && token % tokenStep >= wantsMembers;
    return isAsked ? (this.introductions?.give(asker) ?? []) : [];
  }

  /** Call with the hash of a peer's holdings. */
  heard(from: Address, holdings: Readonly<Lanes>): void {
    if (this.condition === null || !equalHashes(holdings, this.tracker.hash)) return;
    this.compared.add(from);
    this.#noteCopy(from, this.#held());
  }

  /** Call with each page of a listing. @returns whether it belongs to a report, rather than to an anti-entropy fetch */
  told(from: Address, tell: Tell): boolean {
    const isReport = tell.token >= firstToken.ofReport;
    const isFirst = !this.compared.has(from);
    const held = this.condition !== null && (isReport || isFirst) ? this.#gather(from, tell) : null;
    if (held === null) return isReport;
    this.compared.add(from);
    const { heldVersions } = this.tracker;
    if (isFirst && this.lacking(held) > heldVersions)
      this.ahead = { peer: from, held, wasEmpty: heldVersions === 0 };
    const bits = tell.token - this.#token;
    if (bits >= 0 && bits < tokenStep) {
      const condition = Object.fromEntries(flags.map((flag, i) => [flag, (bits >> i) % 2 === 1]));
      const isRegional = tell.members !== undefined;
      this.reports.set(from, { ...(condition as Condition), held, isRegional });
      this.#noteCopy(from, held);
      if (tell.members !== undefined) this.introductions?.take(tell.members);
    }
    return isReport;
  }

  memberChanged(about: Address, state: MemberState): void {
    // It may have restarted with another database.
    if (state === "alive") this.reports.delete(about);
  }

  discard(about: Address): void {
    for (const records of [this.reports, this.copies, this.compared, this.#pages])
      records.delete(about);
  }

  held(): VersionSet {
    return this.#held().clone();
  }

  /** The held versions that are in none of these sets. Builds no set of all actors, so it may be called often. */
  heldWithout(sets: readonly VersionSet[]): VersionSet {
    const rest = new VersionSet();
    for (const { actor, held } of this.tracker.actors())
      if (!sets.some((set) => set.lacking(actor, held).length === 0)) rest.addAll(actor, held);
    return sets.reduce((left, set) => left.without(set), rest);
  }

  /** Must not be changed: it is shared with the records of all peers that hold the same. */
  #held(): VersionSet {
    const { heldVersions } = this.tracker;
    // A version that is held stays held, so an equal count means an equal set.
    if (this.#own?.count === heldVersions) return this.#own.versions;
    const versions = new VersionSet();
    for (const { actor, held } of this.tracker.actors()) versions.addAll(actor, held);
    this.#own = { count: heldVersions, versions };
    return versions;
  }

  /** How many of these versions this node lacks. */
  lacking(versions: VersionSet): number {
    return versions.countWithout((actor) => this.tracker.get(actor)?.held);
  }

  #noteCopy(peer: Address, held: VersionSet): void {
    const { copies } = this;
    copies.delete(peer);
    copies.set(peer, held);
    if (copies.size > maxCopies) copies.delete(copies.keys().next().value as Address);
  }

  /** @returns the listing, once it is whole */
  #gather(from: Address, { token, page, last, entries }: Tell): VersionSet | null {
    if (page === 0) this.#pages.set(from, { token, next: 0, held: new VersionSet() });
    const pages = this.#pages.get(from);
    if (pages?.token !== token || pages.next !== page) return null;
    pages.next++;
    for (const { actor, held } of entries) {
      if (this.tracker.open(actor) === null) continue;
      for (const [first, to] of held) pages.held.add({ actor, from: first, to });
    }
    if (!last) return null;
    this.#pages.delete(from);
    const isEqual =
      pages.held.count === this.tracker.heldVersions && this.lacking(pages.held) === 0;
    return isEqual ? this.#held() : pages.held;
  }
}
