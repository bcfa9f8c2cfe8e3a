/** Reads and verifies certificates, using only `node:crypto`. */
import { hash, X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import type { TLSSocket } from "node:tls";

/** A certificate or key that is not usable; the message says what is wrong with it, and names no file. */
export class CertificateError extends Error {
  override name = "CertificateError";
  /** Which of a node's three files is at fault. */
  readonly file: "ca" | "cert" | "key";

  constructor(message: string, file: CertificateError["file"] = "cert") {
    super(message);
    this.file = file;
  }
}

/**
 * A certificate with a role names a member at whatever address it has. Without one it is valid only for the hosts
 * that it lists, so a company's other certificates do not become members'.
 */
export type Role = "member" | "issuer";
const roles: readonly Role[] = ["member", "issuer"];

/** How a role is written in OU. */
export const unitOf = (role: Role): string => `patina ${role}`;

/** Certificates are backdated, so that they are valid at once even on nodes whose clocks are behind. */
export const backdatedMs = 3_600_000;

/** The limit on a node's certificate and its intermediates together. */
export const maxChainLength = 5;

export interface CertificateInfo {
  /** CN: in a node's certificate, the node's name. */
  readonly name: string;
  /** O: the cluster's name. */
  readonly cluster: string;
  readonly role: Role | null;
  /** IP addresses and DNS names that it covers. */
  readonly hosts: readonly string[];
  /** The start of the validity period, in milliseconds since 1970. */
  readonly notBeforeMs: number;
  readonly expiresMs: number;
  /** SHA-256 of the certificate, 64 hex digits. */
  readonly fingerprint: string;
  readonly isAuthority: boolean;
}

/** Operators are warned about a certificate that expires within this time. */
export const expiryWarningMs = 30 * 86_400_000;

/** When a share of the lifetime has passed. By default a third, so that issuers may be down for the other two. */
export function renewalDueMs({ notBeforeMs, expiresMs }: CertificateInfo, share = 1 / 3): number {
  const issuedMs = notBeforeMs + backdatedMs < expiresMs ? notBeforeMs + backdatedMs : notBeforeMs;
  return issuedMs + (expiresMs - issuedMs) * share;
}

/** @throws CertificateError when `text` (PEM or DER) is not a certificate. */
export function parseCertificate(text: string | Uint8Array): X509Certificate {
  try {
    return new X509Certificate(text);
  } catch {
    throw new CertificateError("not a certificate in PEM format");
  }
}

/** The first certificate in `text`. @throws CertificateError when there is none. */
export function readCertificate(text: string | Uint8Array): CertificateInfo {
  return describeCertificate(parseCertificate(text));
}

export function describeCertificate(certificate: X509Certificate): CertificateInfo {
  return {
    name: subjectField(certificate, "CN"),
    cluster: subjectField(certificate, "O"),
    role: roles.find((role) => unitOf(role) === subjectField(certificate, "OU")) ?? null,
    hosts: alternativeNames(certificate),
    notBeforeMs: Date.parse(certificate.validFrom),
    expiresMs: Date.parse(certificate.validTo),
    fingerprint: certificate.fingerprint256.replaceAll(":", "").toLowerCase(),
    isAuthority: certificate.ca,
  };
}

export function keyHashOf({ publicKey }: Pick<X509Certificate, "publicKey">): string {
  return hash("sha256", publicKey.export({ type: "spki", format: "der" }));
}

export function isValidAt({ validFrom, validTo }: X509Certificate, nowMs: number): boolean {
  return Date.parse(validFrom) <= nowMs && nowMs <= Date.parse(validTo);
}

/** Whether the certificate is valid for this host, an IP address or a DNS name without a port. */
export function coversHost(certificate: X509Certificate, host: string): boolean {
  if (isIP(host) !== 0) return certificate.checkIP(host) !== undefined;
  return certificate.checkHost(host, { subject: "never" }) !== undefined;
}

/**
 * The certificates from the first of `chain` up to one of the authorities; null if there is no such path. Times are
 * ignored. Constraints on names and path lengths are left to the TLS handshake.
 * @param chain a certificate, then intermediates in any order
 */
export function pathTo(
  chain: readonly X509Certificate[],
  authorities: readonly X509Certificate[],
): readonly X509Certificate[] | null {
  const [first, ...rest] = chain.slice(0, maxChainLength);
  if (first === undefined) return null;
  const hasIssued = (by: X509Certificate): boolean =>
    first.checkIssued(by) && first.verify(by.publicKey);
  const authority = authorities.find(hasIssued);
  if (authority !== undefined) return [first, authority];
  const next = rest.find((one) => one.ca && hasIssued(one));
  const above = next && pathTo([next, ...rest.filter((one) => one !== next)], authorities);
  return above ? [first, ...above] : null;
}

/** Why the certificate is not valid under these authorities at this time; null if it is. */
export function refusalOf(
  certificate: X509Certificate,
  authorities: readonly X509Certificate[],
  nowMs: number,
  intermediates: readonly X509Certificate[] = [],
): string | null {
  // An authority that was extended may be there twice, and one valid path is enough.
  const isValid = (one: X509Certificate): boolean => isValidAt(one, nowMs);
  const path =
    pathTo([certificate, ...intermediates.filter(isValid)], authorities.filter(isValid)) ??
    pathTo([certificate, ...intermediates], authorities);
  if (path === null) return otherAuthority;
  for (const one of path) {
    const which = one === certificate ? "its certificate" : "the authority's certificate";
    if (nowMs < Date.parse(one.validFrom)) return `${which} is not valid yet; check the clocks`;
    if (nowMs > Date.parse(one.validTo)) return `${which} has expired`;
  }
  return null;
}

export const otherAuthority = "its certificate was not issued by this cluster's authority";

/** The certificates that follow the first in a PEM text. @throws CertificateError */
export function intermediatesIn(pem: string): readonly X509Certificate[] {
  return parseCertificates(pem).slice(1);
}

/** The peer's certificate and intermediates. Node.js gives them only once for each socket. */
export function peerChainOf(socket: TLSSocket): X509Certificate[] {
  const chain: X509Certificate[] = [];
  let next = socket.getPeerX509Certificate();
  for (; next !== undefined && chain.length < maxChainLength; next = next.issuerCertificate)
    chain.push(parseCertificate(next.raw));
  return chain;
}

/** All certificates of a PEM text, in order. @throws CertificateError when there is none. */
export function parseCertificates(pem: string): readonly X509Certificate[] {
  const blocks = pem.match(/-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g);
  if (blocks === null) throw new CertificateError("no certificate in PEM format found");
  return blocks.map(parseCertificate);
}

/**
 * Node.js parses subjects with its TLS module, which would load a hundred root certificates (2 MiB) into every process
 * that reads a certificate. So simple subjects are parsed here: those with no escapes and one value per line.
 */
function subjectField(certificate: X509Certificate, field: "CN" | "O" | "OU"): string {
  const { subject } = certificate;
  if (!subject.includes("\\") && !subject.includes(" + ")) {
    const line = subject.split("\n").find((one) => one.startsWith(`${field}=`));
    return line?.slice(field.length + 1) ?? "";
  }
  // Load it first: if the next line loaded it, Node.js 26 would leave it half loaded and TLS broken in this process.
  process.getBuiltinModule("node:tls");
  const value: unknown = (certificate.toLegacyObject().subject as Partial<Record<string, unknown>>)[
    field
  ];
  const first: unknown = Array.isArray(value) ? value[0] : value;
  return typeof first === "string" ? first : "";
}

function alternativeNames(certificate: X509Certificate): string[] {
  const text = certificate.subjectAltName;
  if (text === undefined) return [];
  return text.split(", ").flatMap((entry) => {
    const [, value] = /^(?:DNS|IP Address):(.+)$/.exec(entry) ?? [];
    if (value === undefined) return [];
    // The shortest form, as people write it: OpenSSL spells out every zero.
    return entry.startsWith("IP") && value.includes(":")
      ? [new URL(`http://[${value}]`).hostname.slice(1, -1)]
      : [value];
  });
}
