/** `patina sync-state`. */
import type { AddCommand } from "../common/patina-command.ts";

export const add: AddCommand = (program) => {
  program
    .command("sync-state")
    .description("Shows which versions of each member a node holds, and how many it lacks.")
    .nodeOptions()
    .outputOptions()
    .examples("patina sync-state", "patina sync-state --json")
    .loads(async () => (await import("./sync-state.ts")).syncStateCommand);
};
