/** Loads a certificate authority for signing (its key, and the certificates from it to a root), and follows chains to their roots. */
import { createPrivateKey, type KeyObject, type X509Certificate } from "node:crypto";
import {
  CertificateError,
  isValidAt,
  keyHashOf,
  parseCertificates,
  pathTo,
} from "./certificate-info.ts";

export interface Authority {
  readonly key: KeyObject;
  readonly certificate: X509Certificate;
  /** From `certificate` to the root, which may be the same. */
  readonly path: readonly X509Certificate[];
  /** The root, by `keyHashOf`. */
  readonly root: string;
}

/** The limit for names sent between nodes. RFC 5280 would allow one more (ub-common-name). */
export const maxNameLength = 63;

/** @param certs PEM: the key's certificate, and any others, in any order @throws CertificateError */
export function openAuthority(certs: string, keyPem: string): Authority {
  let all: readonly X509Certificate[];
  let key: KeyObject;
  try {
    all = parseCertificates(certs);
  } catch {
    throw new CertificateError("the authority's certificate is not a PEM certificate");
  }
  try {
    key = createPrivateKey(keyPem);
  } catch {
    throw new CertificateError(
      "the authority's key is not an unencrypted private key in PEM format",
    );
  }
  all = latestEditions(all, all, Date.now());
  const certificate = all.find((one) => one.checkPrivateKey(key));
  if (certificate === undefined)
    throw new CertificateError("the authority's key does not belong to its certificate");
  const path = pathToRoot([certificate], all) ?? [certificate];
  return { key, certificate, path, root: keyHashOf(path.at(-1) ?? certificate) };
}

export function isRoot(certificate: X509Certificate): boolean {
  return certificate.checkIssued(certificate);
}

/** Like `pathTo`, but it goes on through the intermediates among the authorities. */
export function pathToRoot(
  chain: readonly X509Certificate[],
  authorities: readonly X509Certificate[],
): readonly X509Certificate[] | null {
  const roots = authorities.filter(isRoot);
  if (roots.some((root) => root === chain[0])) return chain.slice(0, 1);
  const between = authorities.filter(
    (one) => !roots.includes(one) && !chain.some(({ raw }) => raw.equals(one.raw)),
  );
  return pathTo([...chain, ...between], roots);
}

/** The root that a chain leads to, by `keyHashOf`; null if there is none. */
export function rootOf(
  chain: readonly X509Certificate[],
  authorities: readonly X509Certificate[],
): string | null {
  const root = pathToRoot(chain, authorities)?.at(-1);
  return root === undefined ? null : keyHashOf(root);
}

export function rootOfNode({
  ca,
  cert,
}: {
  readonly ca: string;
  readonly cert: string;
}): string | null {
  return rootOf(parseCertificates(cert), parseCertificates(ca));
}

/**
 * Replaces each authority with the valid certificate of the same name and key that lasts longest.
 * @param offered need not be trusted: only those that the authorities have signed count
 */
export function latestEditions(
  authorities: readonly X509Certificate[],
  offered: readonly X509Certificate[],
  nowMs: number,
): X509Certificate[] {
  const extend = (held: X509Certificate, other: X509Certificate): X509Certificate => {
    const isEdition =
      other.ca &&
      other.subject === held.subject &&
      other.issuer === held.issuer &&
      other.publicKey.equals(held.publicKey);
    const isBetter =
      isValidAt(other, nowMs) &&
      (!isValidAt(held, nowMs) || Date.parse(other.validTo) > Date.parse(held.validTo));
    return isEdition && isBetter && pathTo([other], authorities) !== null ? other : held;
  };
  return [...new Set(authorities.map((held) => offered.reduce(extend, held)))];
}

/** @throws CertificateError */
export function checkNodeName(name: string): void {
  if (/^[A-Za-z0-9][A-Za-z0-9._-]*$/.test(name) && name.length <= maxNameLength) return;
  throw new CertificateError(
    `a node's name must have 1 to ${maxNameLength} letters, digits, ".", "_" and "-" and begin with a letter or digit, not ${JSON.stringify(name)}`,
  );
}
