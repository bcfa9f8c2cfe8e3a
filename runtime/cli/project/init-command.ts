/** `patina init`. */
import type { AddCommand } from "../common/patina-command.ts";
import { wholeNumber } from "../common/options.ts";

export const add: AddCommand = (program) => {
  program
    .command("init")
    .description(
      "Writes configuration, a schema, certificates and a token for one node or a cluster.",
    )
    .argument(
      "[host...]",
      "IP addresses or DNS names, each optionally as NAME=HOST (default: one node on loopback)",
    )
    .option("--dir <DIR>", "folder to write to", ".")
    .option("--cluster <NAME>", "the cluster's name in its certificates", "patina")
    .option(
      "--gossip-port <PORT>",
      "port for the other nodes",
      wholeNumber("--gossip-port", 1, 65_535),
      8787,
    )
    .option(
      "--api-port <PORT>",
      "port of the API, on loopback",
      wholeNumber("--api-port", 1, 65_535),
      8080,
    )
    .outputOptions("print one JSON object with the files written")
    .examples("patina init", "patina init iad-1=10.0.0.1 iad-2=10.0.0.2 db3.example.org")
    .loads(async () => (await import("./init.ts")).initCommand);
};
