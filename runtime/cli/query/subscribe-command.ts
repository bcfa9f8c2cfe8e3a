/** `patina subscribe`. */
import type { SubscribeFlags } from "./subscribe.ts";
import { nodeOptions } from "../common/node-options.ts";
import { common, terminal, withExamples } from "../common/options.ts";
import type { AddCommand, CommonFlags } from "../common/options.ts";

export const add: AddCommand = (program, done) => {
  const subscribe = program
    .command("subscribe")
    .description(
      "Shows the rows of a query and keeps them up to date until Ctrl-C; in a pipe, prints " +
        "each change as a line of JSON.",
    )
    .argument("<sql>", "one read-only SQL statement")
    .argument("[param...]", "values for ?, as for patina query")
    .option("--text", "treat every parameter as text")
    .action(async (sql: string, parameters: string[], options: SubscribeFlags & CommonFlags) => {
      const { subscribeCommand } = await import("./subscribe.ts");
      done(await subscribeCommand(sql, parameters, options, await terminal(options)));
    });
  withExamples(nodeOptions(subscribe), [
    "patina subscribe 'SELECT name, port FROM services ORDER BY name'",
    "patina subscribe 'SELECT * FROM services' | jq -c 'select(.type == \"delete\")'",
  ]);
  common(subscribe, "print each change as a line of JSON, even on a terminal");
};
