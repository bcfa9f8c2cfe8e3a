/** `patina consul sync`. */
import type { AddCommand } from "../common/patina-command.ts";

export const add: AddCommand = (program) => {
  const consul = program
    .command("consul")
    .description("Works with a Consul agent.")
    .examples("patina consul sync");
  consul
    .command("sync")
    .description(
      "Mirrors the services and checks of the local Consul agent into the catalog, and into " +
        "Corrosion's tables consul_services and consul_checks if the node has them. " +
        "The agent's token is read from CONSUL_HTTP_TOKEN or CONSUL_HTTP_TOKEN_FILE.",
    )
    .option("--consul-addr <HOST:PORT>", "the agent's address (default: consul.client.address)")
    .option("--once", "mirror once and exit")
    .nodeOptions()
    .outputOptions("print a line of JSON for each transaction and each error")
    .examples("patina consul sync", "patina consul sync --once --consul-addr 127.0.0.1:8500")
    .loads(async () => (await import("./sync.ts")).syncCommand);
};
