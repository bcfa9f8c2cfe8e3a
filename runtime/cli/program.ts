/**
 * Builds the command line from the files in `commands/`, and turns errors into exit codes. Only commander is loaded
 * here. Each command loads its own code when it runs, so that `--help` and a mistyped option respond at once.
 */
import { join } from "node:path";
import { Command, CommanderError } from "commander";
import { add as agent } from "./commands/agent.ts";
import { add as canary } from "./commands/canary.ts";
import { add as completion } from "./commands/completion.ts";
import { add as config } from "./commands/config.ts";
import { add as consul } from "./commands/consul.ts";
import { add as demo } from "./commands/demo.ts";
import { add as dev } from "./commands/dev.ts";
import { add as exec } from "./commands/exec.ts";
import { add as exportRows } from "./commands/export.ts";
import { add as doctor } from "./commands/doctor.ts";
import { add as experiment } from "./commands/experiment.ts";
import { add as importFile } from "./commands/import.ts";
import { add as jsonSchema } from "./commands/json-schema.ts";
import { add as init } from "./commands/init.ts";
import { add as leftOut } from "./commands/left-out.ts";
import { add as members } from "./commands/members.ts";
import { add as quarantine } from "./commands/quarantine.ts";
import { add as query } from "./commands/query.ts";
import { backup, reload } from "./commands/operator.ts";
import { add as record } from "./commands/record.ts";
import { add as replay } from "./commands/replay.ts";
import { add as reseed } from "./commands/reseed.ts";
import { add as restore } from "./commands/restore.ts";
import { withExamples } from "./commands/shared.ts";
import type { AddCommand, Done } from "./commands/shared.ts";
import { add as schema } from "./commands/schema.ts";
import { add as services } from "./commands/services.ts";
import { add as sim } from "./commands/sim.ts";
import { add as sql } from "./commands/sql.ts";
import { add as tls } from "./commands/tls.ts";
import { add as status } from "./commands/status.ts";
import { add as subs } from "./commands/subs.ts";
import { add as subscribe } from "./commands/subscribe.ts";
import { add as syncState } from "./commands/sync-state.ts";
import { add as template } from "./commands/template.ts";
import { add as token } from "./commands/token.ts";
import { add as types } from "./commands/types.ts";
import { escapeForTerminal } from "../observe/terminal-escape.ts";
import { CliError, exitCodes } from "./exit-codes.ts";
import type { ExitCode } from "./exit-codes.ts";
import { manualFolder, programVersion } from "./version.ts";

/** One line per command, in the order of `--help`. */
const commands: readonly AddCommand[] = [
  demo, // (one per line, to avoid merge conflicts)
  dev,
  init,
  agent,
  config,
  doctor,
  reload,
  schema,
  canary,
  backup,
  restore,
  reseed,
  leftOut,
  quarantine,
  tls,
  sim,
  record,
  replay,
  experiment,
  query,
  subscribe,
  exec,
  importFile,
  exportRows,
  sql,
  template,
  services,
  consul,
  members,
  status,
  syncState,
  subs,
  types,
  token,
  jsonSchema,
  completion,
];

/** Runs one command line (without the program's own name) and returns the exit code. */
export async function runCommandLine(args: readonly string[]): Promise<number> {
  let code: ExitCode = exitCodes.ok;
  const program = buildProgram((result) => {
    code = result;
  });
  try {
    await program.parseAsync(args, { from: "user" });
    return code;
  } catch (error) {
    // Commander has already printed the help, the version or its error.
    if (error instanceof CommanderError)
      return error.exitCode === 0 ? exitCodes.ok : exitCodes.usage;
    if (error instanceof CliError) {
      process.stderr.write(`patina: ${escapeForTerminal(error.message)}\n`);
      return error.exitCode;
    }
    const broken = error instanceof Error && error.name === "InvariantError";
    const story = error instanceof Error ? (error.stack ?? error.message) : String(error);
    process.stderr.write(
      "patina: " +
        `${broken ? "internal error (broken invariant), please report it" : "unexpected error"}: ` +
        `${escapeForTerminal(story)}\n`,
    );
    return broken ? exitCodes.invariant : exitCodes.failure;
  }
}

/** The program with all its commands. */
export function buildProgram(done: Done): Command {
  const program = withExamples(new Command("patina"), [
    "patina demo",
    "patina sim split-heal --seed 42",
  ])
    .description("Replicated SQLite for fleets of machines, with a deterministic simulator.")
    .version(programVersion(), "--version", "print the version")
    .addHelpText("after", () => `\nManual: ${join(manualFolder(), "getting-started.md")}`)
    .exitOverride()
    // Options that follow a command's name belong to that command.
    .enablePositionalOptions()
    .showHelpAfterError("(use --help for usage)");
  for (const add of commands) add(program, done);
  return program;
}
