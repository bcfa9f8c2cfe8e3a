/**
 * Makes the certificates of a cluster: one authority, and one certificate per node, with new Ed25519
 * keys (RFC 8410). The cluster's name is in O, a node's name in CN, and the addresses at which a
 * node may be dialled in the subject's alternative names. The key of a node also signs its changes.
 *
 * Reading certificates needs none of this: see `certificate-info.ts`.
 */
import "reflect-metadata";
import {
  KeyObject,
  randomBytes,
  webcrypto,
  type X509Certificate as ParsedCertificate,
} from "node:crypto";
import { isIP } from "node:net";
import {
  AuthorityKeyIdentifierExtension,
  BasicConstraintsExtension,
  ExtendedKeyUsage,
  ExtendedKeyUsageExtension,
  KeyUsageFlags,
  KeyUsagesExtension,
  Name,
  PemConverter,
  SubjectAlternativeNameExtension,
  SubjectKeyIdentifierExtension,
  X509Certificate,
  X509CertificateGenerator,
} from "@peculiar/x509";
import {
  type Authority,
  checkNodeName,
  isRoot,
  maxNameLength,
  openAuthority,
} from "./authority.ts";
import { backdatedMs, CertificateError, isValidAt, type Role, unitOf } from "./certificate-info.ts";

/** PEM texts; the key as PKCS #8. */
export interface KeyAndCertificate {
  readonly cert: string;
  readonly key: string;
}

const caDays = 3652;
const nodeDays = 365;

const nodePurposes = [ExtendedKeyUsage.serverAuth, ExtendedKeyUsage.clientAuth];
const dayMs = 86_400_000;
const ed25519 = { name: "Ed25519" } as const;
const hostPattern =
  /^(?=.{1,253}$)(?:[a-z0-9_](?:[a-z0-9_-]{0,61}[a-z0-9])?\.)*[a-z0-9_](?:[a-z0-9_-]{0,61}[a-z0-9])?$/i;
const controlPattern = /\p{Cc}/u;

/** `nowMs`: since 1970. @throws CertificateError if the name is not valid in a certificate. */
export async function makeAuthority(options: {
  readonly cluster: string;
  readonly nowMs: number;
  readonly days?: number;
  readonly notBeforeMs?: number;
}): Promise<KeyAndCertificate> {
  const { cluster, nowMs } = options;
  if (cluster.length === 0 || cluster.length > maxNameLength || controlPattern.test(cluster)) {
    throw new CertificateError(
      `a cluster's name must have 1 to ${maxNameLength} printable characters`,
    );
  }
  const keys = await newKeys();
  const certificate = await X509CertificateGenerator.createSelfSigned(
    {
      serialNumber: serial(),
      name: new Name([{ O: [cluster] }, { CN: ["Patina cluster authority"] }]),
      notBefore: new Date(options.notBeforeMs ?? nowMs - backdatedMs),
      notAfter: new Date(nowMs + (options.days ?? caDays) * dayMs),
      keys,
      signingAlgorithm: ed25519,
      extensions: [
        new BasicConstraintsExtension(true, 0, true),
        new KeyUsagesExtension(KeyUsageFlags.keyCertSign | KeyUsageFlags.cRLSign, true),
        await SubjectKeyIdentifierExtension.create(keys.publicKey, false, webcryptoApi),
      ],
    },
    webcryptoApi,
  );
  return { cert: `${certificate.toString("pem")}\n`, key: await privatePem(keys) };
}

/** An authority for issuers. Nothing renews it, so its dates must hold even if the clock is wrong now. */
export function makeLastingAuthority(cluster: string, nowMs: number): Promise<KeyAndCertificate> {
  return makeAuthority({ cluster, nowMs, days: 36_500, notBeforeMs: 0 });
}

/** @throws CertificateError if TLS would refuse the certificates that the authority issues */
export function checkAuthority({ path }: Authority, nowMs: number): void {
  const why = whyUnfit(null, path);
  if (why !== null) throw new CertificateError(`the authority cannot certify nodes: ${why}`);
  if (!path.some(isRoot))
    throw new CertificateError(
      "the authority's chain lacks its root; append the root's certificate to ca.pem",
    );
  if (!path.every((one) => isValidAt(one, nowMs)))
    throw new CertificateError(
      "the authority's certificate has expired or is not valid yet; check it and the clock",
    );
}

/** The checks of purposes and path lengths that TLS makes (RFC 5280, section 6.1.4). @param above up to the root */
export function whyUnfit(
  own: ParsedCertificate | null,
  above: readonly ParsedCertificate[],
): string | null {
  const nameOf = ({ subject }: ParsedCertificate): string => subject.replaceAll("\n", ", ");
  for (const one of own === null ? above : [own, ...above]) {
    const purposes = one.keyUsage as readonly string[] | undefined;
    if (purposes !== undefined && !nodePurposes.every((purpose) => purposes.includes(purpose)))
      return `the extended key usage of ${nameOf(one)} must allow both serverAuth and clientAuth`;
  }
  for (const [below, one] of above.entries()) {
    const constraints = new X509Certificate(one.toString()).getExtension(BasicConstraintsExtension);
    // Roots of X.509 version 1 have no extensions.
    if (!one.ca && (constraints !== null || !isRoot(one)))
      return `${nameOf(one)} may not sign certificates`;
    if (below > (constraints?.pathLength ?? Infinity))
      return `the path length of ${nameOf(one)} allows fewer intermediates`;
  }
  return null;
}

