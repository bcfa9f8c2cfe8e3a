/**
 * A node's list of decrees: the records that the certificate authority has signed for all members, such as an API token or the key
 * of a node's name. Each node offers its list to every member until that member has the same list. See `DESIGN.md`, and rules DE01
 * to DE06.
 */
import { assert } from "../base/assert.ts";
import { hashText } from "../base/hash.ts";
import type { Address } from "../base/ids.ts";
import { digestOf, Reconciler } from "../reconcile/reconciler.ts";
import {
  bucketCount,
  type Decree,
  type DecreeMessage,
  maxDecreesPerMessage,
  type Ruling,
} from "../wire/decree-messages.ts";

/** A member may stay out of reach for long. */
const pauseMs = { least: 500, most: 60_000 };
/** The node that publishes a decree asks all members. The others only fill gaps, and need not hurry. */
const asksPerTick = 4;

export interface DecreeHost {
  /** The other members that are up. */
  members(): readonly Address[];
  /** Whether one of the node's present authorities has signed it. */
  isProven(decree: Decree): boolean;
  /** Whether the decree has served its purpose, by the host's clock. Default: false. */
  hasExpired?(decree: Decree): boolean;
  send(to: Address, message: DecreeMessage): void;
  /** The host must store the list, and enforce it. */
  changed(): void;
}

export class Decrees {
  readonly #host: DecreeHost;
  readonly #list: Reconciler<Decree, "awaited" | "equal">;
  /** The subjects whose decrees were signed by a former authority. */
  readonly #unproven = new Set<string>();
  /** The proven decrees, by a hash of their subjects. Only buckets that differ are sent. */
  #buckets: { readonly decrees: readonly Decree[]; readonly digest: string }[] = [];
  #hasDropped = false;

  /** @param stored the saved decrees, whose signatures were checked when they were learnt */
  constructor(host: DecreeHost, stored: readonly Decree[]) {
    this.#host = host;
    this.#list = new Reconciler(
      {
        keyOf: ({ subject }) => subject,
        supersedes: (decree, known) => this.#supersedes(decree, known),
        isProven: (decree) => host.isProven(decree),
        maxInvalidProofs: Infinity,
        learnt: ({ subject }) => this.#unproven.delete(subject),
        pauseMs,
      },
      stored,
    );
    this.authoritiesChanged();
  }

  get(subject: string): Decree | undefined {
    return this.#list.entries.get(subject);
  }

  list(): Decree[] {
    return [...this.#list.entries.values()];
  }

  /** The decrees that no peer would accept until they are signed again. */
  unproven(): Decree[] {
    return this.list().filter(({ subject }) => this.#unproven.has(subject));
  }

  authoritiesChanged(): void {
    this.#unproven.clear();
    for (const decree of this.list())
      if (!this.#host.isProven(decree)) this.#unproven.add(decree.subject);
    this.#index();
  }

  /** Learns decrees from an operator or an issuer, and offers them to all members at once. */
  publish(nowMs: number, decrees: readonly Decree[]): void {
    this.#learn(decrees);
    for (const member of this.#host.members()) this.#askIfDue(nowMs, member);
  }

  /** Whether the member has reported the same list as this node's. */
  isConfirmedBy(member: Address): boolean {
    return this.#list.peers.get(member)?.answer === "equal";
  }

  /** Call for each new connection: the peer may have been away, or have lost its list. */
  met(nowMs: number, peer: Address): void {
    this.#list.peers.delete(peer);
    this.#askIfDue(nowMs, peer);
  }

  heard(nowMs: number, from: Address, message: DecreeMessage): void {
    if (message.kind === "decrees") return this.#learn(message.decrees);
    const { digest } = message;
    const isEqual = digest === this.#list.digest;
    const peer = this.#list.peerAt(from);
    if (message.kind === "ask") {
      const buckets = isEqual ? [] : this.#buckets.map((bucket) => bucket.digest);
      this.#host.send(from, { kind: "answer", digest, buckets });
      if (isEqual) peer.answer = "equal";
      else if (peer.answer === "equal") peer.answer = null;
      this.#askIfDue(nowMs, from);
    } else if (isEqual && peer.answer === "awaited") {
      peer.answer = message.buckets.length === 0 ? "equal" : null;
      if (peer.answer === null) this.#sendDifference(from, message.buckets);
    }
  }

  /** Call about once a second. */
  tick(nowMs: number): void {
    if (this.#isSilent && this.#list.peers.size === 0) return;
    this.#dropExpired();
    const members = new Set(this.#host.members());
    this.#list.keepPeers((address) => members.has(address));
    const longestDue = [...members]
      .filter((member) => !this.isConfirmedBy(member))
      .sort((a, b) => this.#list.peerAt(a).dueMs - this.#list.peerAt(b).dueMs);
    for (const member of longestDue.slice(0, asksPerTick)) this.#askIfDue(nowMs, member);
  }

  /** A node without decrees has nothing to offer. But its peers must hear that its list is no longer theirs. */
  get #isSilent(): boolean {
    return this.#list.entries.size === 0 && !this.#hasDropped;
  }

  /** A node that drops decrees too early, because its clock was ahead, learns them again from its peers. */
  #dropExpired(): void {
    const expired = this.list().filter((decree) => this.#host.hasExpired?.(decree) === true);
    if (expired.length === 0) return;
    this.#hasDropped = true;
    for (const { subject } of expired) {
      this.#list.entries.delete(subject);
      this.#unproven.delete(subject);
    }
    this.#index();
    this.#host.changed();
  }

  #learn(decrees: readonly Decree[]): void {
    const lasting = decrees.filter((decree) => this.#host.hasExpired?.(decree) !== true);
    if (!this.#list.learn(lasting)) return;
    this.#index();
    this.#host.changed();
  }

  #supersedes({ subject, generation, body }: Ruling, known: Ruling): boolean {
    if (generation !== known.generation) return generation > known.generation;
    return body === known.body ? this.#unproven.has(subject) : body > known.body;
  }

  #askIfDue(nowMs: number, to: Address): void {
    if (this.#isSilent || this.isConfirmedBy(to) || !this.#list.mayAsk(nowMs, to)) return;
    this.#list.peerAt(to).answer = "awaited";
    this.#host.send(to, { kind: "ask", digest: this.#list.digest });
  }

  #sendDifference(to: Address, theirs: readonly string[]): void {
    const all = this.#buckets.flatMap(({ decrees, digest }, i) =>
      digest === theirs[i] ? [] : decrees,
    );
    for (let at = 0; at < all.length; at += maxDecreesPerMessage)
      this.#host.send(to, { kind: "decrees", decrees: all.slice(at, at + maxDecreesPerMessage) });
  }

  #index(): void {
    assert(this.#unproven.size <= this.#list.entries.size, "only listed decrees are unproven");
    const buckets = Array.from({ length: bucketCount }, (): Decree[] => []);
    for (const [subject, decree] of this.#list.entries)
      if (!this.#unproven.has(subject))
        buckets[(hashText(subject).lo >>> 0) % bucketCount]?.push(decree);
    this.#buckets = buckets.map((decrees) => ({
      decrees,
      digest: digestOf(decrees.map(textOf).sort()),
    }));
    this.#list.changed(this.#buckets.map(({ digest }) => digest));
  }
}

function textOf({ subject, generation, body }: Ruling): string {
  return `${subject} ${generation} ${body}`;
}
