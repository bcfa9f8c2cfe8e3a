/** An authority that can sign: its key, with the certificates that lead from it to a root. */
import { createPrivateKey, type KeyObject, type X509Certificate } from "node:crypto";
import { CertificateError, parseCertificates, pathTo } from "./certificate-info.ts";

export interface Authority {
  readonly key: KeyObject;
  readonly certificate: X509Certificate;
  /** From `certificate` to the root, which may be the same. */
  readonly path: readonly X509Certificate[];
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
  const certificate = all.find((one) => one.checkPrivateKey(key));
  if (certificate === undefined)
    throw new CertificateError("the authority's key does not belong to its certificate");
  const roots = all.filter((one) => one.checkIssued(one));
  const between = all.filter((one) => one !== certificate && !roots.includes(one));
  const path = roots.includes(certificate) ? null : pathTo([certificate, ...between], roots);
  return { key, certificate, path: path ?? [certificate] };
}

/** @throws CertificateError */
export function checkNodeName(name: string): void {
  if (/^[A-Za-z0-9][A-Za-z0-9._-]*$/.test(name) && name.length <= maxNameLength) return;
  throw new CertificateError(
    `a node's name must have 1 to ${maxNameLength} letters, digits, ".", "_" and "-" and begin with a letter or digit, not ${JSON.stringify(name)}`,
  );
}
