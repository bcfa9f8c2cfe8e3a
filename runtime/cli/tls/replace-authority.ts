/**
 * `patina tls replace-authority`: moves the cluster to a new certificate authority (CA). A first decree (a statement that the CA
 * signs for all members) makes every member renew its certificate under the new CA, while all trust both. A second decree ends the
 * trust in the former CA. The issuer's files record the progress, so an interrupted command can be repeated.
 */
import { createPublicKey } from "node:crypto";
import { existsSync, statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { closing } from "../../base/closing.ts";
import type { PatinaClient } from "../../client/client.ts";
import type { NodeConfig, TlsFiles } from "../../engine/config/node-config.ts";
import { readAuthority, readTls } from "../../engine/config/tls-files.ts";
import { askNames } from "../../engine/joining/ask-issuer.ts";
import { IssuerRecords } from "../../engine/joining/issuer-records.ts";
import { formerKeyFileOf, isIssuing } from "../../engine/joining/own-authority.ts";
import { newPrivateKey, nextKeyFileOf } from "../../engine/joining/renew.ts";
import { pinOf } from "../../engine/joining/token.ts";
import {
  type Authority,
  openAuthority,
  rootOf,
  rootOfNode,
} from "../../engine/security/authority.ts";
import {
  CertificateError,
  keyHashOf,
  parseCertificates,
  readCertificate,
} from "../../engine/security/certificate-info.ts";
import { checkAuthority, makeLastingAuthority } from "../../engine/security/certificates.ts";
import {
  authorityReplaced,
  nameGiven,
  type Succession,
  subjectOfName,
  successionsIn,
} from "../../engine/security/rulings.ts";
import { asCliError, runningConfigOf } from "../common/config-source.ts";
import { publish } from "../common/decrees.ts";
import { CliError, type ExitCode, exitCodes, usageError } from "../common/exit-codes.ts";
import { type NodeFlags, withNode } from "../common/find-node.ts";
import { keepOwner } from "../common/replaced-file.ts";
import type { Terminal } from "../common/terminal.ts";
import { readTextFile, writeFiles } from "./tls-files.ts";

export interface ReplaceFlags extends NodeFlags {
  readonly dir?: string;
  readonly force?: true;
}

interface OwnFiles {
  readonly tls: TlsFiles;
  readonly keyFile: string;
  readonly dbPath: string;
}

const patienceMs = 30_000;
const pollMs = 500;

/** @throws CliError */
export async function replaceAuthorityCommand(
  flags: ReplaceFlags,
  terminal: Terminal,
): Promise<ExitCode> {
  const files = ownFilesOf(runningConfigOf(flags).config);
  const { moved, behind } = await withNode(flags, (client) => replace(client, files, flags)).catch(
    (error: unknown) => {
      throw error instanceof CertificateError ? usageError(error.message) : asCliError(error);
    },
  );
  terminal.print(
    flags.json === true
      ? JSON.stringify({ moved, shut_out: behind })
      : `replaced the authority; its members are ${moved.join(", ")}`,
  );
  if (behind.length > 0) terminal.talk(`These must join again: ${behind.join(", ")}.`);
  terminal.talk(
    `This is now the only issuer. Keep a copy of ${files.keyFile} and ${files.tls.caFile}, and make new join tokens.`,
  );
  return exitCodes.ok;
}

function ownFilesOf(config: NodeConfig): OwnFiles {
  const { issuer, gossip, db } = config;
  if (!issuer || gossip.tls === null || !isIssuing(config))
    throw usageError(
      "this node is not an issuer: run the command on one, in its folder or with -c",
    );
  return { tls: gossip.tls, keyFile: issuer.keyFile, dbPath: db.path };
}

async function replace(client: PatinaClient, files: OwnFiles, flags: ReplaceFlags) {
  const { decrees } = await client.decrees();
  const own = readTls(files.tls);
  const { name } = readCertificate(own.cert);
  const from = rootOfNode(own) ?? "";
  if (readAuthority(files.tls, files.keyFile).root === from)
    await addAuthority(files, flags.dir, successionsIn(decrees));
  const authority = readAuthority(files.tls, files.keyFile);
  const former = readAuthority(files.tls, formerKeyFileOf(files.keyFile));
  await client.reload();

  const nextKeyFile = nextKeyFileOf(files.tls);
  if (!existsSync(nextKeyFile)) writeKey(nextKeyFile, newPrivateKey(), files);
  const keys = [own.key, readTextFile(nextKeyFile, "the node's next key")].map((key) =>
    keyHashOf({ publicKey: createPublicKey(key) }),
  );
  const known = decrees.find(({ subject }) => subject === subjectOfName(name));
  const succession = { from, to: authority.root, issuer: name, isFinished: false };
  const unreached = await publish(client, former, [
    authorityReplaced(succession),
    nameGiven(name, keys, Date.now(), known),
  ]);

  const { moved, waiting } = await awaitMoves(client, authority, files);
  const behind = [...new Set([...waiting, ...unreached])].filter((one) => !moved.includes(one));
  if (behind.length > 0 && flags.force !== true)
    throw new CliError(
      exitCodes.failure,
      `both authorities are still trusted, since these members have no new certificate: ${behind.join(", ")}; start, repair or upgrade them and repeat the command, or shut them out with --force`,
    );

  await publish(client, authority, [authorityReplaced({ ...succession, isFinished: true })]);
  if (!(await within(() => !existsSync(formerKeyFileOf(files.keyFile)))))
    throw new CliError(
      exitCodes.timeout,
      "this node still trusts the former authority; see its log",
    );
  return { moved, behind };
}

/**
 * Waits for the running members to present their new certificates. It is not enough that a certificate was issued: the member may
 * have crashed or failed to store it, and would be cut off when the others stop trusting the former authority.
 */
async function awaitMoves(client: PatinaClient, authority: Authority, files: OwnFiles) {
  const { name: issuer, cluster } = readCertificate(readTls(files.tls).cert);
  const trust = { known: authority.path, pins: authority.path.map((one) => pinOf(one, cluster)) };
  const moved = new Set([issuer]);
  const waiting = new Set<string>();
  await within(async () => {
    const certified = certifiedUnder(authority.root, files);
    const addresses: string[] = [];
    for (const { name, state, addr } of await client.members()) {
      // A suspect member may have taken the decree, and only be slow.
      if (moved.has(name) || (state !== "alive" && state !== "suspect")) continue;
      waiting.add(name);
      if (certified.includes(name)) addresses.push(addr);
    }
    for (const name of await askNames({ ...trust, addresses })) {
      moved.add(name);
      waiting.delete(name);
    }
    return waiting.size === 0;
  });
  moved.delete(issuer);
  return { moved: [issuer, ...[...moved].sort()], waiting };
}

/** Trusts the new authority beside the former one, and issues under it. */
async function addAuthority(
  files: OwnFiles,
  dir: string | undefined,
  earlier: readonly Succession[],
): Promise<void> {
  const own = readTls(files.tls);
  const hint = "--dir needs both ca.pem and ca.key";
  const { cert, key } =
    dir === undefined
      ? await makeLastingAuthority(readCertificate(own.cert).cluster, Date.now())
      : {
          cert: readTextFile(join(dir, "ca.pem"), hint),
          key: readTextFile(join(dir, "ca.key"), hint),
        };
  const authority = openAuthority(cert, key);
  checkAuthority(authority, Date.now());
  if (authority.root === rootOfNode(own))
    throw usageError(
      "the new authority has the same root; put its files in place of ca.pem and ca.key on each issuer, and run patina reload",
    );
  if (earlier.some(({ from }) => from === authority.root))
    throw usageError("that authority was replaced before, and cannot return");
  writeKey(formerKeyFileOf(files.keyFile), readTextFile(files.keyFile, "issuer.key_file"), files);
  const both = [...parseCertificates(own.ca), ...authority.path].join("");
  writeFiles(
    [
      { path: files.tls.caFile, text: both, secret: false },
      { path: files.keyFile, text: key, secret: true },
    ],
    true,
    "",
  );
}

/** Gives the key the owner of the node's own key, because root may run the command for a node that runs as another user. */
function writeKey(path: string, text: string, { tls }: OwnFiles): void {
  writeFiles([{ path, text, secret: true }], true, "");
  keepOwner(statSync(tls.keyFile), path);
}

function certifiedUnder(root: string, { tls, dbPath }: OwnFiles): string[] {
  const authorities = parseCertificates(readTls(tls).ca);
  using records = closing(new IssuerRecords(dbPath));
  return records
    .holders()
    .filter(({ cert }) => rootOf(parseCertificates(cert), authorities) === root)
    .map(({ name }) => name);
}

/** Polls `isDone` for up to `patienceMs`. Pauses once more at the end, so that a node has time to load files that just changed. */
async function within(isDone: () => boolean | Promise<boolean>): Promise<boolean> {
  for (const untilMs = performance.now() + patienceMs; performance.now() < untilMs; ) {
    const wasDone = await isDone();
    await sleep(pollMs);
    if (wasDone) return true;
  }
  return false;
}
