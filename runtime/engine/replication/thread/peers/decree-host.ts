/**
 * Spreads decrees (`core/decree`): signed facts that all members must know, such as which key belongs to a node's name. Refuses
 * peers whose key is void (its node has left for good), or whose name has been given to another key.
 */
import type { X509Certificate } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import type { Address } from "../../../../../core/base/ids.ts";
import { Decrees } from "../../../../../core/decree/decrees.ts";
import { endable, isSuperseded } from "../../../../../core/members/exclusions.ts";
import type { Absence } from "../../../../../core/members/record.ts";
import type { Member } from "../../../../../core/swim/member-list.ts";
import { withoutFormerAddresses } from "../../../../../core/swim/whereabouts.ts";
import {
  type Decree,
  decodeDecreeMessage,
  encodeDecreeMessage,
} from "../../../../../core/wire/decree-messages.ts";
import type { DecreesAnswer } from "../../../../client/wire/decrees.ts";
import type { Authority } from "../../../security/authority.ts";
import {
  describeCertificate,
  parseCertificates,
  readCertificate,
} from "../../../security/certificate-info.ts";
import { revokedReason, signedCluster } from "../../../security/revocation-proof.ts";
import {
  type Exclusion,
  exclusionMessages,
  isReplaced,
  replacedReason,
  signRuling,
  subjectOfName,
  whyInvalid,
} from "../../../security/rulings.ts";
import type { TransportTls } from "../../../transport/transport.ts";
import type { SavedExclusion } from "./known-peers.ts";
import type { NodeParts } from "../net-requests.ts";
import {
  hasExpired,
  isProven,
  leftReason,
  subjectOfKey,
  voidOwnKey,
} from "../../../security/void-keys.ts";
import { isRunning } from "../../../../../core/members/member-view.ts";

const confirmMs = 5000;
const pollMs = 100;

export interface DecreeOptions {
  readonly parts: NodeParts;
  readonly clusterId: number;
  readonly stored: readonly Decree[];
  readonly tls: TransportTls;
  readonly excluded: (why: Exclusion | null) => void;
  /** Has the main thread enforce and store the list. @returns why it is not stored, or null */
  readonly save: (decrees: readonly Decree[]) => Promise<string | null>;
}

/**
 * A node believes that it is shut out only after this long. Any peer that accepts it talks to it sooner, so one liar cannot stop
 * it.
 */
const excludedAfterMs = 2000;
/** A leaving node still needs its connections while it stops, which takes less than this. */
const leavingMs = 30_000;

/** What became of the key of a node that leaves. */
export type Voiding =
  /** Nobody else could use the key: the node has no certificate, or is the only member. */
  | { readonly type: "needless" }
  /** Another member has shown a certificate of the same name, and would be shut out too. */
  | { readonly type: "shared" }
  | { readonly type: "unconfirmed"; readonly name: string }
  | { readonly type: "void"; readonly unreached: readonly string[] };

export class DecreeHost {
  readonly #options: DecreeOptions;
  readonly #machine: Decrees;
  #tls: TransportTls;
  #authorities: readonly X509Certificate[];
  #cluster: string;
  #saving: Promise<string | null> = Promise.resolve(null);
  #isUnsaved = false;
  #exclusion: Exclusion | null = null;
  #excludedMs = 0;
  /** The nodes that were connected when their keys became void, and when that was. */
  readonly #leaving = new Map<Address, number>();
  #name: string;
  #isNameShared = false;

  constructor(options: DecreeOptions) {
    const { parts, tls, clusterId, stored } = options;
    this.#options = options;
    this.#tls = tls;
    this.#name = readCertificate(tls.cert).name;
    this.#authorities = parseCertificates(tls.ca);
    this.#cluster = signedCluster(clusterId, tls.cert);
    this.#machine = new Decrees(
      {
        members: () =>
          this.#others()
            .filter(isRunning)
            .map(({ address }) => address),
        isProven: (decree) => isProven(decree, this.#cluster, this.#authorities),
        hasExpired: (decree) => hasExpired(decree, Date.now()),
        send: (to, message) =>
          parts.transport?.send(to, "host", true, encodeDecreeMessage(message)),
        changed: () => {
          this.#saving = this.#save();
          // The transport may be in the middle of reading one of these connections.
          queueMicrotask(() => parts.transport?.closeRefused?.());
        },
      },
      stored,
    );
  }

