/** Finds the node and the API token that a client command uses: from a flag, the environment or the configuration. */
import { dirname, join } from "node:path";
import { trustHostAuthorities } from "../../base/host-authorities.ts";
import { PatinaClient } from "../../client/client.ts";
import { type ConnectionOptions, PatinaError } from "../../client/connection.ts";
import { otherDatabaseHint } from "../../engine/config/database-marks.ts";
import type { NodeConfig } from "../../engine/config/node-config.ts";
import { readText } from "../../engine/config/read-text.ts";
import { CliError, type ExitCode, exitCodes, orUsageError, usageError } from "./exit-codes.ts";
import type { CommonFlags } from "./patina-command.ts";
import { projectOf, tokenFileName } from "./project-files.ts";
import { localUrl } from "./served-url.ts";
import { runningConfigOf } from "./config-source.ts";
import { headersForNode } from "./meant-node.ts";
import { type NodeAccess, type TokenFile, withTokenReader } from "./token-file.ts";

export interface NodeFlags extends CommonFlags {
  readonly allowIncomplete?: true;
  readonly apiAddr?: string;
  readonly apiCa?: string;
  readonly token?: string;
  readonly tokenFile?: string;
  readonly config?: string;
}

/** @throws CliError */
function findNode(flags: NodeFlags, retries?: number): PatinaClient {
  return connectorTo(flags, retries)();
}

/** @throws CliError */
export function nodeAccessOf(flags: NodeFlags): NodeAccess {
  const given = givenAddress(flags);
  const project = given === undefined ? projectOf(flags) : null;
  const loaded = given === undefined ? runningConfigOf(flags, project) : null;
  const { address, ca } = loaded === null ? givenNode(given ?? "") : configuredNode(loaded.config);
  const token = givenToken(flags) ?? tokenFileBeside(loaded?.files[0]);
  const authorities = givenAuthority(flags) ?? ca;
  return {
    address,
    ...(loaded === null ? {} : { headers: headersForNode(loaded, project) }),
    ...(token === undefined ? {} : { token }),
    ...(authorities === undefined ? {} : { ca: authorities }),
  };
}

/** Finds the node once. The result makes clients for it, which the caller closes. @throws CliError */
export function connectorTo(flags: NodeFlags, retries?: number): () => PatinaClient {
  const allowIncomplete = flags.allowIncomplete === true;
  const options = { ...withTokenReader(nodeAccessOf(flags)), allowIncomplete };
  return () => {
    try {
      return new PatinaClient({ ...options, ...(retries === undefined ? {} : { retries }) });
    } catch (error) {
      if (error instanceof PatinaError) throw usageError(`--api-addr: ${error.message}`);
      throw error;
    }
  };
}

/** A client for each address, for a command that chooses the node itself. The caller closes them. @throws CliError */
export function clientPerNode(flags: NodeFlags): PatinaClient[] {
  const addresses = givenAddress(flags)?.split(",");
  return addresses?.map((apiAddr) => findNode({ ...flags, apiAddr })) ?? [findNode(flags)];
}

/** How to reach the node of this configuration, for a command that has no options for that. @throws CliError */
export function wayToNode(config: NodeConfig): ConnectionOptions {
  const ca = givenAuthority({});
  return { ...configuredNode(config), ...(ca === undefined ? {} : { ca }) };
}

function givenAuthority({ apiCa }: NodeFlags): string | undefined {
  const file = apiCa ?? fromEnvironment("PATINA_API_CA");
  return file === undefined ? undefined : readOption("--api-ca", file);
}

export function givenAddress({ apiAddr }: NodeFlags): string | undefined {
  return apiAddr ?? fromEnvironment("PATINA_API_ADDR");
}

/** Whether a flag or the environment gives the node's address. If so, the node may be on another machine. */
export function isAddressGiven(flags: NodeFlags): boolean {
  return givenAddress(flags) !== undefined;
}

/** Whether the node is one of `patina dev`. Its catalog tables exist only for locks, and are not in the user's schema. */
export function isDevNode(flags: NodeFlags): boolean {
  return !isAddressGiven(flags) && projectOf(flags)?.devConfig != null;
}

