/**
 * The known authors' keys: credentials verified against the cluster's authority, and those that an asked peer vouched
 * for.
 */
import type { KeyObject, X509Certificate } from "node:crypto";
import type { ActorId } from "../../../core/base/ids.ts";
import { CertificateError, parseCertificates, pathTo } from "./certificate-info.ts";
import { type Credential, parseCredential, tryParse } from "./credentials.ts";
import { nodePrefixOf } from "../../../core/node/region.ts";

/**
 * The limit on actors per certificate, so that one hostile member cannot fill every node's memory with its own. Only the
 * authority makes certificates, so a name may have any number of those.
 */
export const maxActorsPerCertificate = 1024;

/** The limit on credentials issued by former authorities, for all names together. */
const maxFormerCredentials = 32_768;

export interface Author {
  readonly actor: ActorId;
  readonly name: string;
  readonly publicKey: KeyObject;
  /** Whether the key is from a former authority. It then proves only history (`former-authority.ts`). */
  readonly former: boolean;
}

export type Learnt =
  | { readonly type: "learnt"; readonly credential: Credential; readonly former: boolean }
  | { readonly type: "known"; readonly credential: Credential }
  | { readonly type: "refused"; readonly why: string };

export interface AuthorsOptions {
  readonly clusterId: number;
  /** The cluster's name, as written in its certificates. */
  readonly cluster: string;
  /** One or more certificate authorities, in PEM format. @throws CertificateError */
  readonly ca: string;
}

class KnownAuthor implements Author {
  readonly actor: ActorId;
  readonly name: string;
  readonly publicKey: KeyObject;
  readonly credential: Credential;
  former: boolean;

  constructor(credential: Credential, former: boolean) {
    this.actor = credential.actor;
    this.name = credential.name;
    this.publicKey = credential.publicKey;
    this.credential = credential;
    this.former = former;
  }
}

export class Authors {
  readonly #options: AuthorsOptions;
  #ca: string;
  #authorities: readonly X509Certificate[];
  readonly #byKey = new Map<string, KnownAuthor>();
  /** The number of credentials from a current authority, by `certificateOf`. */
  readonly #actors = new Map<string, number>();
  #former = 0;
  /** By the digits that both authors of a node share. */
  readonly #owners = new Map<string, string>();

  constructor(options: AuthorsOptions) {
    this.#options = options;
    this.#ca = options.ca;
    this.#authorities = parseCertificates(options.ca);
  }

  /** Replaces the trusted authorities. Keys from removed ones then prove only history. @throws CertificateError */
  trust(ca: string): void {
    if (ca === this.#ca) return;
    this.#authorities = parseCertificates(ca);
    this.#ca = ca;
    this.#actors.clear();
    this.#former = 0;
    for (const author of this.#byKey.values()) {
      author.former = !this.#isIssued(author.credential);
      this.#count(author);
    }
  }

  get size(): number {
    return this.#byKey.size;
  }

  /** The authors that have a known key from a former authority. */
  get withPast(): ReadonlySet<ActorId> {
    const former = [...this.#byKey.values()].filter((author) => author.former);
    return new Set(former.map(({ actor }) => actor));
  }

  /** Ignores case, as DNS does. */
  hasName(name: string): boolean {
    return this.#byKey.values().some((author) => author.name.toLowerCase() === name.toLowerCase());
  }

  find(keyId: string): Author | undefined {
    return this.#byKey.get(keyId);
  }

  /** The name of the node that writes as this author, regional or not. */
  nameOf(actor: ActorId): string | undefined {
    return this.#owners.get(nodePrefixOf(actor));
  }

  /** A key's credential, for peers that ask; undefined if it is not known here. */
  credential(keyId: string): Uint8Array | undefined {
    return this.#byKey.get(keyId)?.credential.bytes;
  }

  /** Loads the database's credentials, which were verified when they were stored. */
  load(stored: readonly Uint8Array[]): void {
    for (const bytes of stored) {
      const credential = tryParse(this.#options.clusterId, bytes);
      if (credential !== null) this.#add(credential, true);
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
      credential = parseCredential(this.#options.clusterId, bytes);
    } catch (error) {
      if (!(error instanceof CertificateError)) throw error;
      return { type: "refused", why: error.message };
    }
    if (this.#byKey.has(credential.keyId)) return { type: "known", credential };
    const added = this.#add(credential, isVouched(credential.keyId));
    if (typeof added === "string") return { type: "refused", why: added };
    return { type: "learnt", credential, former: added.former };
  }

  /** @returns the added author, or why the credential is refused */
  #add(credential: Credential, vouched: boolean): string | KnownAuthor {
    const { certificate, cluster, name, keyId } = credential;
    if (certificate.ca) return "its certificate is a CA certificate, not a node's";
    const former = !this.#isIssued(credential);
    if (former && !vouched) return "its certificate was not issued by this cluster's authority";
    // A former authority may have had another name for the cluster.
    if (!former && cluster !== this.#options.cluster)
      return "its certificate belongs to another cluster";
    if (former && this.#former >= maxFormerCredentials) {
      return "there are too many credentials of former authorities";
    }
    if (!former && (this.#actors.get(certificateOf(credential)) ?? 0) >= maxActorsPerCertificate) {
      return `${name} has too many actors under one certificate; renew it`;
    }
    const author = new KnownAuthor(credential, former);
    if (!this.#byKey.has(keyId)) this.#count(author);
    this.#byKey.set(keyId, author);
    this.#owners.set(nodePrefixOf(author.actor), name);
    return author;
  }

  #count({ former, credential }: KnownAuthor): void {
    const id = certificateOf(credential);
    if (former) this.#former++;
    else this.#actors.set(id, (this.#actors.get(id) ?? 0) + 1);
  }

  #isIssued({ certificate, intermediates }: Credential): boolean {
    return pathTo([certificate, ...intermediates], this.#authorities) !== null;
  }
}

/** Not the fingerprint, which a holder can change by encoding the signature differently. */
function certificateOf({ name, certificate }: Credential): string {
  return `${certificate.serialNumber} ${name}`;
}
