/** `patina subs`. */
import type { SubsFlags } from "../node/subs-command.ts";
import { nodeOptions } from "./node-options.ts";
import { common, terminal, withExamples } from "./shared.ts";
import type { AddCommand, CommonFlags } from "./shared.ts";

export const add: AddCommand = (program, done) => {
  const subs = program
    .command("subs")
    .description("Lists the live queries with their subscribers, lag and cost.")
    .action(async (options: SubsFlags & CommonFlags) => {
      const { subsCommand } = await import("../node/subs-command.ts");
      done(await subsCommand(options, await terminal(options)));
    });
  withExamples(nodeOptions(subs), ["patina subs", "patina subs --json"]);
  common(subs, "print one JSON object");
};
