/** `patina subs`. */
import type { AddCommand } from "../common/patina-command.ts";

export const add: AddCommand = (program) => {
  program
    .command("subs")
    .description("Lists the live queries with their subscribers, lag and cost.")
    .nodeOptions()
    .outputOptions()
    .examples("patina subs", "patina subs --json")
    .loads(async () => (await import("./subs.ts")).subsCommand);
};
