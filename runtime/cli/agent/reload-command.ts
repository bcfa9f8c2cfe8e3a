/** `patina reload`. */
import type { AddCommand } from "../common/patina-command.ts";

export const add: AddCommand = (program) => {
  program
    .command("reload")
    .description("Reloads a running node's schema files, tokens, certificates and log level.")
    .nodeOptions()
    .outputOptions()
    .examples("patina reload -c node.toml")
    .loads(async () => (await import("./reload.ts")).reloadCommand);
};
