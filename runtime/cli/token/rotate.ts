/** `patina token rotate`: replaces a token of the cluster by one with the same name and rights. */
import type { ClusterToken } from "../../engine/config/decree-file.ts";
import { expiryMsOf } from "../../engine/config/lifetime.ts";
import { createToken, scramVerifier } from "../../engine/rights/token.ts";
import { tokenGranted, tokenReplaced, tokenRevoked } from "../../engine/security/rulings.ts";
import { publish } from "../common/decrees.ts";
import { CliError, type ExitCode, exitCodes, usageError } from "../common/exit-codes.ts";
import { withNode } from "../common/find-node.ts";
import type { Terminal } from "../common/terminal.ts";
import { authorityOf, olderMembers, tokensNamed } from "./cluster-tokens.ts";
import { expiryOf, secondOf, spanMsOf } from "./expiry.ts";
import { isForCluster, type TokenFlags, warnOfUnreached } from "./token.ts";

export interface TokenRotateFlags extends TokenFlags {
  readonly overlap: string;
  readonly expires?: string;
}

/** @throws CliError */
export async function tokenRotateCommand(
  name: string,
  flags: TokenRotateFlags,
  terminal: Terminal,
): Promise<ExitCode> {
  const overlapMs = spanMsOf("--overlap", flags.overlap);
  if (!isForCluster(flags)) {
    throw usageError(
      "add --cluster to rotate a token of the cluster; to replace one in a configuration file, create another, hand it out, and revoke the old one",
    );
  }
  const authority = authorityOf(flags);
  return await withNode(flags, async (client) => {
    const olds = await tokensNamed(client, name);
    const { expires: _, replaced: __, lifetime, ...rights } = presentOf(olds);
    const expiry = expiryOf(flags.expires ?? lifetime);
    const older = overlapMs > 0 || "expires" in expiry ? await olderMembers(client) : [];
    if (older.length > 0) {
      throw new CliError(
        exitCodes.failure,
        `${older.join(", ")} would refuse a token that expires, also during the overlap; upgrade first, or create a token with another name and revoke this one later`,
      );
    }
    const { token, hash } = createToken();
    const entry = { ...rights, hash, scram: scramVerifier(token), ...expiry };
    const nowMs = Date.now();
    const endMsOf = (old: ClusterToken): number => Math.min(expiryMsOf(old), nowMs + overlapMs);
    // A token that ends now is revoked rather than expired, because a revocation does not depend on a member's clock.
    const ends = olds.map((old) =>
      endMsOf(old) <= nowMs ? tokenRevoked(old.hash) : tokenReplaced(old, endMsOf(old)),
    );
    const unreached = await publish(client, authority, [tokenGranted(entry), ...ends]);
    const lastMs = Math.max(...olds.map(endMsOf));
    const until = lastMs <= nowMs ? null : new Date(lastMs).toISOString();
    terminal.print(
      flags.json === true
        ? JSON.stringify({ ...entry, token, old_expires: until, unreached })
        : token,
    );
    terminal.talk(
      until === null
        ? "the old token is revoked"
        : `the old token works until ${secondOf(until)} UTC; patina token list --cluster shows whether it is still used`,
    );
    warnOfUnreached(unreached, terminal);
    return exitCodes.ok;
  });
}

/** The token that no rotation has replaced. If issuers that were cut off have each made one, the one that lasts longest. */
function presentOf(named: readonly ClusterToken[]): ClusterToken {
  const present = named.filter(({ replaced }) => replaced === undefined);
  return (present.length > 0 ? present : named).reduce((a, b) =>
    expiryMsOf(b) > expiryMsOf(a) ? b : a,
  );
}
