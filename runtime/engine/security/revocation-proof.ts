/**
 * Signs and verifies revocations of members. Revoking takes the key of a certificate authority, or of a certificate issued for
 * that purpose. A node's own key proves nothing, so a stolen host can revoke nobody. A proof is a signature and the signer's chain
 * of certificates.
 */
import { type KeyObject, sign, verify, type X509Certificate } from "node:crypto";
import { Reader } from "../../../core/wire/reader.ts";
import { Writer } from "../../../core/wire/writer.ts";
import { parseCertificate, pathTo, readCertificate } from "./certificate-info.ts";

const revokerUnit = "OU=patina revoker";
export const maxChain = 8;

export function revokedReason(name: string): string {
  return `member ${name} is revoked`;
}

/** How a signature names the cluster. @param cert a node's certificate */
export function signedCluster(clusterId: number, cert: string): string {
  return `${clusterId} ${readCertificate(cert).cluster}`;
}

/** The bytes that are signed. They include the cluster, because one authority may serve several clusters. */
export function signedText(cluster: string, statement: Uint8Array): Buffer {
  return Buffer.concat([Buffer.from(`patina revocation\0${cluster}\0`), statement]);
}

export function prove(text: Buffer, key: KeyObject, chain: readonly X509Certificate[]): Uint8Array {
  const w = new Writer();
  w.bytes(sign(null, text, key));
  for (const certificate of chain) w.bytes(certificate.raw);
  return w.finish();
}

/** Expiry is ignored: a node that joins years later must still learn of the revocation. */
export function whyUnproven(
  text: Buffer,
  proof: Uint8Array,
  authorities: readonly X509Certificate[],
  needed: "revoker" | "authority" = "revoker",
): string | null {
  return whyNotSignedBy(text, proof, authorities, (signer, isAuthority) => {
    if (!signer.ca && !isAuthority && needed === "authority")
      return "only an authority may sign a decree";
    if (!signer.ca && !signer.subject.split("\n").includes(revokerUnit))
      return `only an authority, or a certificate with ${revokerUnit}, may revoke a member`;
    return null;
  });
}

/** Checks the signature and its chain. @param whyNot why this signer may not sign the text, or null */
export function whyNotSignedBy(
  text: Buffer,
  proof: Uint8Array,
  authorities: readonly X509Certificate[],
  whyNot: (signer: X509Certificate, isAuthority: boolean) => string | null,
): string | null {
  try {
    const r = new Reader(proof);
    const signature = r.bytes(proof.length);
    const signer = parseCertificate(r.bytes(proof.length));
    const chain = [signer];
    while (r.remaining > 0 && chain.length < maxChain)
      chain.push(parseCertificate(r.bytes(proof.length)));
    const isAuthority = authorities.some(({ raw }) => raw.equals(signer.raw));
    if (!isAuthority && pathTo(chain, authorities) === null)
      return "the signer's certificate was not issued by this cluster's authority";
    const why = whyNot(signer, isAuthority);
    if (why !== null) return why;
    return verify(null, text, signer.publicKey, signature) ? null : "the signature is invalid";
  } catch {
    // OpenSSL has errors of its own for keys that cannot sign.
    return "the signature is malformed";
  }
}
