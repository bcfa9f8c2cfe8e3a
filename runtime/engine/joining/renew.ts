/**
 * Renews a node's certificate, and updates its trusted authorities. A succession is the replacement of one authority by another.
 * The key stays, so that peers need no new credential. Only under a new authority does it change, since peers keep one credential
 * for each key.
 */
import {
  createPrivateKey,
  createPublicKey,
  generateKeyPairSync,
  type KeyObject,
  type X509Certificate,
} from "node:crypto";
import { existsSync, readFileSync, realpathSync, renameSync, rmSync } from "node:fs";
import type { NodeConfig, TlsFiles } from "../config/node-config.ts";
import { readAuthority, readTls } from "../config/tls-files.ts";
import { latestEditions, rootOf, rootOfNode } from "../security/authority.ts";
import {
  backdatedMs,
  expiryWarningMs,
  isValidAt,
  parseCertificate,
  parseCertificates,
  readCertificate,
  renewalDueMs,
} from "../security/certificate-info.ts";
import type { Succession } from "../security/rulings.ts";
import { replaceFile } from "../store/file/sync.ts";
import { Credentials } from "../transport/credentials.ts";
import type { TransportTls } from "../transport/transport.ts";
import { askAuthorities, askIssuer, type Search } from "./ask-issuer.ts";
import { JoinError, renewedSchema } from "./messages.ts";
import { formerKeyFileOf, isIssuing, ownAuthority } from "./own-authority.ts";
import { type JoinToken, pinOf } from "./token.ts";
import { certificateMode } from "../store/file/private-files.ts";

export interface Circumstances {
  /** Where members may be. */
  readonly contacts: readonly string[];
  readonly successions: readonly Succession[];
  /** For a certificate that expired too long ago. */
  readonly token?: JoinToken;
  /** Called before an issuer renews its own certificate, if that was made by hand. */
  readonly keepName?: (certificate: X509Certificate) => Promise<void>;
  readonly isRevoked?: (name: string) => boolean;
}

/** When the certificate must be renewed, in ms since 1970. */
export function dueMsOf(
  config: NodeConfig,
  successions: readonly Succession[],
  nowMs: number,
): number {
  const tls = readTls(config.gossip.tls as TlsFiles);
  const info = readCertificate(tls.cert);
  const authority = ownAuthority(config);
  const succession = successionOf(tls, successions);
  // The issuer with the new key moves last, since members that have not moved could not verify it.
  const mustMove = succession !== undefined && (succession.isFinished || authority === null);
  const hasOtherRole = info.role !== (authority === null ? "member" : "issuer");
  // A start in the future comes from a clock that was wrong.
  return mustMove || hasOtherRole || nowMs < info.notBeforeMs ? nowMs : renewalDueMs(info);
}

/** Gives up the key of an authority that is being replaced, and the trust in one that was. @returns whether `ca_file` changed */
export function retireAuthorities(config: NodeConfig, successions: readonly Succession[]): boolean {
  if (successions.length === 0) return false;
  const { issuer, gossip } = config;
  const root = ownAuthority(config)?.root;
  if (issuer && successions.some(({ from }) => from === root))
    renameSync(issuer.keyFile, formerKeyFileOf(issuer.keyFile));
  const files = gossip.tls as TlsFiles;
  const tls = readTls(files);
  const ended = successions.filter(
    ({ from, isFinished }) => isFinished && from !== rootOfNode(tls),
  );
  const all = parseCertificates(tls.ca);
  const kept = all.filter((one) => !ended.some(({ from }) => from === rootOf([one], all)));
  if (kept.length === all.length) return false;
  replaceFile(realpathSync(files.caFile), kept.join(""), certificateMode);
  if (issuer && isIssuing(config)) rmSync(formerKeyFileOf(issuer.keyFile), { force: true });
  return true;
}

/** Gets a new certificate and replaces the files. An issuer signs its own. @throws JoinError, or an error about the files */
export async function renew(config: NodeConfig, circumstances: Circumstances): Promise<void> {
  const { contacts, successions, token, isRevoked } = circumstances;
  const files = config.gossip.tls as TlsFiles;
  const tls = readTls(files);
  const { cluster, role } = readCertificate(tls.cert);
  const known = parseCertificates(tls.ca);
  const succession = successionOf(tls, successions);
  const search = {
    addresses: [...contacts, ...config.gossip.bootstrap],
    pins: known.map((one) => pinOf(one, cluster)),
    known,
    issuer: token?.issuer ?? succession?.issuer,
    isRevoked,
  };
  if (isIssuing(config)) {
    if (role === null) await circumstances.keepName?.(parseCertificate(tls.cert));
    return await renewAsIssuer(config, search, succession);
  }
  const ask = (nextKey?: string) =>
    askIssuer(search, tls, { type: "renew", secret: token?.secret, nextKey }, renewedSchema);
  const { cert, ca } = await ask().catch((error: unknown) => {
    if (!(error instanceof JoinError) || error.code !== "rekey") throw error;
    return ask(nextKeyOf(files).export({ type: "spki", format: "pem" }));
  });
  checkClock(cert);
  install(files, cert, latestEditions(parseCertificates(ca), known, Date.now()).join(""));
}

