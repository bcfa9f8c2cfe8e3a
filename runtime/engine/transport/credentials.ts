/** This node's certificates, and its checks of peers' certificates. */
import { createPrivateKey, type X509Certificate } from "node:crypto";
import {
  CertificateError,
  coversHost,
  describeCertificate,
  intermediatesIn,
  parseCertificate,
  parseCertificates,
  otherAuthority,
  refusalOf,
} from "../security/certificate-info.ts";
import { parseHostPort, withoutZone } from "./address.ts";
import type { TransportTls } from "./transport.ts";

const otherAuthorityHint =
  "put the matching CA certificate back, or replace the node's certificate; on a node that was set up with --init or --join, remove the node's certificate (node.pem) and start the node again";

export class Credentials {
  readonly tls: TransportTls;
  readonly certificate: X509Certificate;
  readonly authorities: readonly X509Certificate[];
  readonly cluster: string;

  /** @throws CertificateError if CA, certificate and key do not match, or peers would reject them at `nowMs`. */
  constructor(tls: TransportTls, nowMs: number) {
    this.authorities = named("ca", () => parseCertificates(tls.ca));
    // Re-encode the CA bundle. We can parse PEM files joined without a newline, but not every library can.
    this.tls = { ...tls, ca: this.authorities.map((one) => one.toString()).join("") };
    this.certificate = named("cert", () => parseCertificate(tls.cert));
    const key = named("key", () => {
      try {
        return createPrivateKey(tls.key);
      } catch {
        throw new CertificateError("not a private key in PEM format");
      }
    });
    if (!this.certificate.checkPrivateKey(key)) {
      throw new CertificateError("the node's key does not belong to its certificate", "key");
    }
    const intermediates = named("cert", () => intermediatesIn(tls.cert));
    const refusal = refusalOf(this.certificate, this.authorities, nowMs, intermediates);
    if (refusal !== null) {
      const hint = refusal === otherAuthority ? `; ${otherAuthorityHint}` : "";
      throw new CertificateError(`no peer would accept this node: ${refusal}${hint}`);
    }
    this.cluster = describeCertificate(this.certificate).cluster;
  }

  /** Why a peer with this certificate is refused, or null. */
  refusal(
    certificate: X509Certificate,
    nowMs: number,
    intermediates?: readonly X509Certificate[],
  ): string | null {
    const refusal = refusalOf(certificate, this.authorities, nowMs, intermediates);
    if (refusal !== null) return refusal;
    const { cluster } = describeCertificate(certificate);
    return cluster === this.cluster
      ? null
      : `its certificate names the cluster ${JSON.stringify(cluster)}, not ${JSON.stringify(this.cluster)}`;
  }
}

/** Why the certificate does not entitle its holder to `address`, or null if it does. */
export function addressRefusal(certificate: X509Certificate, address: string): string | null {
  const parsed = parseHostPort(address);
  if (parsed === null)
    return `it calls itself ${JSON.stringify(address)}, which is not a host:port`;
  if (coversHost(certificate, withoutZone(parsed.host))) return null;
  const { name, hosts, role } = describeCertificate(certificate);
  if (role !== null) return null;
  return `it calls itself ${address}, but its certificate (${name}) covers ${hosts.join(", ")} only`;
}

const fileNames = {
  ca: "the authority's certificate",
  cert: "the node's certificate",
  key: "the node's key",
};

function named<T>(file: CertificateError["file"], parse: () => T): T {
  try {
    return parse();
  } catch (error) {
    if (error instanceof CertificateError) {
      throw new CertificateError(`${fileNames[file]}: ${error.message}`, file);
    }
    throw error;
  }
}
