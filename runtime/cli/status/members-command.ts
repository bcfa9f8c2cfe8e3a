/** `patina members`. */
import { type AddCommand, type CommonFlags, terminalFor } from "../common/patina-command.ts";
import type { MembersFlags } from "./status.ts";

export const add: AddCommand = (program) => {
  const members = program
    .command("members")
    .description("Lists the members that a node knows.")
    .enablePositionalOptions()
    .option("--watch", "keep printing changes until Ctrl-C")
    .nodeOptions()
    .outputOptions("print one JSON object; with --watch, one per line")
    .examples("patina members", "patina members --watch --json")
    .loads(async () => (await import("./status.ts")).membersCommand);

  const forget = members
    .command("forget")
    .description("Tells the cluster that an absent member is gone for good.")
    .argument("<name>", "its name or gossip address")
    .nodeOptions()
    .outputOptions()
    .examples("patina members forget edge-7")
    .runs(async (name: string) => {
      const options = forget.optsWithGlobals<MembersFlags & CommonFlags>();
      const { forgetCommand } = await import("./status.ts");
      return await forgetCommand(name, options, await terminalFor(options));
    });
};
