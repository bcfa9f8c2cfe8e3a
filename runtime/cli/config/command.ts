/** `patina config`. */
import type { AddCommand } from "../common/patina-command.ts";

export const add: AddCommand = (program) => {
  const config = program
    .command("config")
    .description("Checks and shows the configuration of a node.")
    .examples("patina config check -c node.toml", "patina config show --origin");
  config
    .command("check")
    .description("Validates the configuration, its schema files and its certificates.")
    .configOptions()
    .outputOptions()
    .examples("patina config check -c node.toml")
    .loads(async () => (await import("./config.ts")).configCheck);
  config
    .command("show")
    .description("Prints the effective value of every setting.")
    .option("--origin", "also show where each value comes from")
    .configOptions()
    .outputOptions()
    .examples("patina config show --origin -c node.toml")
    .loads(async () => (await import("./config.ts")).configShow);
};
