/** `patina quarantine`. */
import type { QuarantineFlags } from "./quarantine.ts";
import { nodeOptions } from "../common/node-options.ts";
import { common, terminal, withExamples } from "../common/options.ts";
import type { AddCommand, CommonFlags } from "../common/options.ts";

export const add: AddCommand = (program, done) => {
  const quarantine = program
    .command("quarantine")
    .description("Lists the versions that a node could not merge.")
    .option("--retry", "first merge them again; exit code 1 if some still fail")
    .action(async (options: QuarantineFlags & CommonFlags) => {
      const { quarantineCommand } = await import("./quarantine.ts");
      done(await quarantineCommand(options, await terminal(options)));
    });
  withExamples(nodeOptions(quarantine), ["patina quarantine", "patina quarantine --retry"]);
  common(quarantine, "print one JSON object");
};
