/** `patina completion`. */
import { CliError, exitCodes } from "../common/exit-codes.ts";
import { common, terminal, withExamples } from "../common/options.ts";
import type { AddCommand, CommonFlags } from "../common/options.ts";

export const add: AddCommand = (program, done) => {
  const completion = program
    .command("completion")
    .description("Prints a shell completion script.")
    .argument("<shell>", "bash, zsh or fish")
    .action(async (shell: string, flags: CommonFlags) => {
      const { completionFor } = await import("./completion.ts");
      const script = completionFor(shell, program);
      if (script === null) {
        throw new CliError(exitCodes.usage, `unsupported shell: ${shell}; use bash, zsh or fish`);
      }
      const text = flags.json === true ? JSON.stringify({ shell, script }) : script;
      (await terminal(flags)).print(text);
      done(exitCodes.ok);
    });
  withExamples(completion, [
    "source <(patina completion bash)",
    "patina completion fish > ~/.config/fish/completions/patina.fish",
  ]);
  common(completion, "print one JSON object with the shell and the script");
};
