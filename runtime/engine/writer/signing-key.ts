/** The key with which a node signs its versions, and the actor derived from it. */
import { randomBytes } from "node:crypto";
import type { ActorId } from "../../../core/base/ids.ts";
import {
  CertificateError,
  intermediatesIn,
  parseCertificate,
} from "../security/certificate-info.ts";
import {
  actorOf,
  type Credential,
  makeCredential,
  privateKeyFor,
  saltBytes,
} from "../security/credentials.ts";

/** PEM texts of the node's certificate and key, and the cluster that versions are signed for. */
export interface SigningKey {
  readonly clusterId: number;
  readonly cert: string;
  readonly key: string;
}

/** @throws CertificateError when the key is not the certificate's */
export function checkSigningKey({ cert, key }: SigningKey): void {
  privateKeyFor(parseCertificate(cert), key);
}

/** A new, unused actor that belongs to the name in the certificate. */
export class FreshActor {
  readonly actor: ActorId;
  readonly credential: Credential;

  /** @throws CertificateError */
  constructor(signing: SigningKey) {
    this.credential = makeCredential(
      signing.clusterId,
      parseCertificate(signing.cert),
      randomBytes(saltBytes),
      intermediatesIn(signing.cert),
    );
    this.actor = actorOf(signing.clusterId, this.credential.name, this.credential.salt);
  }
}

/** The node's settings that concern signing. */
interface Signs {
  readonly tls: Pick<SigningKey, "cert" | "key"> | null;
  readonly gossip: { readonly clusterId: number; readonly sign: boolean };
}

/** Null if versions are not signed. @throws CertificateError when the certificate cannot sign. */
export function signingKeyOf({ tls, gossip }: Signs): SigningKey | null {
  if (tls === null || !gossip.sign) return null;
  const signing = { clusterId: gossip.clusterId, cert: tls.cert, key: tls.key };
  try {
    return new FreshActor(signing).credential.name === "" ? null : signing;
  } catch (error) {
    if (!(error instanceof CertificateError)) throw error;
    throw new CertificateError(
      `${error.message}; make one with patina tls node, or set gossip.sign to false`,
    );
  }
}
