/**
 * Keeps and spreads each member's latest bulletin: its announcement of a stalled store, and of changes that others may lack
 * (ST02). New bulletins are broadcast along the same routes as writes. While any is in force, the node also compares editions (the
 * bulletins' serial numbers) with random members, which makes up for lost messages and nodes that forward nothing.
 */
import { Backoff } from "../base/backoff.ts";
import { assert } from "../base/assert.ts";
import type { Address } from "../base/ids.ts";
import type { Rng } from "../base/rng.ts";
import { Routes } from "../gossip/routes.ts";
import {
  type Bulletin,
  type Edition,
  maxNotesSize,
  sizeOfNotes,
} from "../wire/bulletin-messages.ts";
import { type Members, repeatMs, type StallEffect } from "./port.ts";

/** When all hosts stall at once, their bulletins are gathered for this long. The first does not wait. */
const gatherMs = 50;
/** The pause between two comparisons doubles while no new bulletin arrives. */
const pauseMs = { least: 500, most: 8000 };
/** About this many nodes compare editions with a member that starts or returns, however large the cluster is. */
const greeters = 4;

export class Board {
  readonly #members: Members;
  readonly #rng: Rng;
  readonly #routes: Routes;
  readonly #silent = new Set<Address>();
  readonly #health = {
    changes: 0,
    isSuspended: () => false,
    isSilent: (member: Address) => this.#silent.has(member),
    silentMembers: () => [...this.#silent],
  };
  /** Each member's latest bulletin. It is spread ("in force") until `untilMs`, and then kept so that no older one can return. */
  readonly #posted = new Map<Address, { readonly bulletin: Bulletin; readonly untilMs: number }>();
  /** The send queue: for each recipient, the origins (authors) whose bulletins it gets with the next flush. */
  readonly #mail = new Map<Address, Set<Address>>();
  #flushedMs = -Infinity;
  #compareMs = Infinity;
  readonly #pause = new Backoff(pauseMs.least, pauseMs.most);

  constructor(members: Members, rng: Rng) {
    this.#members = members;
    this.#rng = rng;
    this.#routes = new Routes(members.identity.address, members, this.#health);
  }

  get dueMs(): number {
    return Math.min(this.#compareMs, this.#mail.size > 0 ? this.#flushedMs + gatherMs : Infinity);
  }

  of(origin: Address): Bulletin | undefined {
    return this.#posted.get(origin)?.bulletin;
  }

  runs(member: Address): boolean {
    return member === this.#members.identity.address || this.#members.isPeer(member);
  }

  isNews({ origin, epoch, serial }: Edition): boolean {
    if (!this.runs(origin) || this.#members.identityOf(origin)?.epoch !== epoch) return false;
    const known = this.of(origin);
    return known?.epoch !== epoch || known.serial < serial;
  }

  /** Stores a new bulletin, and queues it for forwarding. @param from the member that sent it; null if it is this node's */
  post(nowMs: number, from: Address | null, bulletin: Bulletin): void {
    assert(from === null || this.isNews(bulletin), "a bulletin replaces only an older one");
    const { origin, stall, notes } = bulletin;
    const lasts = stall !== null || notes.some(({ version }) => version === null);
    this.#posted.set(origin, { bulletin, untilMs: lasts ? Infinity : nowMs + repeatMs });
    for (const to of this.#routes.everywhere(from)) if (to !== origin) this.#address(to, origin);
    this.#compareSoon(nowMs);
  }

  remove(origin: Address): void {
    this.#posted.delete(origin);
  }

  setSilent(member: Address, isSilent: boolean): void {
    if (isSilent) this.#silent.add(member);
    else this.#silent.delete(member);
    this.#health.changes++;
  }

  /** Call when a member has started, or answers again. */
  met(nowMs: number, member: Address, out: StallEffect[]): void {
    if (this.#posted.size === 0) return;
    this.#compareSoon(nowMs);
    const isGreeter = this.#rng.unit() * this.#members.aliveAddresses().length < greeters;
    if (isGreeter) this.#compareWith(nowMs, member, out);
  }

  /** Sends a member what it lacks, and asks for what only it has. */
  compared(
    nowMs: number,
    peer: Address,
    { editions, isReply }: { readonly editions: readonly Edition[]; readonly isReply: boolean },
    out: StallEffect[],
  ): void {
    const theirs = new Map(editions.map((edition) => [edition.origin, edition]));
    const inForce = this.#inForce(nowMs);
    for (const { origin } of [...inForce, ...editions]) {
      const [own, other] = [this.of(origin), theirs.get(origin)];
      if (own !== undefined && (own.epoch !== other?.epoch || own.serial > other.serial))
        this.#address(peer, origin);
    }
    if (isReply || !editions.some((edition) => this.isNews(edition))) return;
    const message = { kind: "editions", editions: inForce, isReply: true } as const;
    out.push({ type: "send", to: peer, message });
  }

  tick(nowMs: number, out: StallEffect[]): void {
    if (this.#mail.size > 0 && nowMs >= this.#flushedMs + gatherMs) this.#flush(nowMs, out);
    if (nowMs < this.#compareMs) return;
    const { address: self } = this.#members.identity;
    const peers = this.#members.aliveAddresses().filter((member) => member !== self);
    const peer = peers.length === 0 ? undefined : peers[this.#rng.below(peers.length)];
    const goesOn = peer !== undefined && this.#compareWith(nowMs, peer, out);
    this.#pause.double();
    this.#compareMs = goesOn ? nowMs + this.#pause.ms : Infinity;
  }

  #compareSoon(nowMs: number): void {
    this.#pause.reset();
    this.#compareMs = Math.min(this.#compareMs, nowMs + pauseMs.least);
  }

  /** @returns false if no bulletin is in force */
  #compareWith(nowMs: number, to: Address, out: StallEffect[]): boolean {
    const editions = this.#inForce(nowMs);
    if (editions.length === 0) return false;
    out.push({ type: "send", to, message: { kind: "editions", editions, isReply: false } });
    return true;
  }

  #inForce(nowMs: number): Bulletin[] {
    return [...this.#posted.values()]
      .filter(({ bulletin, untilMs }) => nowMs < untilMs && this.runs(bulletin.origin))
      .map(({ bulletin }) => bulletin);
  }

  #address(to: Address, origin: Address): void {
    this.#mail.set(to, (this.#mail.get(to) ?? new Set<Address>()).add(origin));
  }

  #flush(nowMs: number, out: StallEffect[]): void {
    for (const [to, origins] of this.#mail)
      for (const bulletins of inMessages([...origins].flatMap((origin) => this.of(origin) ?? [])))
        out.push({ type: "send", to, message: { kind: "bulletins", bulletins } });
    this.#mail.clear();
    this.#flushedMs = nowMs;
  }
}

/** Splits bulletins into lists that the transport accepts as one message. */
function* inMessages(bulletins: readonly Bulletin[]): Generator<Bulletin[]> {
  const list: Bulletin[] = [];
  let size = 0;
  for (const bulletin of bulletins) {
    list.push(bulletin);
    size += sizeOfNotes(bulletin.notes);
    if (size < maxNotesSize) continue;
    yield list.splice(0);
    size = 0;
  }
  if (list.length > 0) yield list;
}
