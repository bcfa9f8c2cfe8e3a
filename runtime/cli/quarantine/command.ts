/** `patina quarantine`. */
import type { AddCommand } from "../common/patina-command.ts";

export const add: AddCommand = (program) => {
  program
    .command("quarantine")
    .description("Lists the versions that a node could not merge.")
    .option("--retry", "first merge them again; exit code 1 if some still fail")
    .nodeOptions()
    .outputOptions()
    .examples("patina quarantine", "patina quarantine --retry")
    .loads(async () => (await import("./quarantine.ts")).quarantineCommand);
};
