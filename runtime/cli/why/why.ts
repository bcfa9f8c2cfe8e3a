/** `patina why`: prints each member's view of a row or of a service's instances, and why these are missing or differ. */
import type { PatinaClient, RowDiagnosis, ServiceDiagnosis } from "../../client/client.ts";
import { listed } from "../../engine/observe/problem.ts";
import { shownLine } from "../../engine/observe/terminal-escape.ts";
import { type ExitCode, exitCodes, usageError } from "../common/exit-codes.ts";
import { type NodeFlags, withNode } from "../common/find-node.ts";
import { plural } from "../common/format.ts";
import { keyOf } from "../common/row-key.ts";
import type { Terminal } from "../common/terminal.ts";
import { unansweredLines } from "../common/unanswered.ts";

export interface WhyFlags extends NodeFlags {
  readonly service?: string;
  readonly node?: string;
}

/** @throws CliError */
export async function whyCommand(
  table: string | undefined,
  key: readonly string[],
  flags: WhyFlags,
  terminal: Terminal,
): Promise<ExitCode> {
  const { service, node } = flags;
  const show = (found: object, lines: readonly string[]): void => {
    if (flags.json === true) terminal.print(JSON.stringify(found));
    else for (const line of lines) terminal.print(shownLine(line));
  };
  if (service !== undefined && table === undefined) {
    const options = node === undefined ? {} : { node };
    const found = await withNode(flags, (client) => client.whyService(service, options));
    show(found, serviceLines(found, service, node));
    if (found.instances.length === 0) return exitCodes.notFound;
    return found.offered ? exitCodes.ok : exitCodes.failure;
  }
  if (table === undefined || key.length === 0 || (service ?? node) !== undefined)
    throw usageError("give either a table and the row's primary key, or --service NAME");
  const ask = async (client: PatinaClient) => client.whyRow(table, await keyOf(client, table, key));
  const found = await withNode(flags, ask);
  show(found, rowLines(found));
  return found.settled ? exitCodes.ok : exitCodes.failure;
}

const rowStates = {
  present: "the row",
  missing: "no such row",
  deleted: "the row is deleted",
  aside: "the row stands aside",
};

function rowLines({ settled, groups, unanswered, notes }: RowDiagnosis): string[] {
  const lines = groups.flatMap(({ members, row, values, differs, written, findings }) => {
    const state = differs.length > 0 ? "the row differs" : rowStates[row];
    const last = written ? `, last written by ${written.by} at ${written.at.slice(0, 19)}Z` : "";
    const shown = Object.entries(values).filter(
      ([column]) => differs.length === 0 || differs.includes(column),
    );
    return [
      `${listed(members)}: ${state}${last}`,
      ...shown.map(([column, value]) => `  ${column} = ${value}`),
      ...findings.flatMap(({ cause, reason, remedy }) => [
        `  why: ${reason} [${cause}]`,
        `  remedy: ${remedy}`,
      ]),
    ];
  });
  const verdict = settled ? ["all members agree, and no write of the row is waiting"] : [];
  return [...lines, ...unansweredLines(unanswered), ...verdict, ...notes];
}

function serviceLines(
  { answered, instances, unanswered }: ServiceDiagnosis,
  service: string,
  only: string | undefined,
): string[] {
  const lines = instances.flatMap(({ node, id, offered_by: offeredBy, findings }) => [
    `${id} on ${node}: offered by ${offeredBy} of ${plural(answered, "member")}`,
    ...findings.flatMap(({ members, cause, reason, remedy }) => [
      `  why${members.length === answered ? "" : ` not by ${listed(members)}`}: ${reason} [${cause}]`,
      `  remedy: ${remedy}`,
    ]),
  ]);
  if (instances.length === 0) {
    const where = only === undefined ? "" : ` on ${only}`;
    lines.push(
      `no member knows an instance of ${service}${where}: none was registered, or all were deregistered, or their nodes were away for so long that they were reaped`,
    );
  }
  return [...lines, ...unansweredLines(unanswered)];
}
