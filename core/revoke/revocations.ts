/**
 * A node's list of revoked hosts. A revocation's *cut* says which of the host's versions are kept; the others are *void*. This
 * class spreads the list, keeps void versions out, and finds out whether the node has applied some (is not *clean*) and must be
 * rebuilt. It runs beside the replica. See `DESIGN.md`, and rules RV01 to RV08.
 */
import { assert } from "../base/assert.ts";
import type { Address } from "../base/ids.ts";
import { isOfRegion, markOf } from "../node/region.ts";
import type { Replica } from "../node/replica.ts";
import type { VersionRange } from "../node/store.ts";
import { Reconciler } from "../reconcile/reconciler.ts";
import type { Member } from "../swim/member-list.ts";
import { VersionSet } from "../sync/version-set.ts";
import {
  encodeStatement,
  type Revocation,
  type RevocationMessage,
  type Statement,
} from "../wire/revocation-messages.ts";
import { endable } from "../members/exclusions.ts";
import type { Absence } from "../members/record.ts";
import { type NameOf, VoidVersions } from "./void-versions.ts";
import { isRunning } from "../members/member-view.ts";

const pauseMs = { least: 500, most: 500 };
/** Up to this many members, each is asked before it sends data. Among more, few ever send any to this node. */
const maxAskedEarly = 256;
/** A list is read past this many invalid signatures, since a former authority's are invalid too. It has the newest entries first. */
const maxInvalidProofs = 16;
/** How long a proposed cut is enforced while the operator signs it. */
const proposalMs = 10_000;

export interface RevocationHost {
  readonly replica: Replica;
  readonly nameOf: NameOf;
  /** Whether it was signed by someone who may revoke. */
  isProven(revocation: Revocation): boolean;
  send(to: Address, message: RevocationMessage): void;
  /** The host must store it, and close that name's connections. */
  learnt(revocation: Revocation): void;
  /** The member's messages were dropped until now. */
  admitted(member: Address): void;
  /** The host must fetch a snapshot from one of these peers. */
  rebuild(peers: readonly Address[], era: number): void;
  retire(member: Address): void;
}

export type Answer = Extract<RevocationMessage, { kind: "answer" }>;

export class Revocations {
  readonly host: RevocationHost;
  /** The void versions that this node holds. */
  taint = new VersionSet();
  readonly #list: Reconciler<Revocation, Answer>;
  #hasCuts = false;
  #proposal: { readonly cut: Statement; readonly untilMs: number } | null = null;

  /** @param stored the saved revocations, whose signatures were checked when they were learnt */
  constructor(host: RevocationHost, stored: readonly Revocation[]) {
    this.host = host;
    this.#list = new Reconciler<Revocation, Answer>(
      {
        keyOf: ({ name }) => name,
        supersedes,
        isProven: (one) => host.isProven(one),
        maxInvalidProofs,
        learnt: (one) => {
          if (one.generation > 0 && this.#proposal?.cut.name === one.name) this.#proposal = null;
          host.learnt(one);
        },
        pauseMs,
        // After a restart a peer may have another database.
        epochOf: (peer) => host.replica.membership.identityOf(peer)?.epoch,
      },
      stored,
    );
    if (stored.length > 0) this.#changed();
  }

  get(name: string): Revocation | undefined {
    return this.#list.entries.get(name);
  }

  /** Newest first. */
  list(): Revocation[] {
    return [...this.#list.entries.values()].sort(
      (a, b) => b.atMs - a.atMs || (a.name < b.name ? -1 : 1),
    );
  }