function fromEnvironment(name: string): string | undefined {
  const value = process.env[name];
  return value === "" ? undefined : value;
}

function givenNode(addresses: string): Pick<NodeAccess, "address" | "ca"> {
  const address = addresses.split(",");
  return /https:/i.test(addresses) ? { address, ca: trustHostAuthorities() } : { address };
}

/** @throws CliError */
function configuredNode({ api, gossip }: NodeConfig): Pick<NodeAccess, "address" | "ca"> {
  const address = localUrl(api.addrs, api.tls !== null);
  if (api.tls === null) return { address };
  const own = gossip.tls === null ? [] : [readOption("ca_file", gossip.tls.caFile)];
  // The API's certificate may come from the cluster's authority or from one that the host trusts.
  return { address, ca: [...trustHostAuthorities(), ...own] };
}

function givenToken({ token, tokenFile }: NodeFlags): string | TokenFile | undefined {
  if (token !== undefined) return token;
  if (tokenFile === undefined) return fromEnvironment("PATINA_TOKEN");
  return { path: tokenFile, first: readOption("--token-file", tokenFile).trim() };
}

/** @throws CliError */
export function hasToken(flags: NodeFlags): boolean {
  return nodeAccessOf(flags).token !== undefined;
}

/** Whether the token was given as text, so that only a restart can replace it. */
export function isTokenFixed({ token, tokenFile }: NodeFlags): boolean {
  if (token !== undefined) return true;
  return tokenFile === undefined && fromEnvironment("PATINA_TOKEN") !== undefined;
}

/** The token for the node of a configuration, for a command that has no options for that. */
export function defaultToken(configFile: string | undefined): string | undefined {
  return fromEnvironment("PATINA_TOKEN") ?? tokenFileBeside(configFile)?.first;
}

/** The token that `patina init` wrote. It is sent only to the node of that configuration, never to a given address. */
function tokenFileBeside(configFile: string | undefined): TokenFile | undefined {
  if (configFile === undefined) return undefined;
  try {
    const path = join(dirname(configFile), tokenFileName);
    const first = readText(path).trim();
    return first === "" ? undefined : { path, first };
  } catch {
    // It is missing or belongs to another user. The node says so if it needs a token.
    return undefined;
  }
}

function readOption(option: string, path: string): string {
  return orUsageError(`${option}: cannot read ${path}`, () => readText(path));
}

/** Runs `work` with a client, and converts a PatinaError to a one-line message and an exit code. @throws CliError */
export async function withNode<T>(
  flags: NodeFlags,
  work: (client: PatinaClient) => Promise<T>,
  retries?: number,
): Promise<T> {
  const client = findNode(flags, retries);
  try {
    return await work(client);
  } catch (error) {
    if (!(error instanceof PatinaError)) throw error;
    const failure = cliErrorOf(error);
    if (error.mayHaveRun) failure.message += "; the request may have taken effect";
    throw failure;
  } finally {
    client.close();
  }
}

export function cliErrorOf(error: PatinaError): CliError {
  const hint = hintOf(error);
  return new CliError(exitCodeOf(error), `${error.message}${hint === null ? "" : ` (${hint})`}`);
}

/** Replaces the node's hints, written for HTTP clients, with ones that name options and commands. */
export function hintOf({ code, hint }: PatinaError): string | null {
  if (code === "unauthorized")
    return "give one with --token, --token-file or PATINA_TOKEN; on a host that has patina.token, run the command in that folder without --api-addr and PATINA_API_ADDR, or with sudo if the node is a service";
  return code === "not_readonly" ? "use patina exec for statements that write" : hint;
}

export function exitCodeOf({ code, status, hint }: PatinaError): ExitCode {
  if (code === "unreachable" || hint === otherDatabaseHint) return exitCodes.unreachable;
  if (code === "timeout" || code === "version_timeout") return exitCodes.timeout;
  if (code === "schema_refused") return exitCodes.schemaRefused;
  if (code === "lock_lost") return exitCodes.lockLost;
  switch (status) {
    case 401:
    case 403:
      return exitCodes.unauthorized;
    case 404:
      return exitCodes.notFound;
    case 504:
      return exitCodes.timeout;
    default:
      return exitCodes.failure;
  }
}
