/** `patina sync-state`. */
import type { StatusFlags } from "./status.ts";
import { nodeOptions } from "../common/node-options.ts";
import { common, terminal, withExamples } from "../common/options.ts";
import type { AddCommand, CommonFlags } from "../common/options.ts";

export const add: AddCommand = (program, done) => {
  const state = program
    .command("sync-state")
    .description("Shows which versions of each author a node holds.")
    .action(async (options: StatusFlags & CommonFlags) => {
      const { syncStateCommand } = await import("./status.ts");
      done(await syncStateCommand(options, await terminal(options)));
    });
  withExamples(nodeOptions(state), ["patina sync-state", "patina sync-state --json"]);
  common(state, "print one JSON object");
};
