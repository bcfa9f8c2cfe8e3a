/** `patina canary`. */
import type { CanaryFlags } from "./canary.ts";
import { nodeOptions } from "../common/node-options.ts";
import { common, terminal, withExamples } from "../common/options.ts";
import type { AddCommand, CommonFlags } from "../common/options.ts";

const orders = {
  start: "Applies new writes to these tables on a few nodes only; the others hold them back.",
  release: "Applies the writes held back so far on all nodes.",
  stop: "Ends the canary: all nodes apply writes to these tables at once again.",
} as const;

export const add: AddCommand = (program, done) => {
  const canary = program
    .command("canary")
    .description("Tests writes to selected tables on a few nodes first.")
    .enablePositionalOptions();
  withExamples(canary, ["patina canary start services", "patina canary release services"]);

  for (const order of ["start", "release", "stop"] as const) {
    const command = nodeOptions(
      canary.command(order).description(orders[order]).argument("<tables...>", "replicated tables"),
    ).action(async (tables: string[], options: CanaryFlags & CommonFlags) => {
      const { canaryCommand } = await import("./canary.ts");
      done(await canaryCommand(order, tables, options, await terminal(options)));
    });
    if (order === "start") {
      command.option(
        "--first <NAMES>",
        "comma-separated nodes that apply writes first (default: one per region, the " +
          "contacted node in its own)",
      );
      command.option(
        "--release-after <TIME>",
        "release each write to the other nodes automatically after this time: 30s, 10m, 2h",
      );
    }
    const more =
      order === "start"
        ? ["patina canary start services --first edge-1,edge-7 --release-after 10m"]
        : [];
    common(
      withExamples(command, [`patina canary ${order} services`, ...more]),
      "print one JSON object",
    );
  }

  const list = nodeOptions(
    canary
      .command("list")
      .description("Lists canary tables, and how many versions the node holds back for each."),
  ).action(async (options: CanaryFlags & CommonFlags) => {
    const { canaryListCommand } = await import("./canary.ts");
    done(await canaryListCommand(options, await terminal(options)));
  });
  common(withExamples(list, ["patina canary list"]), "print one JSON object");
};
