/** `patina left-out`. */
import type { LeftOutFlags } from "./left-out.ts";
import { nodeOptions } from "../common/node-options.ts";
import { common, terminal, withExamples } from "../common/options.ts";
import type { AddCommand, CommonFlags } from "../common/options.ts";

const orders = {
  apply: "Writes entries again as new transactions, and removes them from the list.",
  discard: "Removes entries from the list without writing them.",
} as const;

export const add: AddCommand = (program, done) => {
  const leftOut = program
    .command("left-out")
    .description(
      "Shows or applies the writes that a rebuilt node could not bring into the cluster.",
    )
    .enablePositionalOptions();
  withExamples(leftOut, ["patina left-out", "patina left-out apply 3 4"]);

  const list = nodeOptions(
    leftOut
      .command("list", { isDefault: true })
      .description("Lists the writes that a rebuilt node left out, with their values."),
  ).action(async (options: LeftOutFlags & CommonFlags) => {
    const { leftOutListCommand } = await import("./left-out.ts");
    done(await leftOutListCommand(options, await terminal(options)));
  });
  common(withExamples(list, ["patina left-out list"]), "print one JSON object");

  for (const order of ["apply", "discard"] as const) {
    const command = nodeOptions(
      leftOut
        .command(order)
        .description(orders[order])
        .argument("[ids...]", "entry ids, as shown by patina left-out list")
        .option("--all", "select all entries"),
    ).action(async (ids: string[], options: LeftOutFlags & CommonFlags) => {
      const { leftOutCommand } = await import("./left-out.ts");
      done(await leftOutCommand(order, ids, options, await terminal(options)));
    });
    common(
      withExamples(command, [`patina left-out ${order} 3 4`, `patina left-out ${order} --all`]),
      "print one JSON object",
    );
  }
};
