/** What `patina agent` does before the node starts: it founds or joins a cluster, or renews an expired certificate. */
import { createPrivateKey } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { isIP } from "node:net";
import { dirname, join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { plural } from "../../base/plural.ts";
import { ConfigErrors } from "../../engine/config/config-error.ts";
import { readDecrees } from "../../engine/config/decree-file.ts";
import { gatherConfig, type LoadedConfig, usualFiles } from "../../engine/config/load-config.ts";
import { pathOf } from "../../engine/config/member-files.ts";
import type { NodeConfig, TlsFiles } from "../../engine/config/node-config.ts";
import { readTls } from "../../engine/config/tls-files.ts";
import { Contacts } from "../../engine/joining/contacts.ts";
import { JoinError, joinAgainHint } from "../../engine/joining/messages.ts";
import { isIssuing } from "../../engine/joining/own-authority.ts";
import { finishKeyChange, renew, retireAuthorities } from "../../engine/joining/renew.ts";
import { type JoinToken, parseToken, pinOf } from "../../engine/joining/token.ts";
import {
  CertificateError,
  parseCertificates,
  readCertificate,
} from "../../engine/security/certificate-info.ts";
import { subjectOfName, successionsIn } from "../../engine/security/rulings.ts";
import { makeFolder } from "../../engine/store/file/sync.ts";
import { formatHostPort, parseHostPort } from "../../engine/transport/address.ts";
import { refuseIfLeft } from "../../node/left-mark.ts";
import { asCliError, configOf, sourcesOf } from "../common/config-source.ts";
import { CliError, exitCodes, fileError, usageError } from "../common/exit-codes.ts";
import type { ConfigFlags } from "../common/options.ts";
import type { Terminal } from "../common/terminal.ts";
import { readTextFile } from "../tls/tls-files.ts";
import { type StartCommand, TakenFolderError, takenFolderRemedies } from "./taken-folder.ts";
import { nodeFolderMode } from "../../engine/store/file/private-files.ts";
import { defaultUses } from "./join-token-command.ts";

export interface StartFlags extends ConfigFlags {
  readonly init?: true;
  readonly join?: string;
  readonly token?: string;
  readonly tokenFile?: string;
  readonly tokenUses?: number;
  readonly name?: string;
  readonly cluster?: string;
  readonly dir?: string;
}

interface Prepared<Flags> {
  /** The given flags, with `--name` and `--join` also turned into `--set` settings. */
  readonly flags: Flags;
  readonly loaded: LoadedConfig;
  /** Call once the node listens. If this start founded the cluster, it prints how other hosts can join. */
  readonly started: (address: string) => void;
}

const defaultPort = 8787;
/** Hosts may start before their issuer does. */
const joinPatienceMs = 30_000;
/** A certificate with less time left might expire while the node starts. */
const startMarginMs = 60_000;
const retryMs = 2000;

/** @throws CliError */
export async function prepare<Flags extends StartFlags>(
  given: Flags,
  command: StartCommand,
  terminal: Terminal,
): Promise<Prepared<Flags>> {
  // The first process of a container ignores signals that it does not handle.
  const stop = (): never =>
    process.exit(command === "agent" ? exitCodes.ok : exitCodes.interrupted);
  process.on("SIGTERM", stop).on("SIGINT", stop);
  try {
    return await prepareFolder(given, command, terminal);
  } catch (error) {
    if (error instanceof TakenFolderError)
      throw usageError(`${error.message}; ${takenFolderRemedies[command]}`);
    if (error instanceof JoinError)
      throw new CliError(
        exitCodes[error.code === "unavailable" ? "unreachable" : "unauthorized"],
        error.message,
      );
    if (error instanceof CertificateError)
      throw new CliError(exitCodes.configuration, error.message);
    const { path } = error as NodeJS.ErrnoException;
    throw path === undefined ? asCliError(error) : fileError(`cannot use ${path}`, error);
  } finally {
    process.off("SIGTERM", stop).off("SIGINT", stop);
  }
}

async function prepareFolder<Flags extends StartFlags>(
  given: Flags,
  command: StartCommand,
  terminal: Terminal,
): Promise<Prepared<Flags>> {
  const bootstrapNodes = given.join?.split(",").map(bootstrapAddressOf) ?? [];
  const token = tokenSource(given);
  const tokenFile = resolve(given.tokenFile ?? join(given.dir ?? ".", "join.token"));
  if (given.tokenUses !== undefined && given.init !== true)
    throw usageError(
      "--token-uses needs --init; for a later token, use patina join-token create --uses",
    );
  const uses = given.tokenUses ?? defaultUses;
  if (given.dir !== undefined) {
    makeFolder(given.dir, nodeFolderMode);
    process.chdir(given.dir);
  }
  const set = [...(given.set ?? []), ...(given.name === undefined ? [] : [`name=${given.name}`])];
  const flags = { ...given, set };
  let firstToken: string | null = null;
  if (given.init === true || bootstrapNodes.length > 0) {
    const sources = { ...sourcesOf(flags), usualFiles };
    if (gatherConfig(sources, new ConfigErrors()).config.gossip.tls === null) {
      const { foundCluster, joinCluster } = await import("./first-start.ts");
      if (given.init === true)
        firstToken = await foundCluster(
          sources,
          given.cluster,
          { file: tokenFile, uses },
          terminal,
        );
      else
        await repeat(joinPatienceMs, terminal, () =>
          joinCluster(sources, bootstrapNodes, token(), terminal),
        );
    }
    if (bootstrapNodes.length > 0)
      set.push(
        `gossip.bootstrap=${[...new Set([...bootstrapNodes, ...configOf(flags).config.gossip.bootstrap])].join()}`,
      );
  }
  const loaded = configOf(flags);
  const { config } = loaded;
  // Check this before the certificate is renewed, because a renewal may wait for ever.
  refuseIfLeft(config.db.path);
  if (config.gossip.tls === null && existsSync(pathOf("restored", config.db.path)))
    terminal.complain(
      "this database was restored from a cluster with certificates, but the node starts without them and without that cluster's API tokens; to recover the cluster, stop the node and add --init or --join",
    );
  await checkCertificate(config, given, token, terminal);
  const foreign = bootstrapNodes.length > 0 ? whyTokenIsForeign(config, token) : null;
  if (foreign !== null) {
    // After the authority is replaced, a member's command line may still hold its first token.
    const { bootstrap } = configOf(given).config.gossip;
    const isRepeated =
      command === "agent" ||
      bootstrapNodes.every((bootstrapNode) => bootstrap.includes(bootstrapNode));
    if (!isRepeated) throw new TakenFolderError(foreign);
    terminal.complain(`the join token is ignored: ${foreign}; ${takenFolderRemedies[command]}`);
  }
  return {
    flags,
    loaded,
    started: (address) => {
      if (firstToken === null) return;
      // Anything but a terminal is likely to be a log.
      const shown = process.stderr.isTTY ? firstToken : "TOKEN";
      terminal.talk(
        `Founded a cluster. To add a host, run there:\n\n  patina ${command} --join ${address} --token ${shown}\n\n` +
          `The token is in ${tokenFile}, and admits ${plural(uses, "host")} within a day; patina join-token create makes others.`,
      );
    },
  };
}

/** With `gossip.auto_renew`, replaces lost TLS files, and renews a certificate that is not valid or lacks the issuer's role. */
async function checkCertificate(
  config: NodeConfig,
  flags: StartFlags,
  token: () => JoinToken,
  terminal: Terminal,
): Promise<void> {
  const { tls, autoRenew } = config.gossip;
  if (tls === null || autoRenew !== true) return;
  const lost = lostFileOf(tls);
  if (lost !== null) await replaceLostFile(lost, config, flags, token, terminal);
  finishKeyChange(tls);
  const decrees = readDecrees(config.db.path);
  const successions = successionsIn(decrees);
  retireAuthorities(config, successions);
  const { name, notBeforeMs, expiresMs, role } = readCertificate(readTls(tls).cert);
  if (name !== (flags.name ?? name))
    throw new TakenFolderError(`${dirname(tls.certFile)} belongs to the member ${name}`);
  // A key that was certified by hand needs a decree (a CA-signed record) that gives it the name. Only a running node can make one.
  const needsDecree =
    role === null && decrees.some(({ subject }) => subject === subjectOfName(name));
  // A node that has become an issuer renews now, so that peers see the new role in its first handshakes.
  const isPromoted = isIssuing(config) && role !== "issuer" && !needsDecree;
  const isValidFor = (ms: number): boolean =>
    notBeforeMs <= Date.now() && Date.now() + ms < expiresMs;
  if (!isPromoted && isValidFor(startMarginMs)) return;
  const circumstances = { contacts: new Contacts(config.db.path).addresses, successions };
  await repeat(Infinity, terminal, async () => {
    try {
      await renew(config, circumstances);
    } catch (error) {
      if (isValidFor(5 * retryMs)) return;
      if (!(error instanceof JoinError) || error.code === "refused") throw error;
      if (error.code === "unavailable") {
        const hint = "if the members have moved, name an issuer with --join";
        throw new JoinError(
          error.code,
          `the certificate must be renewed first: ${error.message}; ${hint}`,
        );
      }
      if (flags.join === undefined) throw error;
      terminal.talk("The certificate expired too long ago to be renewed without a token.");
      await renew(config, { ...circumstances, token: token() });
    }
  });
}

function whyTokenIsForeign(config: NodeConfig, token: () => JoinToken): string | null {
  const { tls } = config.gossip;
  if (tls === null) return null;
  let pin: string;
  try {
    pin = token().pin;
  } catch {
    // A node that has already joined may start even if its join token is gone.
    return null;
  }
  const { ca, cert } = readTls(tls);
  const { name, cluster } = readCertificate(cert);
  if (parseCertificates(ca).some((root) => pinOf(root, cluster) === pin)) return null;
  return `${dirname(tls.certFile)} already belongs to the member ${name}, and the token is from another cluster or certificate authority`;
}

/** The first of the files that is missing or damaged. One that merely cannot be read is reported later. */
function lostFileOf({ caFile, certFile, keyFile }: TlsFiles): string | null {
  for (const path of [caFile, keyFile, certFile]) {
    try {
      (path === keyFile ? createPrivateKey : readCertificate)(readFileSync(path));
    } catch (error) {
      const { syscall, code } = error as NodeJS.ErrnoException;
      if (syscall === undefined || code === "ENOENT") return path;
    }
  }
  return null;
}

async function replaceLostFile(
  path: string,
  config: NodeConfig,
  flags: StartFlags,
  token: () => JoinToken,
  terminal: Terminal,
): Promise<void> {
  const { certifyOwnKey, joinAgain } = await import("./lost-certificate.ts");
  const lost = `${path} is missing or damaged`;
  try {
    if (flags.join === undefined)
      throw new CliError(
        exitCodes.configuration,
        `${lost}; put it back, or ${joinAgainHint(config.name)}`,
      );
    terminal.talk(`${lost}, so the node joins again.`);
    await repeat(joinPatienceMs, terminal, () => joinAgain(config, token()));
  } catch (error) {
    if (!(await certifyOwnKey(config, flags.cluster))) throw error;
    if (flags.join !== undefined) terminal.talk(`Could not join: ${(error as Error).message}`);
    terminal.talk("This issuer has made itself a new certificate.");
  }
}

/** Repeats an attempt while no issuer is available, and reports each new reason. */
async function repeat(
  patienceMs: number,
  terminal: Terminal,
  attempt: () => Promise<void>,
): Promise<void> {
  const untilMs = performance.now() + patienceMs;
  for (let said = ""; ; await sleep(retryMs * (0.5 + Math.random()))) {
    try {
      return await attempt();
    } catch (error) {
      if (
        !(error instanceof JoinError) ||
        error.code !== "unavailable" ||
        performance.now() > untilMs
      )
        throw error;
      if (error.message !== said) terminal.talk(`Waiting: ${error.message}`);
      said = error.message;
    }
  }
}

/** Reads the token on demand, since a node that has already joined needs none. */
function tokenSource({
  token,
  tokenFile,
  join: bootstrapNodes,
  init,
}: StartFlags): () => JoinToken {
  if ((token ?? tokenFile) !== undefined && bootstrapNodes === undefined && init !== true)
    throw usageError("a token needs --join ADDRESS");
  if (tokenFile?.startsWith("patina_join_"))
    throw usageError("--token-file takes a file; use --token");
  const [file, inherited] = [tokenFile && resolve(tokenFile), process.env["PATINA_JOIN_TOKEN"]];
  // Hide the token from the programs that health checks run, which inherit the environment.
  delete process.env["PATINA_JOIN_TOKEN"];
  let text = token;
  return () => {
    text ??= file ? readTextFile(file, "--token-file") : inherited;
    if (text) return parseToken(text);
    throw usageError(
      "--join needs a token from patina join-token create: give --token, --token-file or PATINA_JOIN_TOKEN",
    );
  };
}

function bootstrapAddressOf(text: string): string {
  const bare = isIP(text) === 6 ? formatHostPort(text, defaultPort) : `${text}:${defaultPort}`;
  const bootstrapNode = [text, bare].find((one) => parseHostPort(one) !== null);
  // The text is not shown, since it may be a misplaced token.
  if (bootstrapNode === undefined || text.startsWith("patina_"))
    throw usageError("--join takes HOST or HOST:PORT, such as 10.0.0.1:8787");
  return bootstrapNode;
}
