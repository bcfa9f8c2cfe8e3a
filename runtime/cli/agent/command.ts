/** `patina agent`. */
import type { AddCommand } from "../common/patina-command.ts";

export const add: AddCommand = (program) => {
  program
    .command("agent")
    .description("Runs a node until it is stopped by SIGINT or SIGTERM.")
    .option(
      "--until-stdin-ends",
      "stop when standard input is closed; for programs that start nodes",
    )
    .configOptions()
    .outputOptions("print one JSON object with the addresses when the node is ready")
    .examples(
      "patina agent -c node.toml",
      "PATINA__LOG__LEVEL=debug patina agent -c node.toml --set gossip.addr=127.0.0.1:8788",
    )
    .loads(async () => (await import("./agent.ts")).agentCommand);
};
