/** `patina token create`, `list` and `revoke`: tokens of the API, and their lines in the configuration. */
import { chmodSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { createToken, scramVerifier } from "../../engine/rights/token.ts";
import { ConfigError } from "../../engine/config/config-error.ts";
import { loadConfig } from "../../engine/config/load-config.ts";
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
import { formatTable } from "../common/table.ts";
import type { Terminal } from "../common/terminal.ts";
import { withoutToken } from "./token-block.ts";
import { keyForm, keyPattern } from "../../engine/config/settings.ts";

const keyRights = ["read_keys", "write_keys", "locks"] as const;

export interface TokenCreateFlags {
  readonly read?: string;
  readonly write?: string;
  readonly readKeys?: string;
  readonly writeKeys?: string;
  readonly locks?: string;
  readonly admin?: true;
  readonly json?: true;
}

export interface TokenFlags {
  readonly config?: string;
  readonly json?: true;
}

/** Creates a token. This needs neither a running node nor a configuration. @throws CliError */
export function tokenCreateCommand(
  name: string,
  flags: TokenCreateFlags,
  terminal: Terminal,
): ExitCode {
  if (name === "") throw usageError("the token name must not be empty");
  const read = listOf(flags.read);
  const write = listOf(flags.write);
  const admin = flags.admin === true;
  const keys = keyRightsOf(flags);
  const { token, hash } = createToken();
  const scram = scramVerifier(token);
  if (flags.json === true) {
    terminal.print(JSON.stringify({ name, token, hash, scram, read, write, admin, ...keys }));
  } else terminal.print(token);
  terminal.talk("# for the node's configuration; the token itself is not shown again");
  for (const line of tomlLines({ name, hash, scram, read, write, admin, ...keys }))
    terminal.complain(line);
  if (!admin && [...read, ...write, ...Object.keys(keys)].length === 0) {
    terminal.talk("# this token has no access to any table: use --read, --write or --admin");
  }
  return exitCodes.ok;
}

function listOf(list: string | undefined): string[] {
  return (list ?? "")
    .split(",")
    .map((name) => name.trim())
    .filter((name) => name !== "");
}

/** Only those that were given, since older releases refuse these settings. @throws CliError */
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
export function tokenListCommand(flags: TokenFlags, terminal: Terminal): ExitCode {
  const { tokens } = configured(flags);
  if (flags.json === true) {
    const listed = tokens.map((token) => ({ ...token, scram: undefined }));
    terminal.print(JSON.stringify({ tokens: listed }));
    return exitCodes.ok;
  }
  if (tokens.length === 0) {
    terminal.talk("no tokens: the API is open to anyone who can reach it");
    return exitCodes.ok;
  }
  const used = keyRights.filter((right) => tokens.some((token) => token[right]));
  const rows = tokens.map(({ name, read, write, admin, ...keys }) => [
    name,
    read.join(",") || "-",
    write.join(",") || "-",
    admin ? "yes" : "no",
    ...used.map((right) => keys[right]?.join(",") || "-"),
  ]);
  const head = ["NAME", "READ", "WRITE", "ADMIN", ...used.map((right) => right.toUpperCase())];
  const sides = head.map(() => "left" as const);
  for (const line of formatTable([head, ...rows], sides)) terminal.print(line);
  return exitCodes.ok;
}

/** Removes the token's lines from the file, and leaves everything else unchanged. @throws CliError */
export function tokenRevokeCommand(name: string, flags: TokenFlags, terminal: Terminal): ExitCode {
  const { tokens, file } = configured(flags);
  if (!tokens.some((token) => token.name === name)) {
    const names = tokens.map((token) => token.name).join(", ");
    const known = names === "" ? "no tokens are configured" : `configured tokens: ${names}`;
    throw new CliError(exitCodes.notFound, `no such token: ${name}; ${known}`);
  }
  const text = readText(file);
  const without = withoutToken(text, name);
  if (without === null) {
    throw new CliError(
      exitCodes.configuration,
      `${file}: could not isolate the lines of token ${name}; remove them by hand`,
    );
  }
  if (!replaceFile(file, without)) terminal.complain(ownerWarning(file));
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

function configured(flags: TokenFlags): {
  readonly tokens: readonly TokenConfig[];
  readonly file: string;
} {
  try {
    const sources = { file: flags.config ?? null, set: [], env: process.env, cwd: process.cwd() };
    const { config, files, settings } = loadConfig(sources);
    const [first] = files;
    if (first === undefined) {
      throw new CliError(
        exitCodes.configuration,
        "no configuration file found; specify one with -c",
      );
    }
    const file = settings.find(({ key }) => key === "api.tokens")?.file ?? first;
    return { tokens: config.api.tokens, file };
  } catch (error) {
    if (error instanceof ConfigError) throw new CliError(exitCodes.configuration, error.message);
    throw error;
  }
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
