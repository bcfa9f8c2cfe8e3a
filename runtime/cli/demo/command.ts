/** `patina demo`. */
import { Option } from "commander";
import type { AddCommand } from "../common/patina-command.ts";
import { wholeNumber } from "../common/options.ts";

export const add: AddCommand = (program) => {
  program
    .command("demo")
    .description(
      "Partitions and heals a simulated cluster; then starts a real one, kills a node, and " +
        "checks that no write was lost.",
    )
    .option(
      "--nodes <N>",
      "number of nodes (default: 5 simulated, 3 real; at most 10 real)",
      wholeNumber("--nodes", 2, 100),
    )
    .option("--dir <DIR>", "folder for the trace, the scenario and the nodes' files", "patina-demo")
    .option("--seed <S>", "any text; the same seed gives the same run", "demo")
    .addOption(
      new Option(
        "--proxy",
        "instead, route requests in three regions while instances and links fail",
      ).conflicts(["nodes", "seed"]),
    )
    .option("--once", "exit at the end, and leave no nodes running")
    .outputOptions()
    .examples("patina demo", "patina demo --once --nodes 5", "patina demo --proxy")
    .loads(async () => (await import("./demo.ts")).demoCommand);
};
