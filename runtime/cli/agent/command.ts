/** `patina agent`. */
import type { AgentFlags } from "./agent.ts";
import { common, configOptions, terminal, withExamples } from "../common/options.ts";
import type { AddCommand, CommonFlags } from "../common/options.ts";

export const add: AddCommand = (program, done) => {
  const agent = configOptions(
    program
      .command("agent")
      .description("Runs a node until it is stopped by SIGINT or SIGTERM.")
      .option(
        "--until-stdin-ends",
        "stop when standard input is closed; for programs that start nodes",
      ),
  ).action(async (options: AgentFlags & CommonFlags) => {
    // First, because it replaces the process: whatever was loaded before is loaded twice.
    (await import("../../base/process/v8-options.ts")).limitMemory();
    const { agentCommand } = await import("./agent.ts");
    done(await agentCommand(options, await terminal(options)));
  });
  common(
    withExamples(agent, [
      "patina agent -c node.toml",
      "PATINA__LOG__LEVEL=debug patina agent -c node.toml --set gossip.addr=127.0.0.1:8788",
    ]),
    "print one JSON object with the addresses when the node is ready",
  );
};
