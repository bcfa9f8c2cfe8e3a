/** Commander's `Command`, with what all of Patina's commands share. */
import { Command, type Option } from "commander";
import { escapeForTerminal } from "../../engine/observe/terminal-escape.ts";
import type { ExitCode } from "./exit-codes.ts";
import { addsUp, preferenceList, repeated, wholeNumber } from "./options.ts";
import type { Terminal } from "./terminal.ts";

export type AddCommand = (program: PatinaCommand) => void;

/** Receives the exit code of the command that ran. */
export type Done = (code: ExitCode) => void;

/** A command's code. It is called with the command's arguments, then its flags, then the terminal. */
type Run = (...args: never[]) => ExitCode | Promise<ExitCode>;

/** The flags that `outputOptions` adds to every command. */
export interface CommonFlags {
  readonly json?: true;
  readonly quiet?: true;
}

export class PatinaCommand extends Command {
  readonly #done: Done;
  /** The options, or keys of options, that take one value and were given different ones. */
  readonly #overridden = new Set<string>();
  #warningPrefix = "warning:";

  constructor(name?: string, done: Done = () => {}) {
    super(name);
    this.#done = done;
  }

  override createCommand(name?: string): PatinaCommand {
    return new PatinaCommand(name, this.#done);
  }

  /** Notes a single-valued option that is repeated, to warn of it. It is no error, since scripts override options that way. */
  override addOption(option: Option): this {
    const takesPairs = /<(KEY=VALUE|COLUMN=TYPE|NAME=TEXT)>$/.test(option.flags);
    if (takesPairs || (option.required && !addsUp(option))) {
      const values = new Map<string, string>();
      this.on(`option:${option.name()}`, (value: string) => {
        const name = takesPairs ? `${option.long} ${value.split("=")[0]}` : `${option.long}`;
        if ((values.get(name) ?? value) !== value) this.#overridden.add(name);
        values.set(name, value);
      });
    }
    return super.addOption(option);
  }

  /** For a command whose standard error is appended to a configuration file, which no message may break. */
  complainsInComments(): this {
    this.#warningPrefix = "# warning:";
    return this.configureOutput({ writeErr: writeErrorAsComment });
  }

  /** Puts examples, complete command lines, first in `--help`. */
  examples(...examples: readonly string[]): this {
    const lines = examples.map((example) => `  $ ${example}`).join("\n");
    return this.addHelpText(
      "before",
      `${examples.length === 1 ? "Example" : "Examples"}:\n${lines}\n`,
    );
  }

  /** Adds `--json` and `--quiet`, which every command has. `json` is the help text of `--json`. */
  outputOptions(json = "print one JSON object"): this {
    return this.option("--json", json).option("--quiet", "print only errors on standard error");
  }

  /** For commands that talk to a running node. */
  nodeOptions(): this {
    return this.option(
      "--api-addr <ADDRESS>",
      "the node's API address (default: PATINA_API_ADDR, or the configured one); a " +
        "comma-separated list is tried in order",
      preferenceList,
    )
      .option("--token <TOKEN>", "API token (default: PATINA_TOKEN)")
      .option("--token-file <FILE>", "read the API token from this file, before each request")
      .option(
        "--api-ca <FILE>",
        "CA certificate for verifying the API's certificate (default: PATINA_API_CA)",
      )
      .option("-c, --config <FILE>", "read the API address from this configuration file");
  }

  /** For commands that read a node's configuration. */
  configOptions(): this {
    return this.option(
      "-c, --config <FILE>",
      "configuration file; overrides ./patina.toml, which overrides /etc/patina/config.toml",
    ).option(
      "--set <KEY=VALUE>",
      "override a setting of the files and the environment; may be repeated",
      repeated,
    );
  }

  /** For commands that choose one backup from a folder or bucket. */
  backupOptions(): this {
    return this.option(
      "--at <TIME>",
      "use the newest backup made by this time (UTC unless a zone is given), or this long " +
        "ago, such as 10m",
    ).option("--name <NAME>", "use the backup with this name, as shown by patina backup list");
  }

  /** For commands that serve a web page. */
  pageOptions(): this {
    return this.option(
      "--port <N>",
      "the port to listen on; 0 picks a free one",
      wholeNumber("--port", 0, 65_535),
      0,
    ).option("--host <ADDRESS>", "the address to listen on", "127.0.0.1");
  }

  /** Loads the command's code only when it runs, so that `--help` and a mistyped option answer at once. */
  loads(load: () => Promise<Run>): this {
    return this.action(async () => {
      const run = await load();
      const flags = this.opts<CommonFlags>();
      const terminal = await terminalFor(flags);
      for (const name of this.#overridden)
        terminal.talk(`${this.#warningPrefix} ${name} takes one value, so only the last is used`);
      const args = [...this.processedArgs, flags, terminal];
      this.#done(await run(...(args as never[])));
    });
  }

  /** Like `loads`, for code that is written inline in the command's definition. */
  runs(run: Run): this {
    return this.loads(() => Promise.resolve(run));
  }
}

function writeErrorAsComment(text: string): void {
  const shown = escapeForTerminal(text);
  process.stderr.write(shown.replace(/^(?=.)/gm, "# "));
  // Otherwise the user would see neither a result nor an error.
  if (process.stdout.isTTY && !process.stderr.isTTY) process.stdout.write(shown);
}

export async function terminalFor(flags: CommonFlags): Promise<Terminal> {
  const { processTerminal } = await import("./terminal.ts");
  return processTerminal({ quiet: flags.quiet === true });
}