/** @param cert just received from an issuer @throws JoinError */
export function checkClock(cert: string): void {
  const info = readCertificate(cert);
  const nowMs = Date.now();
  if (info.notBeforeMs <= nowMs && nowMs <= renewalDueMs(info) + backdatedMs) return;
  throw new JoinError(
    "unavailable",
    "the clocks of this host and the issuer differ by more than an hour; correct the wrong one",
  );
}

async function renewAsIssuer(
  config: NodeConfig,
  search: Search,
  succession: Succession | undefined,
): Promise<void> {
  const files = config.gossip.tls as TlsFiles;
  const { keyFile, lifetimeMs } = config.issuer as NonNullable<NodeConfig["issuer"]>;
  // The authority may have been extended on another issuer. Asking may take seconds, so it waits until the end is near.
  const soonMs = Date.now() + expiryWarningMs + 2 * lifetimeMs;
  if (readAuthority(files, keyFile).path.some((one) => !isValidAt(one, soonMs))) {
    const offered = await askAuthorities(search);
    installAuthorities(
      files,
      latestEditions(parseCertificates(readTls(files).ca), offered, Date.now()).join(""),
    );
  }
  const tls = readTls(files);
  const isMoving = succession?.isFinished === true;
  const authority = readAuthority(
    files,
    succession?.isFinished === false ? formerKeyFileOf(keyFile) : keyFile,
  );
  if (!isMoving && authority.root !== rootOfNode(tls))
    throw new JoinError(
      "refused",
      "the certificate is not from the authority of issuer.key_file; see patina tls replace-authority",
    );
  const { issueCertificate } = await import("../security/certificates.ts");
  const cert = await issueCertificate(authority, {
    ...readCertificate(tls.cert),
    role: "issuer",
    publicKey: isMoving ? nextKeyOf(files) : parseCertificate(tls.cert).publicKey,
    nowMs: Date.now(),
    lifetimeMs,
  });
  install(files, cert, readTls(files).ca);
}

function successionOf(
  tls: TransportTls,
  successions: readonly Succession[],
): Succession | undefined {
  return successions.find(({ from }) => from === rootOfNode(tls));
}

export function nextKeyFileOf({ keyFile }: TlsFiles): string {
  return `${realpathSync(keyFile)}.next`;
}

export function newPrivateKey(): string {
  return generateKeyPairSync("ed25519").privateKey.export({ type: "pkcs8", format: "pem" });
}

/** The public key for a new authority. It is stored first, so that a second attempt asks for the same. */
function nextKeyOf(files: TlsFiles): KeyObject {
  const path = nextKeyFileOf(files);
  if (!existsSync(path)) replaceFile(path, newPrivateKey(), 0o600);
  return createPublicKey(readFileSync(path));
}

function install(files: TlsFiles, cert: string, ca: string): void {
  // Read again, since an operator may have replaced the key meanwhile.
  const key = isForNextKey(files, cert)
    ? readFileSync(nextKeyFileOf(files), "utf8")
    : readTls(files).key;
  const checked = new Credentials({ ca, cert, key }, Date.now());
  try {
    installAuthorities(files, ca);
  } catch (error) {
    // The file may be read-only. That must not keep a certificate from being renewed under the same root.
    if (rootOfNode({ ca: readTls(files).ca, cert }) === null) throw error;
  }
  replaceFile(realpathSync(files.certFile), checked.tls.cert, certificateMode);
  finishKeyChange(files);
}

function installAuthorities(files: TlsFiles, ca: string): void {
  if (parseCertificates(ca).join("") !== parseCertificates(readTls(files).ca).join(""))
    replaceFile(realpathSync(files.caFile), ca, certificateMode);
}

/** Moves the new key into place once its certificate is. A crash can come between the two, so call this at every start too. */
export function finishKeyChange(files: TlsFiles): void {
  if (isForNextKey(files, readTls(files).cert))
    renameSync(nextKeyFileOf(files), realpathSync(files.keyFile));
}

function isForNextKey(files: TlsFiles, cert: string): boolean {
  const path = nextKeyFileOf(files);
  return (
    existsSync(path) && parseCertificate(cert).checkPrivateKey(createPrivateKey(readFileSync(path)))
  );
}
