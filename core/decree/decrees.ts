/**
 * A node's list of decrees: what the cluster's authority has signed for all members, such as an API token or the key of a
 * name. Each node offers its list to every member until that has the same. See `DESIGN.md`, and rules DE01 to DE06.
 */
import { Backoff } from "../base/backoff.ts";
import { assert } from "../base/assert.ts";
import { hashText } from "../base/hash.ts";
import type { Address } from "../base/ids.ts";
import { hexOfLanes } from "../crdt/state-hash.ts";
import {
  bucketCount,
  type Decree,
  type DecreeMessage,
  maxDecreesPerMessage,
  type Ruling,
} from "../wire/decree-messages.ts";

const firstPauseMs = 500;
/** A member may stay out of reach for long, so the pause doubles up to this. */
const maxPauseMs = 60_000;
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

interface Peer {
  state: "unasked" | "asked" | "differs" | "equal";
  dueMs: number;
  readonly pause: Backoff;
}

export class Decrees {
  readonly #host: DecreeHost;
  readonly #list = new Map<string, Decree>();
  /** The subjects whose decrees were signed by a former authority. */
  readonly #unproven = new Set<string>();
  /** Bounded by the members: `tick` drops all others. */
  readonly #peers = new Map<Address, Peer>();
  /** The proven decrees, by a hash of their subjects. Only buckets that differ are sent. */
  #buckets: { readonly decrees: readonly Decree[]; readonly digest: string }[] = [];
  #digest = "";
  #hasDropped = false;

  /** @param stored were proven when they were learnt */
  constructor(host: DecreeHost, stored: readonly Decree[]) {
    this.#host = host;
    for (const decree of stored) this.#list.set(decree.subject, decree);
    this.authoritiesChanged();
  }

  get(subject: string): Decree | undefined {
    return this.#list.get(subject);
  }

  list(): Decree[] {
    return [...this.#list.values()];
  }

  /** Those that no peer would accept until they are signed again. */
  unproven(): Decree[] {
    return this.list().filter(({ subject }) => this.#unproven.has(subject));
  }

  authoritiesChanged(): void {
    this.#unproven.clear();
    for (const decree of this.#list.values())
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
    return this.#peers.get(member)?.state === "equal";
  }

  /** Call for each new connection: the peer may have been away, or have lost its list. */
  met(nowMs: number, peer: Address): void {
    this.#peers.delete(peer);
    this.#askIfDue(nowMs, peer);
  }

  heard(nowMs: number, from: Address, message: DecreeMessage): void {
    if (message.kind === "decrees") return this.#learn(message.decrees);
    const { digest } = message;
    const isEqual = digest === this.#digest;
    const peer = this.#peerAt(from);
    if (message.kind === "ask") {
      const buckets = isEqual ? [] : this.#buckets.map((bucket) => bucket.digest);
      this.#host.send(from, { kind: "answer", digest, buckets });
      if (isEqual) peer.state = "equal";
      else if (peer.state === "equal") peer.state = "differs";
      this.#askIfDue(nowMs, from);
    } else if (isEqual && peer.state === "asked") {
      peer.state = message.buckets.length === 0 ? "equal" : "differs";
      if (peer.state === "differs") this.#sendDifference(from, message.buckets);
    }
  }

  /** Call about once a second. */
  tick(nowMs: number): void {
    if (this.#isSilent && this.#peers.size === 0) return;
    this.#dropExpired();
    const members = new Set(this.#host.members());
    for (const address of this.#peers.keys())
      if (!members.has(address)) this.#peers.delete(address);
    const longestDue = [...members]
      .filter((member) => !this.isConfirmedBy(member))
      .sort((a, b) => this.#peerAt(a).dueMs - this.#peerAt(b).dueMs);
    for (const member of longestDue.slice(0, asksPerTick)) this.#askIfDue(nowMs, member);
  }

  /** A node without decrees has nothing to offer. But its peers must hear that its list is no longer theirs. */
  get #isSilent(): boolean {
    return this.#list.size === 0 && !this.#hasDropped;
  }

  /** A node whose clock was ahead learns them again from its peers. */
  #dropExpired(): void {
    const expired = this.list().filter((decree) => this.#host.hasExpired?.(decree) === true);
    if (expired.length === 0) return;
    this.#hasDropped = true;
    for (const { subject } of expired) {
      this.#list.delete(subject);
      this.#unproven.delete(subject);
    }
    this.#index();
    this.#host.changed();
  }

  #learn(decrees: readonly Decree[]): void {
    let isNews = false;
    for (const decree of decrees) {
      if (this.#host.hasExpired?.(decree) === true) continue;
      if (!this.#isWanted(decree) || !this.#host.isProven(decree)) continue;
      this.#list.set(decree.subject, decree);
      this.#unproven.delete(decree.subject);
      isNews = true;
    }
    if (!isNews) return;
    this.#index();
    this.#host.changed();
  }

  #isWanted({ subject, generation, body }: Ruling): boolean {
    const known = this.#list.get(subject);
    if (known === undefined) return true;
    if (generation !== known.generation) return generation > known.generation;
    return body === known.body ? this.#unproven.has(subject) : body > known.body;
  }

  #askIfDue(nowMs: number, to: Address): void {
    if (this.#isSilent) return;
    const peer = this.#peerAt(to);
    if (peer.state === "equal" || nowMs < peer.dueMs) return;
    peer.state = "asked";
    peer.dueMs = nowMs + peer.pause.next();
    this.#host.send(to, { kind: "ask", digest: this.#digest });
  }

  #sendDifference(to: Address, theirs: readonly string[]): void {
    const all = this.#buckets.flatMap(({ decrees, digest }, i) =>
      digest === theirs[i] ? [] : decrees,
    );
    for (let at = 0; at < all.length; at += maxDecreesPerMessage)
      this.#host.send(to, { kind: "decrees", decrees: all.slice(at, at + maxDecreesPerMessage) });
  }

  #peerAt(address: Address): Peer {
    const peer = this.#peers.get(address) ?? {
      state: "unasked",
      dueMs: 0,
      pause: new Backoff(firstPauseMs, maxPauseMs),
    };
    this.#peers.set(address, peer);
    return peer;
  }

  #index(): void {
    assert(this.#unproven.size <= this.#list.size, "only listed decrees are unproven");
    const buckets = Array.from({ length: bucketCount }, (): Decree[] => []);
    for (const [subject, decree] of this.#list)
      if (!this.#unproven.has(subject))
        buckets[(hashText(subject).lo >>> 0) % bucketCount]?.push(decree);
    this.#buckets = buckets.map((decrees) => ({
      decrees,
      digest: digestOf(decrees.map(textOf).sort()),
    }));
    this.#digest = digestOf(this.#buckets.map(({ digest }) => digest));
    this.#peers.clear();
  }
}

function textOf({ subject, generation, body }: Ruling): string {
  return `${subject} ${generation} ${body}`;
}

function digestOf(lines: readonly string[]): string {
  const { hi, lo } = hashText(lines.join("\n"));
  return hexOfLanes(hi, lo);
}
