/**
 * `patina join-token`. It works on the issuer's files instead of calling the API, so that no API token can be used to get the CA's
 * key.
 */
import { existsSync } from "node:fs";
import { plural } from "../../base/plural.ts";
import { lifetimeForm, lifetimeMs, lifetimePattern } from "../../engine/config/lifetime.ts";
import type { NodeConfig, TlsFiles } from "../../engine/config/node-config.ts";
import { readAuthority, readTls } from "../../engine/config/tls-files.ts";
import {
  IssuerRecords,
  type TokenRecord,
  type TokenTerms,
} from "../../engine/joining/issuer-records.ts";
import { externalAddress } from "../../engine/joining/own-address.ts";
import { isIssuing } from "../../engine/joining/own-authority.ts";
import { formatToken, pinOf } from "../../engine/joining/token.ts";
import { checkNodeName, pathToRoot } from "../../engine/security/authority.ts";
import { parseCertificates, readCertificate } from "../../engine/security/certificate-info.ts";
import { runningConfigOf } from "../common/config-source.ts";
import { CliError, type ExitCode, exitCodes, usageError } from "../common/exit-codes.ts";
import type { ConfigFlags } from "../common/options.ts";
import type { CommonFlags } from "../common/patina-command.ts";
import type { Terminal } from "../common/terminal.ts";
import { defaultUses } from "./join-token-command.ts";

type Flags = ConfigFlags & CommonFlags;

interface CreateFlags extends Flags {
  readonly expires: string;
  readonly uses?: number;
  readonly name?: string;
  readonly issuer?: true;
}

const enabledUnit = "/etc/systemd/system/multi-user.target.wants/patina.service";

export async function createCommand(flags: CreateFlags, terminal: Terminal): Promise<ExitCode> {
  const { expires, name = null, issuer = false } = flags;
  if (!lifetimePattern.test(expires)) throw usageError(`--expires ${lifetimeForm}`);
  if (name !== null && (flags.uses ?? 1) > 1)
    throw usageError("a token with --name admits one host; remove --uses");
  const { config } = runningConfigOf(flags);
  const address = (await externalAddress(config).catch(() => "ADDRESS")) ?? config.gossip.addr;
  const made = makeJoinToken(config, {
    role: issuer ? "issuer" : "member",
    name,
    expiresMs: Date.now() + lifetimeMs(expires),
    maxUses: flags.uses ?? (issuer || name !== null ? 1 : defaultUses),
  });
  terminal.print(flags.json === true ? JSON.stringify({ ...made, address }) : made.token);
  const shown = process.stderr.isTTY ? made.token : "TOKEN";
  // The new host will probably be run like this one.
  const command = existsSync(enabledUnit) ? "setup" : "agent";
  terminal.talk(
    `Valid for ${plural(made.max_uses ?? 0, "host")} until ${made.expires}. On the new host, run:\n  patina ${command} --join ${address} --token ${shown}`,
  );
  return exitCodes.ok;
}

export async function listCommand(flags: Flags, terminal: Terminal): Promise<ExitCode> {
  const tokens = withRecords(runningConfigOf(flags).config, (records) =>
    records.tokens(Date.now()),
  ).map(describe);
  const rows = tokens.map(({ id, role, name, uses, max_uses: most, expires }) => [
    id,
    role,
    name ?? "any",
    most === null ? `${uses}` : `${uses} of ${most}`,
    expires,
  ]);
  const { formatTable } = await import("../common/table.ts");
  const lines = formatTable([["id", "role", "name", "uses", "expires"], ...rows]);
  terminal.print(flags.json === true ? JSON.stringify({ tokens }) : lines.join("\n"));
  return exitCodes.ok;
}

export function withdrawCommand(word: string, flags: Flags, terminal: Terminal): ExitCode {
  const withdrawn = withRecords(runningConfigOf(flags).config, (records) => {
    const id = records.token(word.slice(word.lastIndexOf("_") + 1))?.id ?? word;
    return records.withdraw(id) ? id : null;
  });
  if (withdrawn === null)
    throw new CliError(
      exitCodes.notFound,
      "no such token: each issuer knows only its own; see patina join-token list",
    );
  terminal.print(flags.json === true ? JSON.stringify({ withdrawn }) : `withdrew ${withdrawn}`);
  return exitCodes.ok;
}

/** @throws CliError */
export function makeJoinToken(config: NodeConfig, terms: TokenTerms) {
  return withRecords(config, (records, keyFile) => {
    if (terms.name !== null) checkNodeName(terms.name);
    const files = config.gossip.tls as TlsFiles;
    const { certificate } = readAuthority(files, keyFile);
    const { ca, cert } = readTls(files);
    const { name, cluster } = readCertificate(cert);
    // Pin the root of this issuer's own certificate, which is still the former root while the CA is being replaced.
    const path = pathToRoot(parseCertificates(cert), parseCertificates(ca));
    const secret = records.addToken(terms);
    const token = formatToken({
      issuer: name,
      pin: pinOf(path?.at(-1) ?? certificate, cluster),
      secret,
    });
    return { token, ...describe(records.token(secret) as TokenRecord) };
  });
}

function describe({ id, role, name, uses, maxUses, expiresMs }: TokenRecord) {
  return { id, role, name, uses, max_uses: maxUses, expires: new Date(expiresMs).toISOString() };
}

function withRecords<T>(
  config: NodeConfig,
  work: (records: IssuerRecords, keyFile: string) => T,
): T {
  const { issuer, db } = config;
  if (!issuer || !isIssuing(config))
    throw usageError(
      "this node is not an issuer: run the command on one, such as the first host, in its folder or with -c",
    );
  let records: IssuerRecords | undefined;
  try {
    records = new IssuerRecords(db.path);
    return work(records, issuer.keyFile);
  } catch (error) {
    const { message } = error as Error;
    throw usageError(
      records
        ? message
        : `cannot open the issuer's tokens: ${message}; run the command as root or as the node's user`,
    );
  } finally {
    records?.close();
  }
}
