/** `patina tls`: the cluster's authority and the nodes' certificates as files in one folder. */
import { existsSync, readFileSync } from "node:fs";
import { isIP } from "node:net";
import { basename, dirname, join, resolve } from "node:path";
import { unlessThrown } from "../../../core/base/unless-thrown.ts";
import { type ReloadOutcome, runningPid } from "../../node/pid-file.ts";
import { addressRefusal } from "../../engine/transport/credentials.ts";
import {
  CertificateError,
  intermediatesIn,
  parseCertificate,
  parseCertificates,
  readCertificate,
  refusalOf,
} from "../../engine/security/certificate-info.ts";
import { makeAuthority, makeNodeCertificate } from "../../engine/security/certificates.ts";
import type { KeyAndCertificate } from "../../engine/security/certificates.ts";
import { runningConfigOf } from "../common/config-source.ts";
import { CliError, type ExitCode, exitCodes, usageError } from "../common/exit-codes.ts";
import { ignoreInGit, isInRepository } from "../common/git-ignore.ts";
import type { Terminal } from "../common/terminal.ts";
import { reloadBySignal } from "../common/reload-by-signal.ts";
import { ownerWarning } from "../common/replaced-file.ts";
import { readTextFile, writeFiles } from "./tls-files.ts";

/** Where systemd puts the credentials of a system service, and of a user's. */
const credentialsFolder = /^\/run\/(?:user\/\d+\/)?credentials\//;
const copiesHint =
  "the node reads copies made by systemd (LoadCredential=); run systemctl reload patina " +
  "(systemd 260 or later) or systemctl restart patina to update them";

interface Paths {
  readonly cert: string;
  readonly key: string;
}

interface TlsFlags {
  readonly dir: string;
  readonly days?: number;
  readonly json?: true;
}

export interface InitFlags extends TlsFlags {
  readonly cluster: string;
  readonly force?: true;
}

export interface NodeFlags extends TlsFlags {
  readonly name: string;
  readonly address: string;
  readonly force?: true;
}

export interface RotateFlags extends TlsFlags {
  readonly name: string;
  readonly address?: string;
  readonly config?: string;
}

export async function tlsInit(flags: InitFlags, terminal: Terminal): Promise<ExitCode> {
  const made = await withUsageErrors(() =>
    makeAuthority({ cluster: flags.cluster, nowMs: Date.now(), days: flags.days }),
  );
  const cert = join(flags.dir, "ca.pem");
  const key = join(flags.dir, "ca.key");
  // Write the key first: a certificate must never exist without its key.
  write(
    terminal,
    { cert, key },
    made,
    flags.force === true,
    "--force replaces it, but nodes with old and new certificates cannot connect to each other",
  );
  report(flags, terminal, { cert, key }, made);
  terminal.talk(
    "Copy ca.pem to every node. Keep ca.key off the nodes: anyone who has it can issue node " +
      "certificates.",
  );

  return exitCodes.ok;
}

export async function tlsNode(flags: NodeFlags, terminal: Terminal): Promise<ExitCode> {
  const made = await makeNode(flags, hostsOf(flags.address));
  const { cert, key } = pathsOf(flags);
  write(
    terminal,
    { cert, key },
    made,
    flags.force === true,
    'use "patina tls rotate" for a new one, or --force',
  );
  report(flags, terminal, { cert, key }, made);
  terminal.talk(
    [
      "In the node's configuration:",
      "  [gossip.tls]",
      ...[
        ["ca_file", join(flags.dir, "ca.pem")],
        ["cert_file", cert],
        ["key_file", key],
      ].map(([field, path]) => `  ${field} = ${JSON.stringify(path)}`),
    ].join("\n"),
  );
  return exitCodes.ok;
}

export async function tlsRotate(flags: RotateFlags, terminal: Terminal): Promise<ExitCode> {
  const paths = pathsOf(flags);
  const old = await withUsageErrors(async () =>
    readCertificate(readTextFile(paths.cert, 'create it with "patina tls node"')),
  );
  const node = flags.config === undefined ? null : configuredNode(flags, flags.config);
  const hosts = flags.address === undefined ? old.hosts : hostsOf(flags.address);
  const made = await makeNode(flags, hosts);
  const places = [paths];
  if (node !== null) {
    const refusal = addressRefusal(parseCertificate(made.cert), node.advertised);
    if (refusal !== null) throw usageError(`peers would reject the node: ${refusal}`);
    await withUsageErrors(async () => checkAuthority(made.cert, node.ca));
    const own = node.copied ? originalsOf(node, flags.config ?? "") : node;
    if (own !== null && (resolve(paths.cert) !== own.cert || resolve(paths.key) !== own.key))
      places.push(own);
  }
  for (const place of places) write(terminal, place, made, true, "");
  const pid = node === null ? null : runningPid(node.db);
  const taken =
    node === null || pid === null || node.copied ? null : await askToReload(node.db, pid);
  report(flags, terminal, paths, made, node === null ? {} : { pid, changes: taken?.changes ?? [] });
  if (node?.copied === true && pid !== null) throw oldFilesInUse(pid, copiesHint);
  if (pid !== null) terminal.talk(`The running node (process ${pid}) has loaded the new files.`);
  else if (node !== null)
    terminal.talk("The node is not running; it will use the new files when it starts.");
  else terminal.talk("A running node loads the new files on reload (patina reload or SIGHUP).");
  return exitCodes.ok;
}

/**
 * Makes a running node reload, and waits for the result.
 * @throws CliError if the node does not accept the new files.
 */
