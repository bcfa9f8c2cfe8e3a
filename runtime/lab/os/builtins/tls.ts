/**
 * `node:tls` for simulated nodes, without encryption. The handshake takes a round trip, in which both sides show their
 * certificates and check the other's by their own clocks. Patina needs no more of TLS to admit and revoke members.
 */
import { X509Certificate } from "node:crypto";
import type { Segment } from "../kernel/connection.ts";
import { systemError } from "../kernel/errors.ts";
import { wallMs } from "./clocks.ts";
import { type ConnectOptions, Server, Socket, type SocketOptions } from "./net.ts";

interface TlsOptions {
  readonly ca?: string;
  readonly cert?: string;
  readonly secureContext?: TlsOptions;
  readonly ALPNProtocols?: readonly string[];
  readonly rejectUnauthorized?: boolean;
}

interface Hello {
  readonly chain: readonly X509Certificate[];
  readonly protocols: readonly string[];
}

interface ChainLink {
  readonly raw: Buffer;
  readonly issuerCertificate: ChainLink | undefined;
}

class TLSSocket extends Socket {
  readonly encrypted = true;
  authorized = false;
  authorizationError: string | null = null;
  alpnProtocol: string | false = false;
  readonly #options: TlsOptions;
  readonly #isServer: boolean;
  #peer: Hello | null = null;

  constructor(options: TlsOptions & SocketOptions, isServer: boolean) {
    if (options instanceof Socket) throw new Error("a simulated host has TLS only between nodes");
    super(options);
    this.#options = { ...options, ...options.secureContext };
    this.#isServer = isServer;
    this.once("connect", () => this.#greet());
  }

  getPeerX509Certificate(): ChainLink | undefined {
    return this.#peer?.chain.reduceRight<ChainLink | undefined>(
      (issuerCertificate, { raw }) => ({ raw, issuerCertificate }),
      undefined,
    );
  }

  protected override receive(segment: Segment): void {
    if (this.destroyed) return;
    if (segment.type === "data" && this.#peer === null) this.destroy();
    else if (segment.type !== "handshake") super.receive(segment);
    else if (this.#peer === null) this.#meet(segment.message as Hello);
    else this.emit("secure");
  }

  #greet(): void {
    const { cert, ca, ALPNProtocols: protocols = [] } = this.#options;
    const chain = certificatesIn(cert);
    // OpenSSL completes a lone certificate with its issuer among the trusted ones.
    const [only] = chain.length === 1 ? chain : [];
    const issuer = only && certificatesIn(ca).find((root) => isIssuedBy(only, root));
    const message: Hello = { chain: issuer ? [...chain, issuer] : chain, protocols };
    this.send({ type: "handshake", message });
  }

  #meet(peer: Hello): void {
    const { ca, ALPNProtocols = [], rejectUnauthorized = true } = this.#options;
    this.#peer = peer;
    this.alpnProtocol = ALPNProtocols.find((name) => peer.protocols.includes(name)) ?? false;
    const refusal = verify(peer.chain, certificatesIn(ca));
    this.authorizationError = refusal;
    this.authorized = refusal === null;
    if (refusal !== null && rejectUnauthorized) this.destroy(systemError(refusal, "verify"));
    else if (this.#isServer) this.#greet();
    else {
      this.send({ type: "handshake", message: "finished" });
      this.emit("secureConnect");
    }
  }
}

class TlsServer extends Server {
  #options: TlsOptions;

  constructor(options: TlsOptions) {
    super();
    this.#options = options;
  }

  setSecureContext(options: TlsOptions): void {
    this.#options = { ...this.#options, ...options };
  }

  protected override newSocket(): Socket {
    const socket = new TLSSocket(this.#options, true);
    return socket.once("secure", () => this.emit("secureConnection", socket));
  }
}

function certificatesIn(pem = ""): X509Certificate[] {
  const blocks = pem.match(/-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g) ?? [];
  return blocks.map((block) => new X509Certificate(block));
}

function isIssuedBy(certificate: X509Certificate, issuer: X509Certificate): boolean {
  return certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey);
}

/** OpenSSL's code for what is wrong with a chain; null if nothing is. */
function verify(
  [certificate, ...others]: readonly X509Certificate[],
  roots: readonly X509Certificate[],
): string | null {
  if (certificate === undefined) return "UNABLE_TO_GET_ISSUER_CERT";
  const issuer = [...roots, ...others].find((one) => isIssuedBy(certificate, one));
  if (issuer === undefined) return "UNABLE_TO_VERIFY_LEAF_SIGNATURE";
  const rest = others.filter((one) => one !== issuer);
  const above = roots.includes(issuer) ? checkDates(issuer) : verify([issuer, ...rest], roots);
  return above ?? checkDates(certificate);
}

function checkDates({ validFromDate, validToDate }: X509Certificate): string | null {
  if (wallMs() < validFromDate.getTime()) return "CERT_NOT_YET_VALID";
  return wallMs() > validToDate.getTime() ? "CERT_HAS_EXPIRED" : null;
}

export const tls: object = {
  TLSSocket,
  rootCertificates: [],
  getCACertificates: () => [],
  setDefaultCACertificates: () => {},
  checkServerIdentity: () => undefined,
  createSecureContext: (options: TlsOptions = {}) => options,
  connect: (options: TlsOptions & ConnectOptions) => new TLSSocket(options, false).connect(options),
  createServer: (options: TlsOptions, accept: (socket: Socket) => void) =>
    new TlsServer(options).on("secureConnection", accept),
};
