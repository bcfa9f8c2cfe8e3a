/** `patina history`. */
import type { HistoryOptions } from "../../client/client.ts";
import { exactJson } from "../../client/wire/exact-json.ts";
import { parseTransactionId } from "../../client/wire/transaction-id.ts";
import { type ExitCode, exitCodes, usageError } from "../common/exit-codes.ts";
import { type NodeFlags, withNode } from "../common/find-node.ts";
import { keyOf } from "../common/row-key.ts";
import type { Terminal } from "../common/terminal.ts";
import { parseTime } from "../common/time-text.ts";
import { reachLines, transactionLines } from "./history-lines.ts";

export interface HistoryFlags
  extends NodeFlags,
    Pick<HistoryOptions, "by" | "node" | "before" | "limit" | "rows"> {
  readonly since?: string;
  readonly until?: string;
  readonly json?: true;
}

const usualRows = { ofMany: 3, ofOne: 100 };

/** @throws CliError */
export async function historyCommand(
  subject: string | undefined,
  words: readonly string[],
  flags: HistoryFlags,
  terminal: Terminal,
): Promise<ExitCode> {
  const isId = subject !== undefined && parseTransactionId(subject) !== null;
  if (isId && words.length > 0) throw usageError("give one transaction, or a table and a key");
  const [id, table] = isId ? [subject, undefined] : [undefined, subject];
  const { by, node, before, limit, rows = isId ? usualRows.ofOne : usualRows.ofMany } = flags;
  const [since, until] = (["since", "until"] as const).map((name) => {
    const text = flags[name];
    return text === undefined ? undefined : new Date(parseTime(text, Date.now(), `--${name}`));
  });
  const isRow = table !== undefined && words.length > 0;
  const answer = await withNode(flags, async (client) => {
    const key = isRow ? await keyOf(client, table, words) : undefined;
    const wanted = { id, table, key, by, node, since, until, before };
    return await client.history({ ...wanted, limit, rows, exact: true });
  });
  if (flags.json === true) terminal.print(exactJson(answer));
  else {
    const asked = isId ? "transaction" : isRow ? "row" : "list";
    answer.transactions.forEach((transaction, i) => {
      if (i > 0) terminal.print("");
      for (const line of transactionLines(transaction, asked, terminal.paint)) terminal.print(line);
    });
    if (answer.transactions.length === 0) terminal.talk("no transaction found");
    for (const line of reachLines(answer)) terminal.talk(line);
  }
  return answer.members.every(({ error }) => error === null) ? exitCodes.ok : exitCodes.failure;
}
