/** `patina schema`: shows, plans, applies and undoes changes of the cluster's schema. */
import { shellWord } from "../../../core/base/shell-word.ts";
import { planLines } from "../../client/wire/plan-lines.ts";
import { readSchemaFiles } from "../../engine/config/schema-files.ts";
import { ConfigError } from "../../engine/config/config-error.ts";
import type { SchemaSource } from "../../../core/schema/schema-source.ts";
import { type ExitCode, exitCodes, usageError } from "../common/exit-codes.ts";
import type { Terminal } from "../common/terminal.ts";
import { isDevNode, type NodeFlags, withNode } from "../common/find-node.ts";
import { ownStatements } from "./schema-model.ts";

export interface ApplyFlags extends NodeFlags {
  readonly plan?: string;
  readonly allowAbsent?: true;
  readonly allowDestructive?: true;
}

export interface UndoFlags extends NodeFlags {
  readonly change?: string;
  readonly allowIncomplete?: true;
  readonly allowAbsent?: true;
  readonly allowDestructive?: true;
}

/** @throws CliError */
export async function schemaPlanCommand(
  paths: readonly string[],
  flags: NodeFlags,
  terminal: Terminal,
  isOfDump = false,
): Promise<ExitCode> {
  const files = filesOf(paths);
  const plan = await withNode(flags, (client) => client.planSchema(files));
  if (flags.json === true) {
    terminal.print(JSON.stringify(plan));
    return exitCodes.ok;
  }
  if (plan.steps.length === 0) {
    terminal.print("the cluster has this schema");
    return exitCodes.ok;
  }
  for (const line of planLines(plan)) terminal.print(line);
  // A dump does not say what its migrations wrote into the rows.
  const unknown = plan.loses.filter((line) =>
    /NOT NULL without a DEFAULT|such as NULL by/.test(line),
  );
  if (isOfDump && unknown.length > 0) {
    const columns = unknown.map((line) => line.split(": ", 1).join()).join(", ");
    terminal.print(
      `the dump has no values for ${columns}: run the migration over the node's PostgreSQL listener, or write a DEFAULT in ${paths.join()} and run patina schema plan`,
    );
    return exitCodes.ok;
  }
  const isDestructive = plan.loses.length > 0 || plan.rewrites.length > 0;
  const allow = isDestructive ? "--allow-destructive " : "";
  terminal.print(
    `to apply: patina schema apply ${allow}--plan ${plan.plan} ${paths.map(shellWord).join(" ")}`,
  );
  return exitCodes.ok;
}

/** @throws CliError */
export async function schemaApplyCommand(
  paths: readonly string[],
  flags: ApplyFlags,
  terminal: Terminal,
): Promise<ExitCode> {
  const files = filesOf(paths);
  const { plan = null, allowDestructive = false, allowAbsent = false } = flags;
  const changes = await withNode(
    flags,
    (client) => client.applySchema(files, { plan, allowDestructive, allowAbsent }),
    0,
  );
  if (flags.json === true) terminal.print(JSON.stringify({ changes }));
  else if (changes.length === 0) terminal.print("the cluster has this schema");
  else for (const change of changes) terminal.print(change);
  return exitCodes.ok;
}

/** @throws CliError */
export async function schemaUndoCommand(flags: UndoFlags, terminal: Terminal): Promise<ExitCode> {
  const options = {
    allowDestructive: flags.allowDestructive === true,
    allowIncomplete: flags.allowIncomplete === true,
    allowAbsent: flags.allowAbsent === true,
    change: flags.change ?? null,
  };
  const changes = await withNode(flags, (client) => client.undoSchema(options), 0);
  if (flags.json === true) terminal.print(JSON.stringify({ changes }));
  else for (const change of changes) terminal.print(change);
  return exitCodeAfter(changes);
}

/** A command that stops halfway reports that among its changes, since the earlier changes remain in effect. */
function exitCodeAfter(changes: readonly string[]): ExitCode {
  return changes.some((line) => /^stopped\b/.test(line)) ? exitCodes.failure : exitCodes.ok;
}

/** @throws CliError */
export async function schemaAdoptCommand(flags: NodeFlags, terminal: Terminal): Promise<ExitCode> {
  const changes = await withNode(flags, (client) => client.adoptRows(), 0);
  if (flags.json === true) terminal.print(JSON.stringify({ changes }));
  else if (changes.length === 0) terminal.print("no rows are waiting on this node");
  else for (const change of changes) terminal.print(change);
  return exitCodeAfter(changes);
}

/** @throws CliError */
export async function schemaTerminateCommand(
  session: string,
  flags: NodeFlags,
  terminal: Terminal,
): Promise<ExitCode> {
  if (!/^[1-9]\d{0,9}$/.test(session))
    throw usageError(
      `not a session's number: ${session}; patina status shows the session that blocks others`,
    );
  const changes = await withNode(flags, (client) => client.terminateSession(Number(session)));
  if (flags.json === true) terminal.print(JSON.stringify({ changes }));
  else for (const change of changes) terminal.print(change);
  return exitCodes.ok;
}

/** @throws CliError */
export async function schemaShowCommand(flags: NodeFlags, terminal: Terminal): Promise<ExitCode> {
  const all = await withNode(flags, (client) => client.schema());
  const statements = isDevNode(flags) ? ownStatements(all) : all;
  if (flags.json === true) terminal.print(JSON.stringify({ statements }));
  else for (const sql of statements) terminal.print(`${sql};`);
  return exitCodes.ok;
}

export function filesOf(paths: readonly string[]): readonly SchemaSource[] {
  try {
    return readSchemaFiles(paths, "");
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    throw usageError(error.message);
  }
}
