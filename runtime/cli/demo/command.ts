/** `patina demo`. */
import type { DemoFlags } from "./demo.ts";
import { common, terminal, wholeNumber, withExamples } from "../common/options.ts";
import type { AddCommand, CommonFlags } from "../common/options.ts";

export const add: AddCommand = (program, done) => {
  const demo = program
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
    .option("--once", "exit after checking that all nodes hold the same data")
    .action(async (options: DemoFlags & CommonFlags) => {
      const { demoCommand } = await import("./demo.ts");
      done(await demoCommand(options, await terminal(options)));
    });
  common(
    withExamples(demo, ["patina demo", "patina demo --once --nodes 5"]),
    "print one JSON object",
  );
};
