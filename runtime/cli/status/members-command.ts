/** `patina members`. */
import type { MembersFlags } from "./status.ts";
import { nodeOptions } from "../common/node-options.ts";
import { common, terminal, withExamples } from "../common/options.ts";
import type { AddCommand, CommonFlags } from "../common/options.ts";

export const add: AddCommand = (program, done) => {
  const members = program
    .command("members")
    .description("Lists the members that a node knows.")
    .enablePositionalOptions()
    .option("--watch", "keep printing changes until Ctrl-C")
    .action(async (options: MembersFlags & CommonFlags) => {
      const { membersCommand } = await import("./status.ts");
      done(await membersCommand(options, await terminal(options)));
    });
  withExamples(nodeOptions(members), ["patina members", "patina members --watch --json"]);
  common(members, "print one JSON object; with --watch, one per line");

  const forget = members
    .command("forget")
    .description("Tells the cluster that an absent member is gone for good.")
    .argument("<name>", "its name or gossip address")
    .action(async (name: string) => {
      const options = forget.optsWithGlobals<MembersFlags & CommonFlags>();
      const { forgetCommand } = await import("./status.ts");
      done(await forgetCommand(name, options, await terminal(options)));
    });
  common(
    withExamples(nodeOptions(forget), ["patina members forget edge-7"]),
    "print one JSON object",
  );
};
