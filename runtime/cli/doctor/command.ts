/** `patina doctor`. */
import type { AddCommand } from "../common/patina-command.ts";

export const add: AddCommand = (program) => {
  program
    .command("doctor")
    .description("Checks that a node can run on this machine, and reports problems.")
    .option(
      "--deep",
      "also check every row of the database for consistency; the node must be stopped",
    )
    .configOptions()
    .outputOptions()
    .examples("patina doctor -c node.toml", "patina doctor -c node.toml --deep")
    .loads(async () => (await import("./doctor.ts")).doctorCommand);
};
