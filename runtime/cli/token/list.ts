/** `patina token list`. */
import { PatinaError } from "../../client/client.ts";
import type { TokenUseList } from "../../client/wire/token-uses.ts";
import type { ClusterToken } from "../../engine/config/decree-file.ts";
import { expiryMsOf } from "../../engine/config/lifetime.ts";
import { type ExitCode, exitCodes } from "../common/exit-codes.ts";
import { withNode } from "../common/find-node.ts";
import { formatTable } from "../common/table.ts";
import type { Terminal } from "../common/terminal.ts";
import { listClusterTokens } from "./cluster-tokens.ts";
import { secondOf } from "./expiry.ts";
import { askOwnNode, configured, isForCluster, keyRights, type TokenFlags } from "./token.ts";

/** @throws CliError */
export async function tokenListCommand(flags: TokenFlags, terminal: Terminal): Promise<ExitCode> {
  const tokens: readonly ClusterToken[] = isForCluster(flags)
    ? await listClusterTokens(flags)
    : configured(flags).config.api.tokens;
  const known = tokens.length === 0 ? null : await usesOf(flags);
  const useOf = ({ hash }: ClusterToken) => known?.uses.find((use) => use.hash === hash);
  if (flags.json === true) {
    const listed = tokens.map((token) => ({
      ...token,
      scram: undefined,
      replaced: token.replaced === undefined ? undefined : true,
      ...(known && {
        last_used: useOf(token)?.last_used ?? null,
        last_used_on: useOf(token)?.node ?? null,
      }),
    }));
    terminal.print(JSON.stringify({ tokens: listed, unanswered: known?.unanswered }));
    return exitCodes.ok;
  }
  if (tokens.length === 0) {
    terminal.talk(
      flags.cluster
        ? "the cluster has no tokens"
        : "no tokens: the API is open to anyone who can reach it",
    );
    return exitCodes.ok;
  }
  const columns: (readonly [head: string, cell: (token: ClusterToken) => string | undefined])[] = [
    ["NAME", ({ name }) => name],
    ["READ", ({ read }) => read.join(",")],
    ["WRITE", ({ write }) => write.join(",")],
    ["ADMIN", ({ admin }) => (admin ? "yes" : "no")],
  ];
  for (const right of keyRights.filter((one) => tokens.some((token) => token[one])))
    columns.push([right.toUpperCase(), (token) => token[right]?.join(",")]);
  if (tokens.some(({ expires }) => expires)) columns.push(["EXPIRES (UTC)", expiryText]);
  if (known !== null) columns.push(["LAST USED (UTC)", (token) => useText(useOf(token))]);
  const head = columns.map(([title]) => title);
  const rows = tokens.map((token) => columns.map(([, cell]) => cell(token) || "-"));
  const sides = head.map(() => "left" as const);
  for (const line of formatTable([head, ...rows], sides)) terminal.print(line);
  for (const { node, message } of known?.unanswered ?? [])
    terminal.complain(`${node} ${message}; uses on it are not shown`);
  return exitCodes.ok;
}

/** @returns null if there is no node that could tell. */
async function usesOf(flags: TokenFlags): Promise<TokenUseList | null> {
  if (flags.cluster !== true) return await askOwnNode(flags, (client) => client.tokenUses());
  return await withNode(flags, (client) =>
    client.tokenUses().catch((error: unknown) => {
      // The node has not been restarted since the program was upgraded.
      if (error instanceof PatinaError && error.status === 404) return null;
      throw error;
    }),
  );
}

function expiryText(token: ClusterToken): string | undefined {
  if (token.expires === undefined) return undefined;
  const time = secondOf(token.expires);
  if (expiryMsOf(token) <= Date.now()) return `${time} (expired)`;
  return token.replaced === undefined ? time : `${time} (replaced)`;
}

function useText(use: TokenUseList["uses"][number] | undefined): string | undefined {
  return use && `${secondOf(use.last_used)} on ${use.node}`;
}
