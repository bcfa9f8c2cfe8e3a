/**
 * `patina lock`. A second process, the holder, keeps the lock and runs the command, since this one may be killed or
 * suspended. Whichever of the two outlives the other stops the command.
 */
import { fork } from "node:child_process";
import { once } from "node:events";
import { hostname } from "node:os";
import { PatinaError } from "../../client/patina-error.ts";
import { shownLine } from "../../engine/observe/terminal-escape.ts";
import { CliError, type ExitCode, exitCodes, usageError } from "../common/exit-codes.ts";
import { cliErrorOf, nodeAccessOf, type NodeFlags } from "../common/find-node.ts";
import type { Terminal } from "../common/terminal.ts";
import type { Job, Report } from "./holder.ts";
import { newMark } from "./mark.ts";
import { passedSignals, stopProcesses, whyNotRunnable } from "./processes.ts";

export async function lockCommand(
  name: string,
  command: readonly string[],
  flags: NodeFlags & { readonly ttl: number; readonly wait?: number },
  terminal: Terminal,
): Promise<ExitCode> {
  if (process.platform === "win32") throw usageError("patina lock does not run on Windows");
  const obstacle = whyNotRunnable(command[0] ?? "");
  if (obstacle !== null) throw new CliError(obstacle[0] as ExitCode, obstacle[1]);
  const { ttl, wait = Infinity } = flags;
  const options = { ttl, wait, value: `${hostname()}:${process.pid}` };
  // A lost lock is not granted again for a whole TTL, so the command can be given a third of that to stop.
  const graceMs = ttl * 333;
  const mark = newMark();
  const job: Job = { ...connectionOf(flags), name, options, command, graceMs, mark };
  const holder = fork(new URL("./holder.ts", import.meta.url), {
    detached: true,
    serialization: "advanced",
  });
  const send = (message: Job | NodeJS.Signals): void => void holder.send(message, () => {});
  send(job);
  for (const signal of passedSignals) process.on(signal, () => send(signal));
  const report: Report = {};
  holder.on("message", (news: Report) => {
    Object.assign(report, news);
    if (news.waiting !== undefined && !flags.json)
      terminal.talk(shownLine(`waiting for lock "${name}": ${news.waiting}`));
    if (flags.json && news.pid !== undefined) terminal.print(JSON.stringify({ name, ...news }));
  });
  await once(holder, "close");
  const { pid, sessions, error, exitCode } = report;
  if (error?.[0] === "bad_parameter" || error?.[0] === "bad_shape") throw usageError(error[1]);
  if (error !== undefined) throw cliErrorOf(new PatinaError(...error));
  if (exitCode !== undefined) return exitCode as ExitCode;
  if (pid !== undefined) await stopProcesses(sessions ?? new Set([pid]), graceMs, mark);
  throw new CliError(exitCodes.lockLost, `lost lock "${name}": the process that held it has ended`);
}

/** A function cannot be sent to the holder, so it gets the headers themselves, and the token's file. @throws CliError */
function connectionOf(flags: NodeFlags): Pick<Job, "client" | "headers"> {
  const { headers, ...client } = nodeAccessOf(flags);
  try {
    return { client, headers: headers?.() ?? {} };
  } catch (error) {
    throw error instanceof PatinaError ? cliErrorOf(error) : error;
  }
}
