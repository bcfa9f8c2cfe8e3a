/**
 * Holds the public keys with which actors sign their versions. Each key comes from a credential (a node's certificate, tied to an
 * actor) that is either verified against the cluster's certificate authority, or vouched for by a peer that was asked. A stored
 * credential is parsed and verified when a version needs its key, and not before.
 */
import type { KeyObject, X509Certificate } from "node:crypto";
import { getOrAdd } from "../../../core/base/get-or-add.ts";
import type { ActorId } from "../../../core/base/ids.ts";
import { CertificateError, parseCertificates, pathTo } from "./certificate-info.ts";
import { type Credential, parseCredential, tryParse } from "./credentials.ts";
import { CredentialIndex } from "./credential-index.ts";

/**
 * The limit on actors per certificate, so that one hostile member cannot fill every node's memory with its own. Only the
 * authority makes certificates, so a name may have any number of those.
 */
export const maxActorsPerCertificate = 1024;

/** The limit on credentials issued by former authorities, for all names together. */
const maxFormerCredentials = 32_768;

/** A verified key is kept for at least this long after its last use. */
const keyKeptMs = 600_000;

export interface ActorKey {
  readonly actor: ActorId;
  readonly name: string;
  readonly publicKey: KeyObject;
  /** Whether the key is from a former authority. It then proves only history (`former-authority.ts`). */
  readonly former: boolean;
}

interface Verified {
  readonly credential: Credential;
  readonly former: boolean;
}

export type Learnt =
  | ({ readonly type: "learnt" } & Verified)
  | { readonly type: "known"; readonly credential: Credential }
  | { readonly type: "refused"; readonly why: string };

export interface ActorKeysOptions {
  readonly clusterId: number;
  /** The cluster's name, as written in its certificates. */
  readonly cluster: string;
  /** One or more certificate authorities, in PEM format. @throws CertificateError */
  readonly ca: string;
  /** The database's credentials, from `packedCredentials`. They were accepted when they were stored. */
  readonly stored?: Uint8Array | undefined;
}

export class ActorKeys {
  readonly #clusterId: number;
  readonly #cluster: string;
  #ca: string;
  #authorities: readonly X509Certificate[];
  readonly #index: CredentialIndex;
  /** The verified keys, in two generations: the younger becomes the older when it has reached `keyKeptMs`. */
  #young = new Map<string, ActorKey>();
  #old = new Map<string, ActorKey>();
  #youngSinceMs = performance.now();
  /** The ids of the keys that count against each limit, by `limitOf`. Only limits that may be reached are here. */
  readonly #counted = new Map<string, Set<string>>();

  constructor({ clusterId, cluster, ca, stored = new Uint8Array() }: ActorKeysOptions) {
    this.#clusterId = clusterId;
    this.#cluster = cluster;
    this.#ca = ca;
    this.#authorities = parseCertificates(ca);
    this.#index = new CredentialIndex(clusterId, stored);
  }

