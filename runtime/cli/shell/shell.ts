/** `patina sql`: an interactive shell, or a runner of scripts. */
import { accessSync, constants } from "node:fs";
import { type ExitCode, exitCodes, systemReason, usageError } from "../common/exit-codes.ts";
import { connectorTo, type NodeFlags, withNode } from "../common/find-node.ts";
import type { Terminal } from "../common/terminal.ts";
import { runFile, runLines } from "./dot-commands.ts";
import { linesOf } from "./input-lines.ts";
import type { Mode } from "./modes.ts";
import { askOnce } from "../common/ask-once.ts";
import { Prompt } from "./prompt.ts";
import { Session } from "./session.ts";

export interface SqlFlags extends NodeFlags {
  readonly execute?: readonly string[];
  readonly format: Mode;
  readonly timeout?: number;
  readonly yes?: true;
  readonly allowDestructive?: true;
  readonly allowAbsent?: true;
}

/** @throws CliError */
export async function sqlCommand(
  files: readonly string[],
  flags: SqlFlags,
  terminal: Terminal,
): Promise<ExitCode> {
  const { execute = [], timeout } = flags;
  for (const file of files) if (file !== "-") checkReadable(file);
  const isBare = files.length + execute.length === 0;
  const prompt = isBare && process.stdin.isTTY ? new Prompt(terminal) : null;
  const mayAsk = process.stdin.isTTY && !files.includes("-");
  const session = new Session({
    connect: connectorTo(flags),
    terminal,
    consent: {
      allowAbsent: flags.allowAbsent === true,
      ...flags,
      ask: mayAsk ? (text) => (prompt === null ? askOnce(text) : prompt.ask(text)) : undefined,
    },
    mode: flags.json === true ? "ndjson" : flags.format,
    timeout,
  });
  try {
    if (prompt === null) {
      for (const text of execute)
        if (!session.isDone) await runLines(session, "-e", text.split("\n"));
      for (const file of isBare ? ["-"] : files) {
        if (session.isDone) break;
        await (file === "-"
          ? runLines(session, "stdin", linesOf(process.stdin, "stdin"))
          : runFile(session, file));
      }
    } else {
      const node = await withNode(
        flags,
        async (client) => `${(await client.status()).name} at ${client.url}`,
        0,
      );
      terminal.talk(`Connected to ${node}. Type .help for help.`);
      await prompt.run(session);
    }
    session.finish();
    return exitCodes.ok;
  } finally {
    session.client.close();
  }
}

/** A misspelt name should not surface only after the earlier files have run. */
function checkReadable(file: string): void {
  try {
    accessSync(file, constants.R_OK);
  } catch (error) {
    const hint = /\s|^\.[a-z]+$/.test(file) ? "; to run it as SQL, use -e" : "";
    throw usageError(`cannot read ${file}: ${systemReason(error)}${hint}`);
  }
}
