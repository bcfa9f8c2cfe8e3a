/** `patina revert`: shows the plan, asks for consent, and applies it. */
import { shellWord } from "../../../core/base/shell-word.ts";
import type { PatinaClient, RevertAnswer, RevertOptions } from "../../client/client.ts";
import { exactJson } from "../../client/wire/exact-json.ts";
import { askOnce } from "../common/ask-once.ts";
import { CliError, type ExitCode, exitCodes, usageError } from "../common/exit-codes.ts";
import { type NodeFlags, withNode } from "../common/find-node.ts";
import type { Terminal } from "../common/terminal.ts";
import { parseTime } from "../common/time-text.ts";
import { planLines, summaryOf } from "./plan-lines.ts";

export interface RevertFlags extends NodeFlags {
  readonly by?: string;
  readonly node?: string;
  readonly since?: string;
  readonly until?: string;
  readonly yes?: true;
  readonly dryRun?: true;
  readonly allowIncomplete?: true;
  readonly limit?: number;
}

/** A client that has written this recently has probably not been stopped. */
const stillWritingMs = 5000;

/** @throws CliError */
export async function revertCommand(
  transactions: readonly string[],
  flags: RevertFlags,
  terminal: Terminal,
): Promise<ExitCode> {
  const options = optionsOf(transactions, flags);
  return await withNode(flags, (client) => planAndApply(client, options, flags, terminal));
}

function optionsOf(transactions: readonly string[], flags: RevertFlags): RevertOptions {
  const { by: token, node, since, until, allowIncomplete, json } = flags;
  const common = { allowIncomplete, limit: flags.limit ?? (json ? 100 : 10), exact: true };
  if (flags.yes && flags.dryRun) throw usageError("give either --yes or --dry-run");
  if (transactions.length > 0) {
    if ((token ?? node ?? since ?? until) === undefined) return { ...common, transactions };
    throw usageError("name either transactions or a period, not both");
  }
  if ((token ?? node) === undefined || since === undefined) {
    throw usageError(
      "name a transaction as patina history shows it, or give --since with --by TOKEN-NAME or --node NAME",
    );
  }
  const at = (text: string, option: string) => new Date(parseTime(text, Date.now(), option));
  const end = until === undefined ? undefined : at(until, "--until");
  return { ...common, token, node, since: at(since, "--since"), until: end };
}

async function planAndApply(
  client: PatinaClient,
  options: RevertOptions,
  flags: RevertFlags,
  terminal: Terminal,
): Promise<ExitCode> {
  const plan = await client.revert(options);
  const isEmpty = summaryOf(plan) === null;
  if (flags.json !== true) for (const line of planLines(plan)) terminal.print(line);
  else if (flags.yes !== true || isEmpty) terminal.printExact(exactJson(plan));
  if (plan.selected.length === 0) {
    const why = "no transaction matches; patina history shows which token and node wrote what";
    throw new CliError(exitCodes.notFound, why);
  }
  if (flags.until === undefined && isStillWriting(plan))
    terminal.complain("warning: it may still be writing; stop the client, or revoke its token");
  if (isEmpty) terminal.talk("there is nothing to change");
  if (isEmpty || flags.dryRun) return exitCodes.ok;
  if (flags.yes !== true) await confirm(flags);
  const until = plan.until === null ? undefined : new Date(plan.until);
  const done = await client.revert({ ...options, until, apply: true });
  if (flags.json === true) terminal.printExact(exactJson(done));
  else terminal.print(`\nReverted: ${summaryOf(done) ?? "nothing was left to change"}.`);
  if (done.written.length > 0)
    terminal.talk(`To undo this: patina revert ${done.written.map(shellWord).join(" ")}`);
  return exitCodes.ok;
}

function isStillWriting({ selected, until }: RevertAnswer): boolean {
  const sinceMs = until === null ? Infinity : Date.parse(until) - stillWritingMs;
  return selected.some(({ to, transactions }) => transactions > 1 && Date.parse(to) > sinceMs);
}

/** @throws CliError without consent */
async function confirm({ json }: RevertFlags): Promise<void> {
  if (!process.stdin.isTTY || json === true)
    throw new CliError(exitCodes.failure, "nothing was changed; to apply this plan, add --yes");
  const answer = await askOnce("\nRevert on the whole cluster? [y/N] ");
  if (!/^y(es)?$/i.test(answer?.trim() ?? ""))
    throw new CliError(exitCodes.failure, "nothing was changed: not confirmed");
}
