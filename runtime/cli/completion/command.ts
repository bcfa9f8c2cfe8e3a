/** `patina completion`. */
import { CliError, exitCodes } from "../common/exit-codes.ts";
import type { AddCommand, CommonFlags } from "../common/patina-command.ts";
import type { Terminal } from "../common/terminal.ts";

export const add: AddCommand = (program) => {
  program
    .command("completion")
    .description("Prints a shell completion script.")
    .argument("<shell>", "bash, zsh or fish")
    .outputOptions("print one JSON object with the shell and the script")
    .examples(
      "source <(patina completion bash)",
      "patina completion fish > ~/.config/fish/completions/patina.fish",
    )
    .runs(async (shell: string, flags: CommonFlags, terminal: Terminal) => {
      const { completionFor } = await import("./completion.ts");
      const script = completionFor(shell, program);
      if (script === null) {
        throw new CliError(exitCodes.usage, `unsupported shell: ${shell}; use bash, zsh or fish`);
      }
      const text = flags.json === true ? JSON.stringify({ shell, script }) : script;
      terminal.print(text);
      return exitCodes.ok;
    });
};