  /** The other members that are not revoked. */
  others(): Member[] {
    const { membership } = this.host.replica;
    const self = membership.identity.address;
    return membership.members().filter((one) => one.address !== self && !this.#isRevoked(one));
  }

  /** The versions that the node holds. @param orComing also those that it holds in part, or is storing */
  held(orComing: boolean): VersionRange[] {
    const { ledger: tracker, regional } = this.host.replica;
    return [...tracker.actors(), ...(regional?.tracker.actors() ?? [])].flatMap((one) => {
      const ranges = [...one.held.ranges(), ...(orComing ? one.coming() : [])];
      return ranges.map(([from, to]) => ({ actor: one.actor, from, to }));
    });
  }

  voidUnder(statements: Iterable<Statement>): VoidVersions {
    const { nameOf, replica } = this.host;
    return new VoidVersions(statements, nameOf, () => replica.membership.identity.region);
  }

  /** Enforces a cut before it is signed, so that this node stays clean. */
  propose(nowMs: number, cut: Statement): void {
    assert(
      this.#list.entries.has(cut.name),
      "a host's connections are closed before its cut is chosen",
    );
    this.#proposal = { cut, untilMs: nowMs + proposalMs };
    this.#enforce();
  }

  learn(heard: readonly Revocation[]): void {
    if (this.#list.learn(heard)) this.#changed();
  }

  /** Replaces the proofs of a former authority, which new members would not accept. */
  endorse(prove: (statement: Statement) => Uint8Array): void {
    for (const one of this.list().filter((known) => !this.host.isProven(known))) {
      const endorsed = { ...one, proof: prove(one) };
      this.#list.entries.set(one.name, endorsed);
      this.#list.peers.clear();
      this.host.learnt(endorsed);
    }
  }

  answerOf(member: Address): Answer | null {
    return this.#list.peerAt(member).answer;
  }

  /** @param about a name whose versions the answer should list */
  ask(to: Address, about = ""): void {
    this.host.send(to, { kind: "ask", digest: this.#list.digest, about, revocations: [] });
  }

  heard(nowMs: number, from: Address, message: RevocationMessage): void {
    const { digest, about } = message;
    if (message.kind === "ask") {
      this.learn(message.revocations);
      const own = this.taint.count === 0 ? "clean" : "tainted";
      const verdict =
        digest === this.#list.digest || message.revocations.length > 0 ? own : "differs";
      const { nameOf, replica } = this.host;
      const held = about === "" ? [] : this.held(false).filter((v) => nameOf(v.actor) === about);
      this.host.send(from, { kind: "answer", digest, about, verdict, era: replica.era, held });
      if (this.#list.entries.size > 0 && verdict !== "differs") this.#admits(nowMs, from);
    } else if (digest === this.#list.digest && this.#list.entries.size > 0) {
      if (message.verdict === "differs")
        return this.host.send(from, { kind: "ask", digest, about, revocations: this.list() });
      const wasClean = this.#isClean(from);
      this.#list.peerAt(from).answer = message;
      if (!wasClean && this.#isClean(from)) this.host.admitted(from);
    }
  }

  /** Call about once a second. */
  tick(nowMs: number): void {
    if (this.#list.entries.size === 0) return;
    if (nowMs >= (this.#proposal?.untilMs ?? Infinity)) {
      this.#proposal = null;
      this.#enforce();
    }
    const { membership } = this.host.replica;
    this.#list.keepPeers((address) => membership.identityOf(address) !== undefined);
    const up = this.others().filter(isRunning);
    if (up.length <= maxAskedEarly) for (const { address } of up) this.#admits(nowMs, address);
    if (this.taint.count > 0) return this.#seekSnapshot(up);
    const isRevoked = (one: Absence): boolean => {
      const listed = membership.memberOf(one.address);
      return listed === undefined
        ? this.#list.entries.has(one.name ?? "")
        : this.#isRevoked(listed);
    };
    for (const address of endable(this.host.replica, nowMs, isRevoked)) this.host.retire(address);
  }

  #seekSnapshot(up: readonly Member[]): void {
    const { region } = this.host.replica.membership.identity;
    const isRegional = this.taint.ranges().some(({ actor }) => isOfRegion(actor, markOf(region)));
    const sources = up
      .filter((one) => this.#isClean(one.address) && (!isRegional || one.region === region))
      .map(({ address }) => address);
    if (sources.length === 0) return;
    // A snapshot of a later purge round than was reported is refused, so the report must stay fresh.
    this.ask(sources[0] as Address);
    this.host.rebuild(sources, Math.max(...sources.map((one) => this.answerOf(one)?.era ?? 0)));
  }

  /** Whether the member's data is accepted. Asks a member that is not known to be clean. */
  #admits(nowMs: number, from: Address): boolean {
    if (this.#isClean(from)) return this.taint.count === 0;
    if (this.#list.mayAsk(nowMs, from)) this.ask(from);
    return !this.#hasCuts;
  }

  #isClean(member: Address): boolean {
    return this.answerOf(member)?.verdict === "clean";
  }

  #isRevoked({ actor, name }: Member): boolean {
    return this.#list.entries.size > 0 && this.#list.entries.has(this.host.nameOf(actor) ?? name);
  }

  #changed(): void {
    this.#list.changed(this.list().map(textOf));
    const voided = this.voidUnder(this.#list.entries.values());
    this.#hasCuts = !voided.isEmpty;
    this.taint = voided.among(this.held(true));
    this.#enforce();
  }

  #enforce(): void {
    const proposed = this.#proposal === null ? [] : [this.#proposal.cut];
    this.host.replica.guard({
      admits: (nowMs, from) => this.#admits(nowMs, from),
      voided: this.voidUnder([...this.#list.entries.values(), ...proposed]),
    });
  }
}

function textOf(statement: Statement): string {
  return encodeStatement(statement).join();
}

/** Of two concurrent cuts the earlier wins. Under their intersection no node might be clean, so none could give a snapshot. */
function supersedes(one: Statement, known: Statement): boolean {
  if (one.generation !== known.generation) return one.generation > known.generation;
  return one.atMs === known.atMs ? textOf(one) < textOf(known) : one.atMs < known.atMs;
}
