/**
 * Finds the node and actor that a stored credential (a certificate and a salt) belongs to, without the cost of parsing the
 * certificate. This verifies no key: it needs only the node's name and the salt, whose hash is the actor id.
 *
 * A *name record* has just these two. It takes the place of a credential that no stored version needs, so that the name stays
 * taken and a revocation still finds the actor. Its bytes: format (1), salt (16), name (UTF-8).
 */
import type { X509Certificate } from "node:crypto";
import type { ActorId } from "../../../core/base/ids.ts";
import { describeCertificate } from "./certificate-info.ts";
import { actorOf, type Credential, makeCredential, saltBytes, tryParse } from "./credentials.ts";

const recordFormat = 2;
const afterSalt = 1 + saltBytes;
/** RFC 5280 allows 64 characters. */
const maxRecordedNameBytes = 256;

export interface Owner {
  readonly name: string;
  readonly actor: ActorId;
}

export function isNameRecord(bytes: Uint8Array, at = 0): boolean {
  return bytes[at] === recordFormat;
}

/** @param bytes a credential or a name record @returns null if it is malformed */
export function nameIn(bytes: Uint8Array): string | null {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  if (!isNameRecord(bytes)) return plainCommonName(buffer) ?? tryParse(0, bytes)?.name ?? null;
  const nameBytes = bytes.length - afterSalt;
  return nameBytes > 0 && nameBytes <= maxRecordedNameBytes
    ? buffer.toString("utf8", afterSalt)
    : null;
}

/** @param bytes a credential or a name record @returns null if it is malformed */
export function ownerOf(clusterId: number, bytes: Uint8Array): Owner | null {
  const name = nameIn(bytes);
  if (name === null) return null;
  return { name, actor: actorOf(clusterId, name, bytes.subarray(1, afterSalt)) };
}

/** @param bytes the credential of `name`, or its name record @returns null if the name is too long for a record */
export function nameRecordOf(bytes: Uint8Array, name: string): Uint8Array | null {
  const nameBytes = Buffer.byteLength(name);
  if (nameBytes > maxRecordedNameBytes) return null;
  const record = Buffer.allocUnsafe(afterSalt + nameBytes);
  record.set(bytes.subarray(0, afterSalt));
  record[0] = recordFormat;
  record.write(name, afterSalt);
  return record;
}

/** How a database's actor relates to the node's current certificate. */
export type Ownership =
  /** `fresh`: to be saved, since this certificate has not been used with the actor before. */
  | { readonly type: "owned"; readonly credential: Credential; readonly fresh: boolean }
  /** The actor belongs to another name. The node takes a new actor; its earlier signatures stay valid. */
  | { readonly type: "renamed"; readonly name: string }
  /** No credential proves who owns the actor: it wrote without signatures, if at all. */
  | { readonly type: "unproven" };

/** @param stored the credentials of the database */
export function ownershipOf(
  clusterId: number,
  actor: ActorId,
  certificate: X509Certificate,
  stored: readonly Uint8Array[],
  intermediates: readonly X509Certificate[] = [],
): Ownership {
  const { name } = describeCertificate(certificate);
  // The salt alone proves the name, so a renewal parses none of the earlier certificates.
  const salt = stored
    .map((bytes) => bytes.subarray(1, afterSalt))
    .find((one) => one.length === saltBytes && actorOf(clusterId, name, one) === actor);
  if (salt !== undefined) {
    const credential = makeCredential(clusterId, certificate, salt, intermediates);
    const fresh = !stored.some((bytes) => Buffer.compare(bytes, credential.bytes) === 0);
    return { type: "owned", credential, fresh };
  }
  for (const bytes of stored) {
    const known = ownerOf(clusterId, bytes);
    if (known?.actor === actor) return { type: "renamed", name: known.name };
  }
  return { type: "unproven" };
}

const tags = { utf8: 0x0c, printable: 0x13, sequence: 0x30, set: 0x31, version: 0xa0 } as const;
/** The object identifier 2.5.4.3, with its tag and length. */
const commonName = Buffer.from([0x06, 0x03, 0x55, 0x04, 0x03]);

/** The subject's CN (RFC 5280, section 4.1). Null unless it is so plain that OpenSSL must read the same. */
function plainCommonName(credential: Buffer): string | null {
  const der = new DerWalk(credential, afterSalt);
  // The certificate, and the part of it that is signed.
  if (!der.enter(tags.sequence) || !der.enter(tags.sequence)) return null;
  if (der.tag === tags.version) der.skip();
  // The serial number, the algorithm, the issuer and the validity.
  for (let i = 0; i < 4; i++) der.skip();
  const subjectEnd = der.end;
  if (!der.enter(tags.sequence)) return null;
  while (der.at < subjectEnd) {
    const partEnd = der.end;
    if (!der.enter(tags.set) || der.end !== partEnd || !der.enter(tags.sequence)) return null;
    if (commonName.every((byte, i) => credential[der.at + i] === byte)) {
      der.skip();
      if (der.end !== partEnd || !(der.enter(tags.utf8) || der.enter(tags.printable))) return null;
      const name = credential.toString("latin1", der.at, partEnd);
      return /^[\w.-]+$/.test(name) ? name : null;
    }
    der.at = partEnd;
  }
  return null;
}

/** A position among DER's nested values. After a malformed or very long one it is NaN, and no value can be entered. */
class DerWalk {
  at: number;
  readonly #bytes: Uint8Array;

  constructor(bytes: Uint8Array, at: number) {
    this.#bytes = bytes;
    this.at = at;
  }

  get tag(): number | undefined {
    return this.#bytes[this.at];
  }

  /** Where the present value ends. */
  get end(): number {
    const first = this.#byte(1);
    let length = first < 0x80 ? first : Number.NaN;
    if (first === 0x81) length = this.#byte(2);
    if (first === 0x82) length = this.#byte(2) * 256 + this.#byte(3);
    const end = this.#content + length;
    return end <= this.#bytes.length ? end : Number.NaN;
  }

  skip(): void {
    this.at = this.end;
  }

  /** Moves to the content of the present value, if that has this tag. */
  enter(tag: number): boolean {
    if (this.tag !== tag || Number.isNaN(this.end)) return false;
    this.at = this.#content;
    return true;
  }

  get #content(): number {
    return this.at + 2 + Math.max(0, this.#byte(1) - 0x80);
  }

  #byte(offset: number): number {
    return this.#bytes[this.at + offset] ?? Number.NaN;
  }
}
