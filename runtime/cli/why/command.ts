/** `patina why`. */
import type { AddCommand } from "../common/patina-command.ts";

export const add: AddCommand = (program) => {
  program
    .command("why")
    .description("Asks all members why a row is missing or differs, or an instance is not offered.")
    .argument("[table]", "a replicated table")
    .argument("[key...]", "the row's primary key, one value for each column; a BLOB as x'00ff'")
    .option("--service <NAME>", "ask about the instances of this service instead of a row")
    .option("--node <NAME>", "with --service: only the instances on this node")
    .nodeOptions()
    .outputOptions()
    .examples("patina why machines m-17", "patina why --service web")
    .loads(async () => (await import("./why.ts")).whyCommand);
};
