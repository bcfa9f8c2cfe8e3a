/** `patina quarantine`. */
import type { QuarantineFlags } from "../node/quarantine-command.ts";
import { nodeOptions } from "./node-options.ts";
import { common, terminal, withExamples } from "./shared.ts";
import type { AddCommand, CommonFlags } from "./shared.ts";

export const add: AddCommand = (program, done) => {
  const quarantine = program
    .command("quarantine")
    .description("Lists the versions that a node could not merge.")
    .option("--retry", "first merge them again; exit code 1 if some still fail")
    .action(async (options: QuarantineFlags & CommonFlags) => {
      const { quarantineCommand } = await import("../node/quarantine-command.ts");
      done(await quarantineCommand(options, await terminal(options)));
    });
  withExamples(nodeOptions(quarantine), ["patina quarantine", "patina quarantine --retry"]);
  common(quarantine, "print one JSON object");
};
