/**
 * Assembles the checking of signed versions: the signature gate, the known keys, and the exchange of credentials (proofs of whose
 * a key is). Takes the transport's messages on the channels gossip, sync and host, and passes on those that the replica may see.
 */
import type { ActorId, Address } from "../../../../../core/base/ids.ts";
import type { Peer } from "../../../transport/transport.ts";
import { ActorKeys, type ActorKeysOptions } from "../../../security/actor-keys.ts";
import {
  decodeCredentialMessage,
  encodeCredentials,
  encodeWanted,
  maxKeysAsked,
} from "../../../security/credential-messages.ts";
import type { Credential } from "../../../security/credentials.ts";
import {
  type GateOptions,
  type GatedChannel,
  type GateStats,
  SignatureGate,
} from "./signature-gate.ts";
import { VerifyBudget } from "../../../security/verify-budget.ts";
import { CredentialWaits } from "./credential-waits.ts";
import { Pasts, type PastsOptions } from "./former-authority.ts";
import { SealCheck, type SealCheckOptions, type SealCounts } from "../../../security/seal-check.ts";

export interface SigningOptions
  extends ActorKeysOptions,
    PastsOptions,
    Pick<GateOptions, "deliver" | "rejected" | "unproven" | "tooManyMarkers">,
    Pick<SealCheckOptions, "regionalOf"> {
  /** Sends a message of the host channel, reliably. */
  readonly send: (to: Address, bytes: Uint8Array) => void;
  /** Stores a newly learned credential in the database. */
  readonly save: (keyId: Uint8Array, credential: Uint8Array) => void;
  /** For the log: a key of a former authority was accepted because this peer vouched for it. */
  readonly vouched: (by: Peer, credential: Credential) => void;
}

/** The limit on key requests remembered, to match answers against. Overflow policy: all are discarded, and are asked again. */
const maxAsked = 4096;

export interface SigningStats extends GateStats, SealCounts {
  readonly keys: number;
}

export class Signing {
  readonly #options: SigningOptions;
  readonly #actorKeys: ActorKeys;
  readonly #check: SealCheck;
  readonly #waits: CredentialWaits;
  readonly #gate: SignatureGate;
  /** Which peer was asked for which key, after it sent versions signed with that key. */
  readonly #asked = new Set<string>();

  /** @throws CertificateError if the authority's certificate is invalid */
  constructor({ stored, ...options }: SigningOptions) {
    const { clusterId, nowMs, deliver, rejected, others, send } = options;
    this.#options = options;
    const pasts = new Pasts(options);
    this.#actorKeys = new ActorKeys({ ...options, stored });
    const pace = new VerifyBudget();
    this.#check = new SealCheck({
      clusterId,
      ...(options.regionalOf === undefined ? {} : { regionalOf: options.regionalOf }),
      find: (keyId) => this.#actorKeys.find(keyId),
      giveWay: () => pace.rest(),
    });
    this.#waits = new CredentialWaits({
      nowMs,
      isKnown: (keyId) => this.#actorKeys.find(keyId) !== undefined,
      ask: (peer, keyIds) => {
        if (this.#asked.size >= maxAsked) this.#asked.clear();
        for (const keyId of keyIds) this.#asked.add(`${peer} ${keyId}`);
        for (let i = 0; i < keyIds.length; i += maxKeysAsked)
          send(peer, encodeWanted(keyIds.slice(i, i + maxKeysAsked)));
      },
    });
    this.#gate = new SignatureGate({
      check: this.#check,
      pace,
      nowMs,
      deliver,
      rejected,
      others,
      mayTake: (from, actor, version) => pasts.mayTake(from, actor, version),
      isActor: (from, actor) => this.nameOf(actor) === from.name,
      credentials: this.#waits,
      unproven: options.unproven,
      tooManyMarkers: options.tooManyMarkers,
    });
  }

  hasName(name: string): boolean {
    return this.#actorKeys.hasName(name);
  }

  nameOf(actor: ActorId): string | undefined {
    return this.#actorKeys.nameOf(actor);
  }

  stats(): SigningStats {
    return { ...this.#gate.stats(), ...this.#check.counts, keys: this.#actorKeys.size };
  }

  /** Whether more has arrived than one turn of the event loop can check. The rest waits for the next. */
  get behind(): boolean {
    return this.#gate.behind;
  }

  /** Handles any message of the gossip or sync channel. */
  message(from: Peer, channel: GatedChannel, bytes: Uint8Array): void {
    this.#gate.message(from, channel, bytes);
  }

  /** Handles a message on the host channel. @returns false if it is not about keys */
  hostMessage(from: Peer, bytes: Uint8Array): boolean {
    const message = decodeCredentialMessage(bytes);
    if (message === null) return false;
    if (message.type === "wanted") {
      this.#sendCredentials(from, message.keyIds);
      return true;
    }
    const before = this.#actorKeys.size;
    for (const credential of message.credentials) this.#learn(from, credential);
    if (this.#actorKeys.size > before) this.#waits.learnt();
    return true;
  }

  /** Adds the credential of this node's new actor. */
  own(credential: Uint8Array): void {
    this.#actorKeys.load([credential]);
  }

  /**
   * Call when this node's certificate was replaced.
   * @throws CertificateError if the authority's certificate is invalid
   */
  adopt(ca: string, credential: Uint8Array): void {
    this.#actorKeys.trust(ca);
    this.#actorKeys.load([credential]);
    this.#waits.learnt();
  }

  #sendCredentials(from: Peer, keyIds: readonly string[]): void {
    const known = keyIds.flatMap((keyId) => this.#actorKeys.credential(keyId) ?? []);
    if (known.length > 0) this.#options.send(from.address, encodeCredentials(known));
  }

  #learn(from: Peer, bytes: Uint8Array): void {
    const wasAsked = (keyId: string): boolean => this.#asked.has(`${from.address} ${keyId}`);
    const learnt = this.#actorKeys.learn(bytes, wasAsked);
    if (learnt.type === "learnt") {
      this.#options.save(Buffer.from(learnt.credential.keyId, "hex"), learnt.credential.bytes);
      if (learnt.former) this.#options.vouched(from, learnt.credential);
    } else if (learnt.type === "refused") {
      this.#options.rejected(from, `a credential: ${learnt.why}`, 1);
    }
  }
}