  /** Why the certificate's holder is refused, or null. @param admittedAs the peer's address, if this connection is open already */
  refuses(certificate: X509Certificate, admittedAs: Address | null): string | null {
    const { name } = describeCertificate(certificate);
    const subject = subjectOfKey(certificate);
    const isVoid = this.#machine.get(subject) !== undefined;
    if (isVoid && (admittedAs === null || !this.#spares(admittedAs))) return leftReason(name);
    return isReplaced(certificate, this.#machine.get(subjectOfName(name)))
      ? replacedReason(name)
      : null;
  }

  #spares(address: Address): boolean {
    const sinceMs = this.#leaving.get(address) ?? performance.now();
    this.#leaving.set(address, sinceMs);
    return performance.now() - sinceMs < leavingMs;
  }

  #disconnectLeft(): void {
    const due = [...this.#leaving.keys()].filter((address) => !this.#spares(address));
    if (due.length > 0) this.#options.parts.transport?.closeRefused?.();
    for (const address of due) this.#leaving.delete(address);
  }

  /** Whether there are other members, of which none could learn that this node's key is void. */
  get isCutOff(): boolean {
    return !this.#others().some(isRunning) && this.#namesOf(() => true).length > 0;
  }

  /** Declares this node's own key void, as the last step of leaving the cluster. It cannot be undone. */
  async voidKey(): Promise<Voiding> {
    if (this.#namesOf(() => true).length === 0) return { type: "needless" };
    if (this.#isNameShared) return { type: "shared" };
    this.#machine.publish(performance.now(), [voidOwnKey(this.#tls, this.#cluster)]);
    await this.#saving;
    const unreached = await this.#awaitMembers();
    return this.#others().some(({ address }) => this.#machine.isConfirmedBy(address))
      ? { type: "void", unreached }
      : { type: "unconfirmed", name: this.#name };
  }

  /** Call with the reason whenever a peer refuses a connection. */
  refused(why: string): void {
    const name = this.#name;
    if (why.includes(revokedReason(name))) this.#exclude("revoked");
    else if (why.includes(replacedReason(name))) this.#exclude("replaced");
    else if (why.includes(leftReason(name))) this.#exclude("left");
  }

  /**
   * The exclusion to save for the node's next run, which may reach nobody, and must not take writes that every member would
   * reject.
   */
  get toSave(): SavedExclusion | null {
    return this.#exclusion && { why: this.#exclusion, certificate: this.#fingerprint };
  }

  /** Call with what the last run has saved. It does not hold for another certificate. */
  recall(saved: SavedExclusion | null): void {
    if (saved?.certificate !== this.#fingerprint) return;
    this.#exclude(saved.why);
  }

  get #fingerprint(): string {
    return parseCertificates(this.#tls.cert)[0]?.fingerprint256 ?? "";
  }

  /** Call for every message of a peer. A refusal proves nothing, so it counts only while no peer talks to this node. */
  accepted(peerName: string | null): void {
    if (peerName === this.#name) this.#isNameShared = true;
    this.#exclude(null);
  }

  #exclude(why: Exclusion | null): void {
    if (why === this.#exclusion) return;
    this.#options.excluded(why);
    this.#exclusion = why;
    this.#excludedMs = performance.now();
  }

  /** Why no member would accept this node's writes; null if one may. */
  whyExcluded(nowMs: number): string | null {
    if (this.#exclusion === null || nowMs - this.#excludedMs < excludedAfterMs) return null;
    return exclusionMessages[this.#exclusion];
  }

  /** Call during a handshake that admits the peer. */
  met(peer: Address): void {
    setImmediate(() => this.#machine.met(performance.now(), peer));
  }

  /** @returns whether the message was about decrees @throws WireError */
  heard(from: Address, bytes: Uint8Array): boolean {
    const message = decodeDecreeMessage(bytes);
    if (message !== null) this.#machine.heard(performance.now(), from, message);
    return message !== null;
  }

  tick(): void {
    this.#machine.tick(performance.now());
    if (this.#isUnsaved) this.#saving = this.#save();
    this.#retireGone();
    this.#disconnectLeft();
  }

  /** Whether a later host runs under the name of the absent member at this address. */
  hasSuccessor(address: Address): boolean {
    const replica = this.#options.parts.host?.replica;
    const absence = replica?.records.absenceAt(address);
    if (replica === undefined || absence === undefined) return false;
    return isSuperseded(replica, absence, this.#hasOneKey);
  }

  readonly #hasOneKey = (name: string): boolean =>
    this.#machine.get(subjectOfName(name)) !== undefined;

  #retireGone(): void {
    const { host } = this.#options.parts;
    if (host === null) return;
    // A leaving node retires itself, unless it fails after it has voided its key.
    const isGone = (one: Absence): boolean =>
      this.#leaving.has(one.address) || isSuperseded(host.replica, one, this.#hasOneKey);
    for (const address of endable(host.replica, performance.now(), isGone))
      host.handle({ type: "retire", address });
  }

  rotated(tls: TransportTls): void {
    const hasOtherAuthorities = tls.ca !== this.#tls.ca;
    this.#tls = tls;
    this.#name = readCertificate(tls.cert).name;
    this.#authorities = parseCertificates(tls.ca);
    this.#cluster = signedCluster(this.#options.clusterId, tls.cert);
    if (hasOtherAuthorities) this.#machine.authoritiesChanged();
  }

  /** Signs again what a former authority has signed, so that new hosts accept it. */
  endorse(authority: Authority): void {
    const signed = this.#machine.unproven().map((one) => signRuling(one, this.#cluster, authority));
    if (signed.length > 0) this.#machine.publish(performance.now(), signed);
  }

  /** @returns the answer, or why the decrees are refused */
  async publish(
    decrees: readonly Decree[],
    awaitsMembers: boolean,
  ): Promise<DecreesAnswer | string> {
    for (const decree of decrees) {
      const why = whyInvalid(decree, this.#cluster, this.#authorities);
      if (why !== null) return why;
    }
    this.#machine.publish(performance.now(), decrees);
    const failure = await this.#saving;
    if (failure !== null && decrees.length > 0)
      return `the decree is in force, but this node could not store it: ${failure}`;
    const unreached = awaitsMembers && decrees.length > 0 ? await this.#awaitMembers() : [];
    return {
      cluster: this.#cluster,
      decrees: this.#machine
        .list()
        .map(({ subject, generation, body }) => ({ subject, generation, body })),
      unreached,
    };
  }

  /** @returns the names of the members that have not confirmed the list */
  async #awaitMembers(): Promise<string[]> {
    const isUnconfirmed = ({ address }: Pick<Member, "address">): boolean =>
      !this.#machine.isConfirmedBy(address);
    const untilMs = performance.now() + confirmMs;
    while (performance.now() < untilMs && this.#others().filter(isRunning).some(isUnconfirmed)) {
      await sleep(pollMs);
      this.#machine.publish(performance.now(), []);
    }
    return this.#namesOf(isUnconfirmed);
  }

  /** Among the other members that are neither gone for good nor revoked. */
  #namesOf(isWanted: (member: Pick<Member, "address">) => boolean): string[] {
    const { host, revocations } = this.#options.parts;
    const absent = host?.absentMembers().filter(({ hasMoved }) => hasMoved !== true) ?? [];
    const names = [...withoutFormerAddresses(this.#others()), ...absent]
      .filter((member) => isWanted(member) && host?.replica.retired.has(member.address) !== true)
      .map(({ name, address }) => name ?? address);
    return [...new Set(names)].filter((name) => revocations?.has(name) !== true);
  }

  #others(): Member[] {
    const membership = this.#options.parts.host?.replica.membership;
    return (
      membership?.members().filter(({ address }) => address !== membership.identity.address) ?? []
    );
  }

  /** What fails is tried again at the next tick. */
  async #save(): Promise<string | null> {
    const { save, parts } = this.#options;
    this.#isUnsaved = false;
    const why = await save(this.#machine.list());
    this.#isUnsaved = why !== null;
    if (why !== null)
      parts.reports.rareLog("error", "could not store the cluster's decrees", { why });
    return why;
  }
}