async function askToReload(db: string, pid: number): Promise<ReloadOutcome> {
  const outcome = await reloadBySignal(db, pid);
  const refused = outcome.changes.find((change) => change.startsWith("certificates: refused"));
  const why = outcome.error ?? refused?.replace("certificates: refused: ", "") ?? null;
  if (why !== null) throw oldFilesInUse(pid, why);
  return outcome;
}

function oldFilesInUse(pid: number, why: string): CliError {
  return new CliError(
    exitCodes.failure,
    `the new files are in place, but the node (process ${pid}) still uses the old ones: ${why}`,
  );
}

/** Reads the node's paths from the given configuration. @throws CliError if it has no TLS or is another node's */
function configuredNode(
  flags: RotateFlags,
  config: string,
): {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
  readonly db: string;
  readonly advertised: string;
  /** Whether the files are read-only copies that systemd made for the node (LoadCredential=). */
  readonly copied: boolean;
} {
  const { gossip, db } = runningConfigOf({ config }).config;
  if (gossip.tls === null) {
    throw usageError(`${config}: no [gossip.tls] section, so there are no files to replace`);
  }
  const { caFile: ca, certFile: cert, keyFile: key } = gossip.tls;
  // A certificate that is missing or broken should be replaced anyway.
  const there = unlessThrown(() => readCertificate(readFileSync(cert)).name, null);
  if (there !== null && there !== flags.name) {
    throw usageError(`${config} is the configuration of the node ${there}, not of ${flags.name}`);
  }
  const advertised = gossip.externalAddr ?? gossip.addr;
  return { ca, cert, key, db: db.path, advertised, copied: credentialsFolder.test(cert) };
}

/** The originals next to the configuration, from which systemd makes its copies; null if missing. */
function originalsOf(copies: Paths, config: string): Paths | null {
  const beside = (path: string): string => join(dirname(resolve(config)), basename(path));
  const originals = { cert: beside(copies.cert), key: beside(copies.key) };
  return existsSync(originals.cert) && existsSync(originals.key) ? originals : null;
}

/** @throws CertificateError if the node's configured authority does not vouch for the new certificate. */
function checkAuthority(cert: string, caFile: string): void {
  const text = readTextFile(caFile, "the file is the node's ca_file");
  const why = refusalOf(
    parseCertificate(cert),
    parseCertificates(text),
    Date.now(),
    intermediatesIn(cert),
  );
  if (why !== null) throw new CertificateError(`peers would reject the node: ${why}`);
}

function pathsOf(flags: NodeFlags | RotateFlags): Paths {
  if (flags.name === "ca") {
    throw usageError('a node cannot be called "ca": ca.pem and ca.key are the authority\'s');
  }
  return { cert: join(flags.dir, `${flags.name}.pem`), key: join(flags.dir, `${flags.name}.key`) };
}

function makeNode(
  flags: NodeFlags | RotateFlags,
  hosts: readonly string[],
): Promise<KeyAndCertificate> {
  const hint = 'create the authority with "patina tls init"';
  const authority = {
    cert: readTextFile(join(flags.dir, "ca.pem"), hint),
    key: readTextFile(join(flags.dir, "ca.key"), hint),
  };
  return withUsageErrors(() =>
    makeNodeCertificate({
      authority,
      name: flags.name,
      hosts,
      nowMs: Date.now(),
      days: flags.days,
    }),
  );
}

/** "10.0.0.1,[2001:db8::1],seed.example.org" */
function hostsOf(text: string): string[] {
  const hosts = text
    .split(",")
    .map((host) => host.trim().replace(/^\[(.*)\]$/, "$1"))
    .filter((host) => host !== "");
  const port = hosts.find((host) => isIP(host) === 0 && /:\d+$/.test(host));
  if (port !== undefined) {
    throw usageError(
      `--address takes hosts without a port: ${port.replace(/:\d+$/, "")}, not ${port}`,
    );
  }
  return [...new Set(hosts)];
}

function write(
  terminal: Terminal,
  { cert, key }: Paths,
  made: KeyAndCertificate,
  replace: boolean,
  hint: string,
): void {
  const disowned = writeFiles(
    [
      { path: key, text: made.key, secret: true },
      { path: cert, text: made.cert, secret: false },
    ],
    replace,
    hint,
  );
  for (const path of disowned) terminal.complain(ownerWarning(path));
  if (isInRepository(dirname(key))) ignoreInGit(dirname(key), ["*.key"], terminal);
}

function report(
  flags: TlsFlags,
  terminal: Terminal,
  { cert, key }: Paths,
  made: KeyAndCertificate,
  more: { readonly pid?: number | null; readonly changes?: readonly string[] } = {},
): void {
  const info = readCertificate(made.cert);
  const expires = new Date(info.expiresMs).toISOString();
  if (flags.json) {
    const { name, cluster, hosts: addresses, fingerprint } = info;
    terminal.print(
      JSON.stringify({ name, cluster, addresses, cert, key, expires, fingerprint, ...more }),
    );
    return;
  }
  terminal.print(cert);
  terminal.print(key);
  terminal.talk(
    `${info.isAuthority ? "The authority" : info.name} of the cluster ${info.cluster} is valid until ${expires.slice(0, 10)}.`,
  );
}

/** Reports certificate errors as usage errors, because the user has to fix them. */
async function withUsageErrors<T>(make: () => Promise<T>): Promise<T> {
  try {
    return await make();
  } catch (error) {
    if (error instanceof CertificateError) throw usageError(error.message);
    throw error;
  }
}
