/** Spreads and enforces the revocations that shut members out (`core/revoke`), and runs the steps of `patina members revoke`. */
import type { X509Certificate } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import type { Address } from "../../../../../core/base/ids.ts";
import { Revocations } from "../../../../../core/revoke/revocations.ts";
import {
  isCleanUnder,
  nextStatement,
  survey,
  type Surveyed,
  surveyEveryMs,
} from "../../../../../core/revoke/survey.ts";
import {
  decodeRevocationMessage,
  decodeStatement,
  encodeRevocationMessage,
  encodeStatement,
  maxProofBytes,
  maxRevocationBytes,
  type Revocation,
} from "../../../../../core/wire/revocation-messages.ts";
import { WireError } from "../../../../../core/wire/wire-error.ts";
import type { RevokeAnswer, RevokeRequest } from "../../../../client/wire/revocation.ts";
import {
  describeCertificate,
  parseCertificates,
  readCertificate,
} from "../../../security/certificate-info.ts";
import {
  prove,
  revokedReason,
  signedCluster,
  signedText,
  whyUnproven,
} from "../../../security/revocation-proof.ts";
import type { TransportTls } from "../../../transport/transport.ts";
import type { NodeParts } from "../net-requests.ts";
import type { ReplicaHost, SnapshotNeed } from "../replica-host.ts";
import type { Authority } from "../../../security/authority.ts";
import { readClocks } from "../../../../base/process/clock.ts";

/** Overflow policy: further peers are not noted, which only affects the checks of the command. */
const maxRemembered = 65_536;
const taintMessage = "this node has applied writes that a member made after it was revoked";

export interface RevocationOptions {
  readonly parts: NodeParts;
  readonly host: ReplicaHost;
  readonly clusterId: number;
  readonly stored: readonly Revocation[];
  readonly tls: () => TransportTls;
  /** Called for each revoked name, stored or new. */
  readonly revoked: (name: string) => void;
  readonly needsSnapshot: (need: SnapshotNeed) => void;
}

export class RevocationHost {
  readonly #options: RevocationOptions;
  readonly #machine: Revocations;
  readonly #unsaved = new Set<string>();
  #saving = Promise.resolve();
  /** The names in peers' certificates. The name in the list of members is only a setting, and may differ. */
  readonly #certified = new Set<string>();
  #wasTainted = false;

