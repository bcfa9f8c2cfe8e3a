/** `patina subscribe`. */
import type { AddCommand } from "../common/patina-command.ts";

export const add: AddCommand = (program) => {
  program
    .command("subscribe")
    .description(
      "Shows the rows of a query and keeps them up to date until Ctrl-C; in a pipe, prints " +
        "each change as a line of JSON.",
    )
    .argument("<sql>", "one read-only SQL statement")
    .argument("[param...]", "values for ?, as for patina query")
    .option("--text", "treat every parameter as text")
    .nodeOptions()
    .outputOptions("print each change as a line of JSON, even on a terminal")
    .examples(
      "patina subscribe 'SELECT name, port FROM services ORDER BY name'",
      "patina subscribe 'SELECT * FROM services' | jq -c 'select(.type == \"delete\")'",
    )
    .loads(async () => (await import("./subscribe.ts")).subscribeCommand);
};
