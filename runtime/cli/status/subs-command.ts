/** `patina subs`. */
import type { SubsFlags } from "./subs.ts";
import { nodeOptions } from "../common/node-options.ts";
import { common, terminal, withExamples } from "../common/options.ts";
import type { AddCommand, CommonFlags } from "../common/options.ts";

export const add: AddCommand = (program, done) => {
  const subs = program
    .command("subs")
    .description("Lists the live queries with their subscribers, lag and cost.")
    .action(async (options: SubsFlags & CommonFlags) => {
      const { subsCommand } = await import("./subs.ts");
      done(await subsCommand(options, await terminal(options)));
    });
  withExamples(nodeOptions(subs), ["patina subs", "patina subs --json"]);
  common(subs, "print one JSON object");
};