/**
 * `hosts`: IP addresses and DNS names, at least one. The cluster name is taken from the authority.
 * @throws CertificateError when a name or the authority is not usable.
 */
export async function makeNodeCertificate(options: {
  readonly authority: KeyAndCertificate;
  readonly name: string;
  readonly hosts: readonly string[];
  readonly nowMs: number;
  readonly days?: number;
}): Promise<KeyAndCertificate> {
  const { authority, name, hosts, nowMs } = options;
  checkNodeName(name);
  if (hosts.length === 0)
    throw new CertificateError("a node's certificate needs at least one address");
  const keys = await newKeys();
  const cert = await issueCertificate(openAuthority(authority.cert, authority.key), {
    name,
    hosts,
    publicKey: KeyObject.from(keys.publicKey as webcrypto.CryptoKey),
    nowMs,
    lifetimeMs: (options.days ?? nodeDays) * dayMs,
  });
  return { cert, key: await privatePem(keys) };
}

export interface Subject {
  readonly name: string;
  /** Default: the authority's. */
  readonly cluster?: string;
  readonly role?: Role;
  readonly hosts: readonly string[];
  readonly publicKey: KeyObject;
  readonly nowMs: number;
  readonly lifetimeMs: number;
}

/** @returns the certificate, followed by the authority's intermediates @throws CertificateError */
export async function issueCertificate(authority: Authority, subject: Subject): Promise<string> {
  const { name, cluster, role, hosts, nowMs } = subject;
  const issuer = new X509Certificate(authority.certificate.toString());
  const publicKey = new Uint8Array(subject.publicKey.export({ type: "spki", format: "der" }));
  const signingAlgorithm = { ...issuer.publicKey.algorithm, hash: "SHA-256" };
  const organization = cluster ?? issuer.subjectName.getField("O")[0];
  const issuerKeyId = issuer.getExtension(SubjectKeyIdentifierExtension)?.keyId;
  const certificate = await X509CertificateGenerator.create(
    {
      serialNumber: serial(),
      subject: new Name([
        // RFC 5280, section 4.1.2.4, allows no empty part in a name.
        ...(organization ? [{ O: [organization] }] : []),
        ...(role === undefined ? [] : [{ OU: [unitOf(role)] }]),
        { CN: [name] },
      ]),
      issuer: issuer.subjectName,
      notBefore: new Date(nowMs - backdatedMs),
      notAfter: new Date(Math.min(nowMs + subject.lifetimeMs, issuer.notAfter.getTime())),
      publicKey,
      signingKey: authority.key.toCryptoKey(signingAlgorithm, true, ["sign"]) as CryptoKey,
      signingAlgorithm,
      extensions: [
        new BasicConstraintsExtension(false, undefined, true),
        new KeyUsagesExtension(KeyUsageFlags.digitalSignature, true),
        new ExtendedKeyUsageExtension(nodePurposes),
        ...(hosts.length > 0
          ? [new SubjectAlternativeNameExtension(hosts.map(alternativeName))]
          : []),
        await SubjectKeyIdentifierExtension.create(publicKey, false, webcryptoApi),
        ...(issuerKeyId === undefined ? [] : [new AuthorityKeyIdentifierExtension(issuerKeyId)]),
      ],
    },
    webcryptoApi,
  );
  return `${certificate.toString("pem")}\n${authority.path.slice(0, -1).join("")}`;
}

/** A new key with a self-signed certificate, by which a joining host proves in TLS that it holds the key. */
export function makeApplicant(nowMs: number): Promise<KeyAndCertificate> {
  return makeAuthority({ cluster: "none yet", nowMs });
}

/** The library expects the browser's WebCrypto types. Those of Node.js match in everything that it uses. */
const webcryptoApi = webcrypto as unknown as Crypto;
type KeyPair = { readonly publicKey: CryptoKey; readonly privateKey: CryptoKey };

function alternativeName(host: string): { readonly type: "ip" | "dns"; readonly value: string } {
  if (isIP(host) !== 0) return { type: "ip", value: host };
  if (!hostPattern.test(host)) {
    throw new CertificateError(
      `${JSON.stringify(host)} is neither an IP address nor a DNS name (without a port)`,
    );
  }
  return { type: "dns", value: host };
}

async function newKeys(): Promise<KeyPair> {
  return (await webcryptoApi.subtle.generateKey(ed25519, true, ["sign", "verify"])) as KeyPair;
}

async function privatePem(keys: KeyPair): Promise<string> {
  const der = await webcryptoApi.subtle.exportKey("pkcs8", keys.privateKey);
  return `${PemConverter.encode(der, PemConverter.PrivateKeyTag)}\n`;
}

/** RFC 5280, section 4.1.2.2: positive, at most 20 bytes. */
function serial(): string {
  const bytes = randomBytes(16);
  bytes[0] = ((bytes[0] as number) & 0x7f) | 0x40;
  return bytes.toString("hex");
}
