/** Runs a command line, and turns errors into exit codes. */
import { join } from "node:path";
import { type Command, CommanderError } from "commander";
import { escapeForTerminal } from "../../engine/observe/terminal-escape.ts";
import { CliError, type ExitCode, exitCodes } from "./exit-codes.ts";
import { type AddCommand, type Done, PatinaCommand } from "./patina-command.ts";
import { manualFolder, programVersion } from "./version.ts";

/** Commands under their headings, in the order of `--help`. */
export type CommandGroups = Readonly<Record<string, readonly AddCommand[]>>;

/** Runs one command line (without the program's own name) and returns the exit code. */
export async function runCommands(groups: CommandGroups, args: readonly string[]): Promise<number> {
  let code: ExitCode = exitCodes.ok;
  const program = programOf(groups, (result) => {
    code = result;
  });
  let running = program;
  program.hook("preAction", (_, command) => {
    running = command;
  });
  const complain = (text: string): void =>
    running.configureOutput().writeErr?.(`patina: ${escapeForTerminal(text)}\n`);
  try {
    await program.parseAsync(args, { from: "user" });
    return code;
  } catch (error) {
    // Commander has already printed the help, the version or its error.
    if (error instanceof CommanderError)
      return error.exitCode === 0 ? exitCodes.ok : exitCodes.usage;
    if (error instanceof CliError) {
      complain(withoutTokens(error.message));
      return error.exitCode;
    }
    const broken = error instanceof Error && error.name === "InvariantError";
    const story = error instanceof Error ? (error.stack ?? error.message) : String(error);
    const kind = broken
      ? "internal error (broken invariant), please report it"
      : "unexpected error";
    complain(`${kind}: ${story}`);
    return broken ? exitCodes.invariant : exitCodes.failure;
  }
}

/** Redacts tokens: an error may quote a misplaced argument, and a service's errors end up in its log. */
function withoutTokens(text: string): string {
  return text.replace(/patina_(join_\S+_[0-9a-f]{32,}|[\w-]{43}(?![\w-]))/g, "[token]");
}

export function programOf(groups: CommandGroups, done: Done): Command {
  const program = new PatinaCommand("patina", done)
    .examples("patina dev --nodes 3", "patina sql", "patina sim split-heal --seed 42")
    .description("Replicated SQLite for fleets of machines, with a deterministic simulator.")
    .version(programVersion(), "--version", "print the version")
    .addHelpText("after", () => `\nManual: ${join(manualFolder(), "README.md")}`)
    .exitOverride()
    .configureOutput({ outputError: (text, write) => write(withoutTokens(text)) })
    // Options that follow a command's name belong to that command.
    .enablePositionalOptions()
    .showHelpAfterError("(use --help for usage)");
  for (const [heading, commands] of Object.entries(groups)) {
    program.commandsGroup(heading);
    for (const add of commands) add(program);
  }
  // The implicit help command would get a heading of its own.
  return program.helpCommand(true);
}
