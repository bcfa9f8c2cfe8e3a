/** `patina query` and `patina exec`: SQL through a node's API. */
import { exactRowText } from "../../client/wire/value-text.ts";
import type { Transacted } from "../../client/client.ts";
import { type ExitCode, exitCodes } from "../common/exit-codes.ts";
import { type NodeFlags, withNode } from "../common/find-node.ts";
import { printRows, type RowFormat } from "../common/row-format.ts";
import type { Terminal } from "../common/terminal.ts";
import { typedStatement } from "./typed-statement.ts";

interface SqlFlags extends NodeFlags {
  readonly text?: true;
}

export interface QueryFlags extends SqlFlags {
  readonly columns?: true;
  readonly format: RowFormat;
  readonly timeout?: number;
  readonly json?: true;
}

export interface ExecFlags extends QueryFlags {
  readonly wait?: number | "all" | "decided";
  readonly mustChange?: true;
  readonly waitTimeout?: number;
}

/** @throws CliError */
export async function queryCommand(
  sql: string,
  parameters: readonly string[],
  flags: QueryFlags,
  terminal: Terminal,
): Promise<ExitCode> {
  const { timeout, json, format, columns: header } = flags;
  return await withNode(flags, async (client) => {
    const answer = await client.query(await typedStatement(client, sql, parameters, flags), {
      ...timeoutOption(timeout),
      exact: true,
    });
    const { columns } = answer;
    if (json === true) {
      const rows: string[] = [];
      for await (const batch of answer.batches())
        for (const row of batch) rows.push(exactRowText(row));
      terminal.print(
        `{"columns":${JSON.stringify(columns)},"rows":[${rows.join(",")}],"time":${answer.seconds}}`,
      );
      return exitCodes.ok;
    }
    await printRows(format, columns, header === true, terminal, answer.batches());
    return exitCodes.ok;
  });
}

/** @throws CliError */
export async function execCommand(
  sql: string,
  parameters: readonly string[],
  flags: ExecFlags,
  terminal: Terminal,
): Promise<ExitCode> {
  const { timeout, wait, waitTimeout, mustChange, json, format, columns: header } = flags;
  return await withNode(flags, async (client) => {
    const answer = await client.transact([await typedStatement(client, sql, parameters, flags)], {
      ...timeoutOption(timeout),
      ...(wait === undefined ? {} : { wait }),
      ...(waitTimeout === undefined ? {} : { waitTimeout }),
      ...(mustChange === undefined ? {} : { mustChange }),
      exact: true,
    });
    const { peers, results, version } = answer;
    if (json === true) terminal.print(answerText(answer));
    else {
      for (const { columns, rows: found } of results) {
        if (columns === undefined || found === undefined) continue;
        await printRows(format, columns, header === true, terminal, [found]);
      }
      const rows = results.reduce((sum, result) => sum + result.rows_affected, 0);
      const of = version === null ? "nothing to replicate" : `version ${version}`;
      const isShort = peers !== undefined && peers.applied < peers.wanted;
      const lacks = wait === "decided" ? ": not decided yet" : ": not confirmed";
      const seen =
        peers === undefined
          ? ""
          : `, on ${peers.applied} of ${peers.wanted} peers${isShort ? lacks : ""}`;
      const summary = `${rows} ${rows === 1 ? "row" : "rows"} affected, ${of}${seen}`;
      // If there are rows, standard output carries only them.
      if (results.some(({ columns }) => columns !== undefined)) terminal.talk(summary);
      else terminal.print(summary);
      if (isShort) terminal.talk(failedWait(version));
      if (isShort && wait === "decided")
        terminal.talk(
          "all members must answer: see patina members, and patina members forget for a lost host",
        );
    }
    return peers !== undefined && peers.applied < peers.wanted ? exitCodes.timeout : exitCodes.ok;
  });
}

function failedWait(version: Transacted["version"]): string {
  const state =
    version === null
      ? "the statement changed nothing, but the earlier writes on this node are unconfirmed"
      : "the write is committed on this node and continues to replicate, but is unconfirmed";
  return `the wait failed: ${state}. To wait again, run patina exec "SELECT 1" with the same --wait`;
}

/** Re-encodes the node's response as JSON, with exact values. */
function answerText({ results, ...more }: Transacted): string {
  const texts = results.map(({ rows, time, ...result }) => {
    if (rows === undefined) return JSON.stringify({ ...result, time });
    const all = rows.map(exactRowText).join(",");
    return `${JSON.stringify(result).slice(0, -1)},"rows":[${all}],"time":${time}}`;
  });
  return `{"results":[${texts.join(",")}],${JSON.stringify(more).slice(1)}`;
}

function timeoutOption(timeout: number | undefined): { readonly timeout?: number } {
  return timeout === undefined ? {} : { timeout };
}
