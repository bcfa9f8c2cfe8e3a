/**
 * A member that leaves for good declares its key void in a decree (a signed fact that all members keep). It signs that with the
 * key itself, so it needs no issuer, and can shut out nobody else. The decree's generation is the time until which it is kept:
 * then the certificate can neither be used nor renewed. Its body is how long after the certificate's expiry that is, in ms.
 */
import { createPrivateKey, type X509Certificate } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import type { Decree, Ruling } from "../../../core/wire/decree-messages.ts";
import { describeCertificate, keyHashOf, parseCertificates } from "./certificate-info.ts";
import { whyNotSignedBy } from "./revocation-proof.ts";
import { signRuling, textOfRuling, whyInvalid } from "./rulings.ts";

const prefix = "void ";
/** The default of `issuer.renew_expired`. All nodes must agree on it, so it is not read from the settings. */
const usualGraceMs = 90 * 86_400_000;

/** The name is part of it, because an operator may have certified one key for several hosts. */
export function subjectOfKey(certificate: X509Certificate): string {
  return `${prefix}${describeCertificate(certificate).name.toLowerCase()} ${keyHashOf(certificate)}`;
}

function voidsKey({ subject }: Ruling): boolean {
  return subject.startsWith(prefix);
}

export function hasVoidKey(certificate: X509Certificate, rulings: readonly Ruling[]): boolean {
  const wanted = subjectOfKey(certificate);
  return rulings.some(({ subject }) => subject === wanted);
}

export function leftReason(name: string): string {
  return `member ${name} has left the cluster, and its key is void`;
}

function rulingOf(certificate: X509Certificate): Ruling {
  const generation = describeCertificate(certificate).expiresMs + usualGraceMs;
  return { subject: subjectOfKey(certificate), generation, body: String(usualGraceMs) };
}

export function hasExpired(ruling: Ruling, nowMs: number): boolean {
  return voidsKey(ruling) && ruling.generation < nowMs;
}

/** What an issuer must decree if it renews expired certificates for longer than their keys would stay void. */
export function prolonged(rulings: readonly Ruling[], renewExpiredMs: number): Ruling[] {
  return rulings
    .filter((ruling) => voidsKey(ruling) && Number(ruling.body) < renewExpiredMs)
    .map(({ subject, generation, body }) => ({
      subject,
      generation: generation - Number(body) + renewExpiredMs,
      body: String(renewExpiredMs),
    }));
}

/** @param cluster see `signedCluster` */
export function voidOwnKey(
  own: { readonly cert: string; readonly key: string },
  cluster: string,
): Decree {
  const path = parseCertificates(own.cert);
  const ruling = rulingOf(path[0] as X509Certificate);
  return signRuling(ruling, cluster, { key: createPrivateKey(own.key), path });
}

/** Whether an authority has signed the decree, or it voids the key that has signed it. */
export function isProven(
  decree: Decree,
  cluster: string,
  authorities: readonly X509Certificate[],
): boolean {
  if (voidsKey(decree)) {
    const { subject, generation, body } = decree;
    // All of it follows from the certificate, so a member can make the others store only one such decree for each.
    const whyNot = (signer: X509Certificate): string | null =>
      isDeepStrictEqual(rulingOf(signer), { subject, generation, body })
        ? null
        : "a member may void only its own key";
    const text = textOfRuling(cluster, decree);
    if (whyNotSignedBy(text, decree.proof, authorities, whyNot) === null) return true;
  }
  return whyInvalid(decree, cluster, authorities) === null;
}
