/** `patina sync-state`. */
import type { AddCommand } from "../common/patina-command.ts";

export const add: AddCommand = (program) => {
  program
    .command("sync-state")
    .description("Shows which versions of each actor a node holds.")
    .nodeOptions()
    .outputOptions()
    .examples("patina sync-state", "patina sync-state --json")
    .loads(async () => (await import("./status.ts")).syncStateCommand);
};
