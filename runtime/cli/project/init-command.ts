/** `patina init`. */
import type { InitFlags } from "./init.ts";
import { common, terminal, wholeNumber, withExamples } from "../common/options.ts";
import type { AddCommand, CommonFlags } from "../common/options.ts";

export const add: AddCommand = (program, done) => {
  const init = program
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
    .action(async (hosts: string[], options: InitFlags & CommonFlags) => {
      const { initCommand } = await import("./init.ts");
      done(await initCommand(hosts, options, await terminal(options)));
    });
  withExamples(init, ["patina init", "patina init iad-1=10.0.0.1 iad-2=10.0.0.2 db3.example.org"]);
  common(init, "print one JSON object with the files written");
};
