/** `patina token create` and `revoke`: tokens of the API, and their lines in the configuration. */
import { chmodSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import * as v from "valibot";
import type { PatinaClient } from "../../client/client.ts";
import { runningPid } from "../../node/pid-file.ts";
import { createToken, scramVerifier } from "../../engine/rights/token.ts";
import {
  type LoadedConfig,
  loadConfig,
  type SettingInForce,
} from "../../engine/config/load-config.ts";
import type { TokenConfig } from "../../engine/config/node-config.ts";
import { syncFile, syncFolder } from "../../engine/store/file/sync.ts";
import { readText } from "../../engine/config/read-text.ts";
import {
  CliError,
  type ExitCode,
  exitCodes,
  systemReason,
  usageError,
} from "../common/exit-codes.ts";
import { keepOwner, linkTarget, ownerWarning } from "../common/replaced-file.ts";
import { withNode } from "../common/find-node.ts";
import type { Terminal } from "../common/terminal.ts";
import { asCliError, sourcesOf } from "../common/config-source.ts";
import { orOfRunningNode } from "../common/running-settings.ts";
import {
  type ClusterFlags,
  grantClusterToken,
  olderMembers,
  revokeClusterToken,
} from "./cluster-tokens.ts";
import { expiryOf } from "./expiry.ts";
import { doubtsAboutTables } from "./granted-tables.ts";
import { withoutToken } from "./token-block.ts";
import { keyForm, keyPattern, tokenEntry, tokenSettings } from "../../engine/config/settings.ts";

export const keyRights = ["read_keys", "write_keys", "locks"] as const;

export interface TokenCreateFlags extends ClusterFlags {
  readonly maxWrite?: string;
  readonly writeRate?: string;
  readonly read?: string;
  readonly write?: string;
  readonly readKeys?: string;
  readonly writeKeys?: string;
  readonly locks?: string;
  readonly admin?: true;
  readonly expires?: string;
  readonly force?: true;
  readonly json?: true;
}

export interface TokenFlags extends ClusterFlags {
  readonly json?: true;
}

/** Creates a token. Without `--cluster`, this needs neither a running node nor a configuration. @throws CliError */
export async function tokenCreateCommand(
  name: string,
  flags: TokenCreateFlags,
  terminal: Terminal,
): Promise<ExitCode> {
  if (name.trim() === "") throw usageError("the token name must not be empty");
  const read = listOf(flags.read);
  const write = listOf(flags.write);
  const admin = flags.admin === true;
  const keys = keyRightsOf(flags);
  const { token, hash } = createToken();
  const scram = scramVerifier(token);
  const { lifetime, ...expiry } = expiryOf(flags.expires);
  const entry = { name, hash, scram, read, write, admin, ...keys, ...limitsOf(flags), ...expiry };
  if (!admin && flags.force !== true) await checkTables(entry, flags, terminal);
  const older =
    flags.cluster === true && lifetime !== undefined ? await withNode(flags, olderMembers) : [];
  const unreached = isForCluster(flags)
    ? await grantClusterToken({ ...entry, ...(lifetime && { lifetime }) }, flags)
    : undefined;
  if (older.length > 0)
    terminal.complain(`${older.join(", ")} will refuse a token that expires until upgraded`);
  terminal.print(flags.json === true ? JSON.stringify({ ...entry, token, unreached }) : token);
  if (unreached === undefined) {
    terminal.talk("# for the node's configuration; the token itself is not shown again");
    for (const line of tomlLines(entry)) terminal.complain(line);
  } else warnOfUnreached(unreached, terminal);
  if (!admin && [...read, ...write, ...Object.keys(keys)].length === 0) {
    terminal.talk("# this token has no access to any table: use --read, --write or --admin");
  }
  return exitCodes.ok;
}

/** @throws CliError if a right would grant nothing */
async function checkTables(
  entry: TokenConfig,
  flags: TokenFlags,
  terminal: Terminal,
): Promise<void> {
  const ask = (client: PatinaClient) => doubtsAboutTables(client, entry);
  const doubts =
    (await (isForCluster(flags) ? withNode(flags, ask) : askOwnNode(flags, ask))) ?? [];
  const mistake = doubts.find(({ isMistake }) => isMistake);
  if (mistake !== undefined) throw usageError(`${mistake.text} (--force creates the token anyway)`);
  // Standard error may be appended to the configuration, so a name must not begin a new line.
  for (const { text } of doubts) terminal.complain(`# warning: ${text.replace(/\p{Cc}/gu, " ")}`);
}

/** Asks the configuration's node, which need not be running. @returns null if it is not running or does not answer. */
export async function askOwnNode<T>(
  flags: TokenFlags,
  ask: (client: PatinaClient) => Promise<T>,
): Promise<T | null> {
  try {
    if (runningPid(configured(flags).config.db.path) === null) return null;
    return await withNode(flags, ask, 0);
  } catch (error) {
    if (error instanceof CliError) return null;
    throw error;
  }
}

/** @throws CliError if an option would be ignored */
export function isForCluster({ cluster, dir, apiAddr }: ClusterFlags): boolean {
  if (cluster !== true && (dir ?? apiAddr) !== undefined)
    throw usageError("--dir and --api-addr need --cluster");
  return cluster === true;
}

export function warnOfUnreached(names: readonly string[], terminal: Terminal): void {
  if (names.length > 0)
    terminal.complain(
      `not confirmed by ${names.join(", ")}; each learns of it when it reconnects, or is upgraded`,
    );
}

/** @throws CliError */
function limitsOf({ maxWrite, writeRate }: TokenCreateFlags): Record<string, string> {
  const limits: Record<string, string> = {};
  for (const [key, size] of [
    ["max_write", maxWrite],
    ["write_rate", writeRate],
  ] as const) {
    if (size === undefined) continue;
    if (!v.safeParse(tokenEntry.entries[key], size).success)
      throw usageError(`invalid size "${size}": give one such as 100kB or 10MB`);
    limits[key] = size;
  }
  return limits;
}

function listOf(list: string | undefined): string[] {
  return (list ?? "")
    .split(",")
    .map((name) => name.trim())
    .filter((name) => name !== "");
}

/** The rights to keys and locks that the options grant; empty lists are left out. @throws CliError */
function keyRightsOf(flags: TokenCreateFlags): Record<string, string[]> {
  const given = { read_keys: flags.readKeys, write_keys: flags.writeKeys, locks: flags.locks };
  const lists = keyRights.map((right) => [right, listOf(given[right])] as const);
  const invalid = lists.flatMap(([, names]) => names).find((name) => !keyPattern.test(name));
  if (invalid !== undefined) throw usageError(`invalid prefix or lock "${invalid}": it ${keyForm}`);
  return Object.fromEntries(lists.filter(([, names]) => names.length > 0));
}

function tomlLines(token: TokenConfig): string[] {
  const text = (value: unknown): string =>
    Array.isArray(value) ? `[${value.map(text).join(", ")}]` : JSON.stringify(value);
  return [
    "[[api.tokens]]",
    ...Object.entries(token).map(([key, value]) => `${key} = ${text(value)}`),
  ];
}

/** @throws CliError */
export async function tokenRevokeCommand(
  name: string,
  flags: TokenFlags,
  terminal: Terminal,
): Promise<ExitCode> {
  if (!isForCluster(flags)) return revokeInFile(name, flags, terminal);
  const unreached = await revokeClusterToken(name, flags);
  terminal.print(
    flags.json === true
      ? JSON.stringify({ revoked: name, unreached })
      : `revoked ${name} in the cluster`,
  );
  terminal.talk(
    "if you keep a copy of the decrees file for recovery, copy it again: the old one still grants this token",
  );
  warnOfUnreached(unreached, terminal);
  return exitCodes.ok;
}

/** Removes the token's lines from the file, and leaves everything else unchanged. @throws CliError */
function revokeInFile(name: string, flags: TokenFlags, terminal: Terminal): ExitCode {
  const loaded = configured(flags);
  const { tokens } = loaded.config.api;
  const source = sourceOf(name, loaded);
  if (source === undefined) {
    const names = tokens.map((token) => token.name).join(", ");
    const known = names === "" ? "no tokens are configured" : `configured tokens: ${names}`;
    throw new CliError(
      exitCodes.notFound,
      `no such token: ${name}; ${known} (for one of the cluster, add --cluster)`,
    );
  }
  const { file } = source;
  if (file === null) throw stillValid(name, source);
  const text = readText(file);
  const without = withoutToken(text, name);
  if (without === null) {
    throw new CliError(
      exitCodes.configuration,
      `${file}: could not isolate the lines of token ${name}; remove them by hand`,
    );
  }
  if (!replaceFile(file, without)) terminal.complain(ownerWarning(file));
  const uncovered = sourceOf(name, configured(flags));
  if (uncovered !== undefined) throw stillValid(name, uncovered);
  if (flags.json === true) terminal.print(JSON.stringify({ revoked: name, file }));
  else terminal.print(`revoked ${name} in ${file}`);
  terminal.talk("to apply this to a running node, run: patina reload");
  const hashes = new Set(tokens.filter((token) => token.name === name).map(({ hash }) => hash));
  for (const other of tokens.filter((token) => token.name !== name && hashes.has(token.hash))) {
    terminal.complain(
      `warning: ${other.name} has the same hash, so the token stays valid; revoke it too`,
    );
  }
  if (tokens.every((token) => token.name === name)) {
    terminal.talk("that was the last token: on loopback the API is open without one");
  }
  return exitCodes.ok;
}

function sourceOf(name: string, { settings }: LoadedConfig): SettingInForce | undefined {
  return settings.find(
    ({ key, value }) =>
      tokenSettings.includes(key) && (value as TokenConfig[]).some((token) => token.name === name),
  );
}

function stillValid(name: string, { origin, file }: SettingInForce): CliError {
  const remedy =
    file === null
      ? "remove it there, restart the node, and repeat the command"
      : "repeat the command to remove it there";
  return new CliError(
    exitCodes.configuration,
    `the token ${name} stays valid, since the node has it from ${origin}; ${remedy}`,
  );
}

/** Loads the configuration with the running node's options and environment, since they override its files. @throws CliError */
export function configured(flags: TokenFlags): LoadedConfig {
  const sources = orOfRunningNode({ ...sourcesOf(flags), env: {} });
  try {
    const loaded = loadConfig({ ...sources, env: { ...process.env, ...sources.env } });
    if (loaded.files.length > 0) return loaded;
  } catch (error) {
    throw asCliError(error);
  }
  throw new CliError(exitCodes.configuration, "no configuration file found; specify one with -c");
}

/** Replaces the file atomically and keeps its permissions. @returns whether it has kept its owner and group too */
function replaceFile(path: string, text: string): boolean {
  const target = linkTarget(path);
  const beside = `${target}.${process.pid}.new`;
  try {
    const before = statSync(target);
    writeFileSync(beside, text, { flag: "wx", mode: 0o600 });
    syncFile(beside);
    const hasOwner = keepOwner(before, beside);
    chmodSync(beside, before.mode);
    renameSync(beside, target);
    syncFolder(dirname(target));
    return hasOwner;
  } catch (error) {
    rmSync(beside, { force: true });
    throw usageError(`${target} cannot be written: ${systemReason(error)}`);
  }
}
