/** `patina token … --cluster`: API tokens that all members accept, published as decrees (statements signed with the CA's key). */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { type PatinaClient, PatinaError } from "../../client/client.ts";
import { type ClusterToken, clusterTokensIn } from "../../engine/config/decree-file.ts";
import { expiryMsOf } from "../../engine/config/lifetime.ts";
import { ownAuthority } from "../../engine/joining/own-authority.ts";
import { type Authority, openAuthority } from "../../engine/security/authority.ts";
import { tokenGranted, tokenRevoked } from "../../engine/security/rulings.ts";
import { runningConfigOf } from "../common/config-source.ts";
import { publish } from "../common/decrees.ts";
import { CliError, exitCodes, usageError } from "../common/exit-codes.ts";
import { type NodeFlags, withNode } from "../common/find-node.ts";

export interface ClusterFlags extends NodeFlags {
  readonly cluster?: true;
  readonly dir?: string;
}

/** @throws CliError */
export function listClusterTokens(flags: ClusterFlags): Promise<ClusterToken[]> {
  return withNode(flags, tokensOf);
}

/** @returns the members that have not confirmed it @throws CliError */
export function grantClusterToken(
  entry: ClusterToken,
  flags: ClusterFlags,
): Promise<readonly string[]> {
  const authority = authorityOf(flags);
  return withNode(flags, async (client) => {
    const named = (await tokensOf(client)).filter(({ name }) => name === entry.name);
    if (named.some((token) => expiryMsOf(token) > Date.now()))
      throw usageError(
        `the cluster already has a token ${entry.name}; rotate or revoke it, or choose another name`,
      );
    const expired = named.map(({ hash }) => tokenRevoked(hash));
    return await publish(client, authority, [tokenGranted(entry), ...expired]);
  });
}

/** @returns the members that have not confirmed it @throws CliError */
export function revokeClusterToken(name: string, flags: ClusterFlags): Promise<readonly string[]> {
  const authority = authorityOf(flags);
  return withNode(flags, async (client) => {
    const named = await tokensNamed(client, name);
    return await publish(
      client,
      authority,
      named.map(({ hash }) => tokenRevoked(hash)),
    );
  });
}

/**
 * A name has several tokens after a rotation, or if issuers that were cut off from each other have each made one.
 * @throws CliError if it has none; PatinaError
 */
export async function tokensNamed(client: PatinaClient, name: string): Promise<ClusterToken[]> {
  const named = (await tokensOf(client)).filter((token) => token.name === name);
  if (named.length > 0) return named;
  throw new CliError(exitCodes.notFound, `no such token: ${name}; see patina token list --cluster`);
}

/** The cluster's tokens, sorted by name and then by expiry. */
async function tokensOf(client: PatinaClient): Promise<ClusterToken[]> {
  return clusterTokensIn((await client.decrees()).decrees).toSorted(
    (a, b) => a.name.localeCompare(b.name) || expiryMsOf(a) - expiryMsOf(b) || 0,
  );
}

/** The running members whose release refuses every token that expires. @throws PatinaError */
export async function olderMembers(client: PatinaClient): Promise<string[]> {
  try {
    const { unanswered } = await client.tokenUses();
    return unanswered.filter(({ reason }) => reason === "older").map(({ node }) => node);
  } catch (error) {
    if (!(error instanceof PatinaError) || error.status !== 404) throw error;
    return [(await client.status()).name];
  }
}

/** @throws CliError */
export function authorityOf({ dir, ...flags }: ClusterFlags): Authority {
  let authority: Authority | null;
  try {
    authority =
      dir === undefined
        ? ownAuthority(runningConfigOf(flags).config)
        : openAuthority(
            readFileSync(join(dir, "ca.pem"), "utf8"),
            readFileSync(join(dir, "ca.key"), "utf8"),
          );
  } catch (error) {
    throw usageError(`cannot use the authority's key: ${(error as Error).message}`);
  }
  if (authority !== null) return authority;
  throw usageError(
    "the cluster's tokens take the authority's key; run the command on an issuer, or give --dir",
  );
}