  constructor(options: RevocationOptions) {
    const { parts, host, stored } = options;
    this.#options = options;
    this.#machine = new Revocations(
      {
        replica: host.replica,
        nameOf: (actor) => parts.sealing?.nameOf(actor),
        isProven: (one) => this.#whyUnproven(one) === null,
        send: (to, message) =>
          parts.transport?.send(to, "host", true, encodeRevocationMessage(message)),
        learnt: ({ name, generation }) => {
          parts.reports.rareLog("warn", "a member is revoked", { name, generation });
          options.revoked(name);
          this.#unsaved.add(name);
          // The transport may be in the middle of reading one of these connections.
          if (this.#unsaved.size === 1) queueMicrotask(() => void this.#carryOut());
        },
        admitted: (peer) => host.handle({ type: "askHoldings", peer }),
        rebuild: (peers, era) => {
          // The rebuild reads the revocations from the database.
          if (this.#unsaved.size === 0) options.needsSnapshot({ peers, era, why: taintMessage });
        },
        retire: (address) => host.handle({ type: "retire", address }),
      },
      stored,
    );
    for (const { name } of stored) options.revoked(name);
  }

  endorse({ key, path }: Authority): void {
    this.#machine.endorse((one) =>
      prove(signedText(this.#cluster, encodeStatement(one)), key, path),
    );
  }

  has(name: string): boolean {
    return this.#machine.get(name) !== undefined;
  }

  refuses(certificate: X509Certificate): string | null {
    const { name } = describeCertificate(certificate);
    if (this.#certified.size < maxRemembered) this.#certified.add(name);
    return this.has(name) ? revokedReason(name) : null;
  }

  get counters(): Record<string, number> {
    const machine = this.#machine;
    return { revoked_members: machine.list().length, void_versions: machine.taint.count };
  }

  /** Whether this node may hold void versions (cancelled by a revocation): it knows so, or may not have heard of the revocation. */
  get isCutOff(): boolean {
    const absent = this.#options.host.absentMembers().filter(({ name }) => !this.has(name ?? ""));
    const states = [...this.#machine.others(), ...absent].map(({ state }) => state);
    return this.#wasTainted || states.includes("suspect") || states.includes("down");
  }

  /** @returns whether the message was about revocations @throws WireError */
  heard(from: Address, bytes: Uint8Array): boolean {
    const message = decodeRevocationMessage(bytes);
    if (message !== null) this.#machine.heard(performance.now(), from, message);
    return message !== null;
  }

  tick(): void {
    const { parts } = this.#options;
    this.#machine.tick(performance.now());
    if (this.#unsaved.size > 0) void this.#carryOut();
    const versions = this.#machine.taint.count;
    if (versions > 0 && !this.#wasTainted) {
      const message = `${taintMessage}; it will be rebuilt from a member that has not`;
      parts.reports.log("warn", message, { versions });
    }
    this.#wasTainted = versions > 0;
  }

  /** @returns the answer, or why the request is refused */
  async step(request: RevokeRequest): Promise<RevokeAnswer | string> {
    const { name, force = false } = request;
    const machine = this.#machine;
    const refusal = this.#whyNotHere(name, force) ?? this.#take(request);
    if (refusal !== null) return refusal;
    await this.#carryOut();
    if (this.#unsaved.size > 0)
      return `this node could not store the revocation: the connections of ${name} are refused, but the command must be run again; see the node's log`;
    const { silent, lacking } = await this.#survey(name);
    const answer = { cluster: this.#cluster, unreached: silent.map((one) => one.name) };
    const known = machine.get(name);
    const isCut = known !== undefined && known.generation > 0;
    if (isCut && (request.keep_writes !== true || isCleanUnder(machine, known)))
      return { ...answer, statement: null };
    if (lacking > 0 && !force)
      return `the connections of ${name} are refused, but its writes are not yet: this node is still fetching ${lacking} of its versions; repeat the command, or use --force to undo them`;
    const statement = encodeStatement(nextStatement(machine, readClocks(), name));
    return { ...answer, statement: Buffer.from(statement).toString("base64") };
  }

  #whyNotHere(name: string, force: boolean): string | null {
    const { parts, host, tls } = this.#options;
    const { membership, regional, outdated } = host.replica;
    if (name === readCertificate(tls().cert).name)
      return "a node cannot revoke itself; ask another member";
    if (outdated || parts.lifeCycleHost?.lifeCycle.isComplete !== true)
      return "this node does not have the cluster's data yet; ask another member";
    if (force || this.has(name)) return null;
    const nameOf = this.#machine.host.nameOf;
    const member = membership.members().find((one) => (nameOf(one.actor) ?? one.name) === name);
    if (member !== undefined && regional !== null && member.region !== membership.identity.region)
      return `${name} is in region ${member.region}; ask a member there (with the authority's key: an issuer, or --dir), or use --force to leave its regional writes valid`;
    return this.#certified.has(name) || parts.sealing?.hasName(name) === true
      ? null
      : `no such member: ${name}; give the name in its certificate, or use --force if this node has never met it`;
  }

  /** @returns why the signed statement is refused */
  #take({ name, signed }: RevokeRequest): string | null {
    if (signed === undefined) return null;
    const proof = Buffer.from(signed.proof, "base64");
    let one: Revocation;
    try {
      one = { ...decodeStatement(Buffer.from(signed.statement, "base64")), proof };
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      return `malformed statement: ${error.message}`;
    }
    if (one.name !== name) return "the statement is about another member";
    if (proof.length > maxProofBytes) return "the signer's chain of certificates is too long";
    const sizes = [one, ...this.#machine.list()].map(
      (r) => encodeStatement(r).length + r.proof.length,
    );
    if (sizes.reduce((sum, size) => sum + size) > maxRevocationBytes)
      return "the list of revocations is full; replace the authority instead";
    const why = this.#whyUnproven(one);
    // If the signature came too late, the answer proposes another cut (the last versions of the member that stay valid).
    if (why === null && isCleanUnder(this.#machine, one)) this.#machine.learn([one]);
    return why;
  }

  async #survey(name: string): Promise<Surveyed> {
    if (!this.has(name)) return { silent: [], lacking: 0 };
    for (const polls = survey(this.#machine, name); ; await sleep(surveyEveryMs)) {
      const { done, value } = polls.next();
      if (done === true) return value;
    }
  }

  /** Closes connections and stores the list. What fails is tried again at the next tick. */
  #carryOut(): Promise<void> {
    const { transport, store, reports } = this.#options.parts;
    transport?.closeRefused?.();
    return (this.#saving = this.#saving.then(async () => {
      for (const name of this.#unsaved) {
        const revocation = this.#machine.get(name) as Revocation;
        const answer = await store?.call({ type: "saveRevocation", revocation });
        if (answer?.type === "failed")
          return reports.rareLog("error", "could not store a revocation", { why: answer.why });
        if (revocation === this.#machine.get(name)) this.#unsaved.delete(name);
      }
    }));
  }

  get #cluster(): string {
    return signedCluster(this.#options.clusterId, this.#options.tls().cert);
  }

  #whyUnproven(one: Revocation): string | null {
    const text = signedText(this.#cluster, encodeStatement(one));
    return whyUnproven(text, one.proof, parseCertificates(this.#options.tls().ca));
  }
}
