/** A member whose certificate is missing or damaged gets another, and keeps its database and settings. */
import { createPublicKey } from "node:crypto";
import { existsSync, readFileSync, renameSync, rmSync } from "node:fs";
import { unlessThrown } from "../../../core/base/unless-thrown.ts";
import type { NodeConfig, TlsFiles } from "../../engine/config/node-config.ts";
import { askIssuer } from "../../engine/joining/ask-issuer.ts";
import { welcomeSchema } from "../../engine/joining/messages.ts";
import { formerKeyFileOf, ownAuthority } from "../../engine/joining/own-authority.ts";
import { checkClock } from "../../engine/joining/renew.ts";
import type { JoinToken } from "../../engine/joining/token.ts";
import {
  issueCertificate,
  type KeyAndCertificate,
  makeApplicant,
} from "../../engine/security/certificates.ts";
import { writeFiles } from "../tls/tls-files.ts";
import { defaultCluster } from "./first-start.ts";
import { clusterNameIn } from "./restore-note.ts";

/** Joins again, with a new key. @throws JoinError */
export async function joinAgain(
  { name, gossip, issuer }: NodeConfig,
  token: JoinToken,
): Promise<void> {
  const { caFile, certFile, keyFile } = gossip.tls as TlsFiles;
  // A second attempt with the same key takes no second use of the token.
  const applicantFile = `${keyFile}.joining`;
  if (!existsSync(applicantFile))
    write(applicantFile, JSON.stringify(await makeApplicant(Date.now())), true);
  const own = JSON.parse(readFileSync(applicantFile, "utf8")) as KeyAndCertificate;
  const search = { addresses: gossip.bootstrap, pins: [token.pin], issuer: token.issuer };
  const request = { type: "join", secret: token.secret, name, isChosen: true } as const;
  const { ca, cert, authorityKey } = await askIssuer(search, own, request, welcomeSchema);
  checkClock(cert);
  if (issuer && authorityKey !== undefined) write(issuer.keyFile, authorityKey, true);
  else if (issuer && existsSync(issuer.keyFile))
    renameSync(issuer.keyFile, formerKeyFileOf(issuer.keyFile));
  write(caFile, ca, false);
  write(keyFile, own.key, true);
  write(certFile, cert, false);
  rmSync(applicantFile);
}

/**
 * An issuer certifies its own key again.
 * @param cluster the cluster's name, used if the database does not record it @returns false if the node is no issuer, or has lost
 *   its key too
 */
export async function certifyOwnKey(
  config: NodeConfig,
  cluster = defaultCluster,
): Promise<boolean> {
  const { certFile, keyFile } = config.gossip.tls as TlsFiles;
  const authority = ownAuthority(config);
  if (authority === null) return false;
  const publicKey = unlessThrown(() => createPublicKey(readFileSync(keyFile)), null);
  if (publicKey === null) return false;
  const cert = await issueCertificate(authority, {
    name: config.name,
    cluster: clusterNameIn(config.db.path) ?? cluster,
    role: "issuer",
    hosts: [],
    publicKey,
    nowMs: Date.now(),
    lifetimeMs: config.issuer?.lifetimeMs ?? 0,
  });
  write(certFile, cert, false);
  return true;
}

function write(path: string, text: string, secret: boolean): void {
  writeFiles([{ path, text, secret }], true, "");
}
