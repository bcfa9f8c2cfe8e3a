/** Options of the commands that talk to a running node. */
import type { Command } from "commander";

export function nodeOptions(command: Command): Command {
  return command
    .option(
      "--api-addr <ADDRESS>",
      "the node's API address (default: PATINA_API_ADDR, or the configured one); a " +
        "comma-separated list is tried in order",
    )
    .option("--token <TOKEN>", "API token (default: PATINA_TOKEN)")
    .option("--token-file <FILE>", "read the API token from this file")
    .option(
      "--api-ca <FILE>",
      "CA certificate for verifying the API's certificate (default: PATINA_API_CA)",
    )
    .option("-c, --config <FILE>", "read the API address from this configuration file");
}
