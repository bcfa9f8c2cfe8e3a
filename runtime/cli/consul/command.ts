/** `patina consul sync`. */
import type { SyncFlags } from "./sync.ts";
import { nodeOptions } from "../common/node-options.ts";
import { common, terminal, withExamples } from "../common/options.ts";
import type { AddCommand, CommonFlags } from "../common/options.ts";

export const add: AddCommand = (program, done) => {
  const consul = program.command("consul").description("Works with a Consul agent.");
  withExamples(consul, ["patina consul sync"]);
  const sync = consul
    .command("sync")
    .description(
      "Mirrors the services and checks of the local Consul agent into the catalogue, and into " +
        "Corrosion's tables consul_services and consul_checks if the node has them. " +
        "The agent's token is read from CONSUL_HTTP_TOKEN or CONSUL_HTTP_TOKEN_FILE.",
    )
    .option("--consul-addr <HOST:PORT>", "the agent's address (default: consul.client.address)")
    .option("--once", "mirror once and exit")
    .action(async (options: SyncFlags & CommonFlags) => {
      const { syncCommand } = await import("./sync.ts");
      done(await syncCommand(options, await terminal(options)));
    });
  withExamples(nodeOptions(sync), [
    "patina consul sync",
    "patina consul sync --once --consul-addr 127.0.0.1:8500",
  ]);
  common(sync, "print a line of JSON for each transaction and each error");
};
