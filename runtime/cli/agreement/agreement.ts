/** Sends a subcommand of `patina agreement` to a node, and then prints the state of the voters (the cluster's consensus group). */
import type { AgreementStatus } from "../../client/wire/node-status.ts";
import { shownLine } from "../../engine/observe/terminal-escape.ts";
import type { AgreementOrder } from "../../engine/service/agreement-service.ts";
import { type ExitCode, exitCodes } from "../common/exit-codes.ts";
import { type NodeFlags, withNode } from "../common/find-node.ts";
import { plural } from "../common/format.ts";
import { formatTable } from "../common/table.ts";
import type { Terminal } from "../common/terminal.ts";

/** @throws CliError */
export async function agreementCommand(
  order: AgreementOrder | null,
  flags: NodeFlags & { readonly json?: true },
  terminal: Terminal,
): Promise<ExitCode> {
  const status = await withNode(flags, (client) => client.agreement(order ?? undefined));
  const { group, notes } = status;
  const lines: string[] = [];
  if (group !== null) {
    const { voters, prefixes, state } = group;
    const rows = voters.map((voter) => [voter.name, voter.addr, voter.state]);
    lines.push(
      ...formatTable([["voter", "address", "state"], ...rows]),
      "",
      `prefixes: ${prefixes.join(" ")}`,
    );
    if (state !== null)
      lines.push(
        `${plural(state.keys, "key")} and ${plural(state.sessions, "session")} in ${state.bytes} bytes`,
      );
  }
  if (flags.json === true) terminal.print(JSON.stringify(status));
  else for (const line of [...lines, healthOf(status), ...notes]) terminal.print(shownLine(line));
  return group?.state ? exitCodes.ok : exitCodes.failure;
}

function healthOf({ group }: AgreementStatus): string {
  if (group === null) return "the cluster has no agreement group: see patina agreement init";
  if (group.state === null)
    return "no leader, so locks and agreed keys are unavailable: start a majority of the voters, or see patina agreement recover";
  return `${plural(group.state.spare_voters, "more voter")} may fail`;
}