  /** Replaces the trusted authorities. Keys from removed ones then prove only history. @throws CertificateError */
  trust(ca: string): void {
    if (ca === this.#ca) return;
    this.#authorities = parseCertificates(ca);
    this.#ca = ca;
    for (const verdicts of [this.#young, this.#old, this.#counted]) verdicts.clear();
  }

  get size(): number {
    return this.#index.size;
  }

  /** The actors that have a known key from a former authority. Verifies all credentials. */
  get withPast(): ReadonlySet<ActorId> {
    const actorKeys = Array.from(this.#index.keyIds(), (keyId) => this.find(keyId));
    return new Set(actorKeys.flatMap((actor) => (actor?.former === true ? actor.actor : [])));
  }

  /** Ignores case, as DNS does. */
  hasName(name: string): boolean {
    return this.#index.keysOf(name) !== undefined;
  }

  find(keyId: string): ActorKey | undefined {
    const young = this.#young.get(keyId);
    if (young !== undefined) return young;
    const old = this.#old.get(keyId);
    if (old !== undefined) return this.#keep(keyId, old);
    const stored = this.#verifyStored(keyId);
    return stored === null ? undefined : this.#keep(keyId, actorOf(stored));
  }

  /** The name of the node that writes as this actor, regional or not. */
  nameOf(actor: ActorId): string | undefined {
    return this.#index.nameOf(actor);
  }

  /** A key's credential, for peers that ask; undefined if it is not known here. */
  credential(keyId: string): Uint8Array | undefined {
    return this.#index.get(keyId);
  }

  /** Adds credentials that need nobody to vouch for them, such as this node's own. */
  load(own: readonly Uint8Array[]): void {
    for (const bytes of own) {
      const credential = tryParse(this.#clusterId, bytes);
      const verified = credential && this.#verify(credential, true);
      if (verified !== null && typeof verified !== "string") this.#add(verified);
    }
  }

  /**
   * Verifies and adds a credential from a peer. Expiry is ignored: it does not undo what a certificate signed.
   * @param isVouched whether the peer has versions signed with this key and was asked for its credential. If so, it is
   *   accepted even from a former authority.
   */
  learn(bytes: Uint8Array, isVouched: (keyId: string) => boolean = () => false): Learnt {
    let credential: Credential;
    try {
      credential = parseCredential(this.#clusterId, bytes);
    } catch (error) {
      if (!(error instanceof CertificateError)) throw error;
      return { type: "refused", why: error.message };
    }
    if (this.find(credential.keyId) !== undefined) return { type: "known", credential };
    const verified = this.#verify(credential, isVouched(credential.keyId));
    if (typeof verified === "string") return { type: "refused", why: verified };
    const why = this.#whyTooMany(verified);
    if (why !== null) return { type: "refused", why };
    this.#add(verified);
    return { type: "learnt", ...verified };
  }

  /** @returns why the credential is refused, if it is */
  #verify(credential: Credential, isVouched: boolean): Verified | string {
    const { certificate, intermediates, cluster } = credential;
    if (certificate.ca) return "its certificate is a CA certificate, not a node's";
    const former = pathTo([certificate, ...intermediates], this.#authorities) === null;
    if (former && !isVouched) return "its certificate was not issued by this cluster's authority";
    // A former authority may have had another name for the cluster.
    if (!former && cluster !== this.#cluster) return "its certificate belongs to another cluster";
    return { credential, former };
  }

  #verifyStored(keyId: string): Verified | null {
    const bytes = this.#index.get(keyId);
    const credential = bytes && tryParse(this.#clusterId, bytes);
    if (credential?.keyId !== keyId) return null;
    const verified = this.#verify(credential, true);
    return typeof verified === "string" ? null : verified;
  }

  /** Stored credentials are verified for the count only if there are enough of them to reach the limit. */
  #whyTooMany(verified: Verified): string | null {
    const { former, credential } = verified;
    const max = former ? maxFormerCredentials : maxActorsPerCertificate;
    const ofName = former ? null : (this.#index.keysOf(credential.name) ?? []);
    if ((ofName?.length ?? this.size) < max) return null;
    if (this.#count(limitOf(verified), ofName ?? this.#index.keyIds()) < max) return null;
    return former
      ? "there are too many credentials of former authorities"
      : `${credential.name} has too many actors under one certificate; renew it`;
  }

  /** @param keyIds all that may count against this limit */
  #count(limit: string, keyIds: Iterable<string>): number {
    const isCounted = (keyId: string): boolean => {
      const stored = this.#verifyStored(keyId);
      return stored !== null && limitOf(stored) === limit;
    };
    return getOrAdd(this.#counted, limit, () => new Set([...keyIds].filter(isCounted))).size;
  }

  #add(verified: Verified): void {
    const { keyId, bytes } = verified.credential;
    this.#index.set(keyId, bytes);
    this.#counted.get(limitOf(verified))?.add(keyId);
    this.#keep(keyId, actorOf(verified));
  }

  #keep(keyId: string, actor: ActorKey): ActorKey {
    const nowMs = performance.now();
    if (nowMs - this.#youngSinceMs >= keyKeptMs)
      [this.#old, this.#young, this.#youngSinceMs] = [this.#young, new Map(), nowMs];
    this.#young.set(keyId, actor);
    return actor;
  }
}

/** Without the parsed certificate, which takes many times the memory of the key. */
function actorOf({ credential: { actor, name, publicKey }, former }: Verified): ActorKey {
  return { actor, name, publicKey, former };
}

/** Which limit a credential counts against. Not the fingerprint, which a holder can change by encoding the signature differently. */
function limitOf({ credential: { name, certificate }, former }: Verified): string {
  return former ? "former" : `${certificate.serialNumber} ${name}`;
}
